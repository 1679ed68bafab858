# shellcheck shell=bash
# Functions that the launcher and its scripts share. Source this file.
root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)

say() { printf '%s\n' "$*" >&2; }

build() { # PROJECT [CONFIGURATION]: quiet unless it fails
  local log
  log=$(mktemp)
  if ! dotnet build "$1" -c "${2:-Release}" -v q --nologo >"$log" 2>&1; then
    cat "$log" >&2
    rm -f "$log"
    say "bft: the build failed."
    exit 1
  fi
  rm -f "$log"
}
