# shellcheck shell=bash
# Functions that the launcher and its scripts share. Source this file.
root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)

say() { printf '%s\n' "$*" >&2; }

fail() {
  say "bft: $*"
  exit 1
}

progress() { printf 'bft: [%d:%02d] %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$*" >&2; }

sdk_root() { # Prints the folder of the real dotnet. The one on the PATH may be a version manager's script.
  (cd "$root" && dotnet --list-sdks) | sed -n '$s|.* \[\(.*\)/sdk\]$|\1|p'
}

show_build_progress() { # Reads the output of a build.
  local line shown=$SECONDS
  while read -r -t 5 line || [ $? -gt 128 ]; do # A code above 128 is the timeout.
    case $line in
      *' -> '*.dll) progress "built ${line%% *}" ;;
      'bft: '*) progress "${line#bft: } …" ;;
      'Generating native code') progress "compiling the native program, which takes a few minutes …" ;;
      *)
        [ $((SECONDS - shown)) -ge 30 ] || continue
        progress "still building …" ;;
    esac
    shown=$SECONDS
  done
}

run_build() { # ARGUMENTS OF dotnet: shows the progress, and the whole output only if the build fails
  local log
  local -x DOTNET_CLI_UI_LANGUAGE=en
  local -x DOTNET_TieredPGO=0        # A build ends before profiling the compiler has paid for itself.
  local -x MSBUILDDISABLENODEREUSE=1 # A process that outlives the build must not keep these pipes open.
  [[ ${TMPDIR:-/tmp} =~ ^/[^[:space:]]*$ ]] || local -x TMPDIR=/tmp # MSBuild needs an absolute path without spaces.
  # The compiler's server outlives the build, so it must not get the locks, which are the descriptors 8 and 9.
  if ! log=$({ dotnet "$@" -v m --nologo -tl:off </dev/null 2>&1 3>&- 8<&- 9<&- |
    tee /dev/fd/3 | show_build_progress; } 3>&1); then
    say "$log"
    fail "The build failed."
  fi
}

build() { # PROJECT [CONFIGURATION]: leaves the analyzers to `./bft lint`
  run_build build "$1" -c "${2:-Release}" -p:RunAnalyzers=false
}

# Two builds at once would overwrite each other's files. The lock lasts until this shell or subshell ends.
lock_builds() {
  exec 9<"$root"
  if command -v flock >/dev/null && ! flock -n 9; then
    say "bft: waiting for another build in this checkout …"
    flock 9
  fi
}

property() { # NAME: prints an MSBuild property of the command line's project
  dotnet msbuild "$root/src/Bft.Cli/Bft.Cli.csproj" -nologo "-getProperty:$1"
}

# `pack` and `install` build in a folder of their own, so that they leave the usual bin and obj folders as they are.
# The normal build's native code fits only this machine.
packaging=$root/obj/packaging
packaging_options=(-c Release --artifacts-path "$packaging" -p:UseArtifactsOutput=true -p:RunAnalyzers=false
  -p:NativeCode=false -p:Packaging=true)
native_options=("${packaging_options[@]}" -p:NativeProgram=true)

publish() { # PROJECT RUNTIME FOLDER: writes a precompiled program that needs no .NET installation
  run_build publish "$1" "${packaging_options[@]}" --runtime "$2" --self-contained --output "$3" \
    "-p:PublishReadyToRun=${NativeCode:-true}" -p:PublishDocumentationFile=false -p:PublishReferencesDocumentationFiles=false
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
  run_build publish "$root/src/Bft.Cli" "${native_options[@]}" --runtime "$1" --output "$2"
  cp "$root/LICENSE" "$root/README.md" "$2"
}
