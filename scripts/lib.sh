# shellcheck shell=bash
# Functions that the launcher and its scripts share. Source this file.
root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)

say() { printf '%s\n' "$*" >&2; }

fail() {
  say "bft: $*"
  exit 1
}

quietly() { # COMMAND…: shows the output of a build step only if it fails
  local log
  log=$(mktemp)
  if ! "$@" >"$log" 2>&1; then
    cat "$log" >&2
    rm -f "$log"
    fail "The build failed."
  fi
  rm -f "$log"
}

build() { # PROJECT [CONFIGURATION]
  quietly dotnet build "$1" -c "${2:-Release}" -v q --nologo
}

property() { # NAME: prints an MSBuild property of the command line's project
  dotnet msbuild "$root/src/Bft.Cli/Bft.Cli.csproj" -nologo "-getProperty:$1"
}

# `pack` and `install` build in a folder of their own, so that they leave the usual bin and obj folders as they are.
# The normal build runs the analyzers, and its native code fits only this machine.
packaging=$root/obj/packaging
packaging_options=(-c Release -v q --nologo --artifacts-path "$packaging" -p:UseArtifactsOutput=true
  -p:RunAnalyzers=false -p:NativeCode=false)

publish() { # PROJECT RUNTIME FOLDER: writes a precompiled program that needs no .NET installation
  quietly dotnet publish "$1" "${packaging_options[@]}" --runtime "$2" --self-contained --output "$3" \
    "-p:PublishReadyToRun=${NativeCode:-true}" -p:PublishDocumentationFile=false -p:PublishReferencesDocumentationFiles=false
  rm -f "$3/bft-node" "$3/bft-node.runtimeconfig.json" # Users run `bft node`.
  cp "$root/LICENSE" "$root/README.md" "$3"
}
