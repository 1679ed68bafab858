name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      long-filter:
        description: Run the long tests that match this filter, instead of the checks of a change.
        type: string
        default: ""

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.long-filter && 360 || 90 }}
    container:
      image: debian:12 # .ci/install.sh names Debian's packages.
      options: --init --privileged # Some tests mount small disks and trace system calls.
    steps:
      - name: Install what the actions and the SDK need
        run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates curl git libicu72
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The tests of upgrades build the released commits.
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: chown -R 0:0 .
      - uses: actions/setup-dotnet@v5
        with:
          dotnet-version: 11.0.x
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - if: ${{ !inputs.long-filter }}
        run: .ci/run
      - if: ${{ inputs.long-filter }}
        run: .ci/run --long --filter "$FILTER"
        env:
          FILTER: ${{ inputs.long-filter }}
      - if: ${{ failure() }}
        uses: actions/upload-artifact@v6
        with:
          name: test-results-${{ inputs.long-filter || 'change' }}
          path: TestResults/
