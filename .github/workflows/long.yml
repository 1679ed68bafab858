name: Long tests

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  projects:
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "names=$(basename -s .csproj tests/*/*.Tests.csproj | jq -Rcn '[inputs]')" >> "$GITHUB_OUTPUT"

  # Each project has a job of its own, because GitHub ends a job after six hours.
  long:
    needs: projects
    strategy:
      fail-fast: false
      matrix:
        project: ${{ fromJSON(needs.projects.outputs.names) }}
    uses: ./.github/workflows/ci.yml
    with:
      long-filter: ${{ matrix.project }}
