name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  pack:
    runs-on: ubuntu-latest
    container: debian:12 # The native program needs a C library as new as the one that it is built with.
    steps:
      - name: Install what the actions and the SDK need
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates curl gcc git libatomic1 libc6-dev libicu72
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Check that the tag names the version
        run: grep -F "<Version>${GITHUB_REF_NAME#v}</Version>" Directory.Build.props
      - uses: actions/setup-dotnet@v5
        with:
          dotnet-version: 11.0.x
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: ./bft pack
      - name: Check that the verifier and the offline page are packed
        run: ls artifacts/bft-verifier-*.tgz artifacts/bft-verify.html
      - name: Run the demo from the archive
        run: |
          tar -xzf artifacts/bft-*.tar.gz -C "$RUNNER_TEMP" --strip-components 1
          "$RUNNER_TEMP/bft" demo
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: artifacts/
          if-no-files-found: error

  release:
    needs: [test, pack]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    defaults:
      run:
        shell: bash # This sets pipefail.
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: packages
          path: artifacts
      - name: Build the image, and run its demo
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build -f deploy/container/Dockerfile -t "bft:$version" .
          docker run --rm "bft:$version" demo
          cd artifacts
          docker save "bft:$version" | gzip > "bft-$version-image.tar.gz"
          sha256sum "bft-$version-image.tar.gz" >> SHA256SUMS
          sha256sum --check SHA256SUMS
      - name: Draft the release
        run: |
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { inside = $2 == version; next } inside' CHANGELOG.md |
            gh release create "$GITHUB_REF_NAME" artifacts/* --draft --verify-tag --title "$GITHUB_REF_NAME" --notes-file -
        env:
          GH_TOKEN: ${{ github.token }}
