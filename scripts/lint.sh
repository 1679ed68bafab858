#!/usr/bin/env bash
# ./bft lint
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

case ${1:-} in
  -h | --help)
    cat <<'HELP'
Usage: ./bft lint [PROJECT]

Builds everything, or one project, with the analyzers and the compiler's checks for null. Each warning is an error.
The other commands build without these checks, to save time.

Example:
  ./bft lint src/Bft.Protocol
HELP
    exit
    ;;
  -*) fail "Unknown argument '$1'. Try: ./bft lint --help" ;;
esac
[ $# -le 1 ] || fail "Name at most one project. Try: ./bft lint --help"

lock_builds
run_build build "${1:-$root/Bft.sln}" -c Release -p:RunAnalyzers=true
echo "The analyzers found nothing."
