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
release_options=(-c Release -v q --nologo -p:UseArtifactsOutput=true -p:RunAnalyzers=false -p:NativeCode=false
  -p:Packaging=true)
packaging_options=("${release_options[@]}" --artifacts-path "$packaging")
# The native program is compiled again whenever an assembly is, so no build with other options shares its folder.
native_options=("${release_options[@]}" --artifacts-path "$packaging/native" -p:PublishAot=true)

publish() { # PROJECT RUNTIME FOLDER: writes a precompiled program that needs no .NET installation
  quietly dotnet publish "$1" "${packaging_options[@]}" --runtime "$2" --self-contained --output "$3" \
    "-p:PublishReadyToRun=${NativeCode:-true}" -p:PublishDocumentationFile=false -p:PublishReferencesDocumentationFiles=false
  rm -f "$3/bft-node" "$3/bft-node.runtimeconfig.json" # Users run `bft node`.
  cp "$root/LICENSE" "$root/README.md" "$3"
}

# A compiler can be installed without the C library's development files, so this links a program.
has_c_toolchain() {
  local compiler
  compiler=$(command -v clang || command -v gcc) && command -v llvm-objcopy objcopy >/dev/null &&
    printf '#include <stdlib.h>\nint main(void) { return 0; }\n' | "$compiler" -x c - -o /dev/null 2>/dev/null
}

can_publish_native() { # Says why, if it cannot.
  local reason
  if [ "${NativeCode:-true}" != true ]; then
    reason="NativeCode is switched off"
  elif [ "$(uname -s)" != Linux ]; then
    reason="the native program is built only on Linux"
  elif ! has_c_toolchain; then
    reason="there is no C toolchain (on Debian: apt install gcc libc6-dev)"
  else
    return 0
  fi
  say "bft: $reason, so bft will not be a native program. It works the same, but is slower."
  return 1
}

publish_native() { # RUNTIME FOLDER: writes bft as a native program
  say "bft: compiling the native program, which takes several minutes after each change …"
  quietly dotnet publish "$root/src/Bft.Cli" "${native_options[@]}" --runtime "$1" --output "$2"
  cp "$root/LICENSE" "$root/README.md" "$2"
}
