#!/usr/bin/env bash
# ./bft install --prefix DIR
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

prefix=
while [ $# -gt 0 ]; do
  case $1 in
    --prefix=*) prefix=${1#*=} ;;
    --prefix)
      [[ ${2:--} != -* ]] || fail "--prefix needs a folder. Try: ./bft install --help"
      prefix=$2
      shift
      ;;
    -h | --help)
      cat <<'HELP'
Usage: ./bft install --prefix DIR

Builds bft and bft-bench, copies them to DIR/lib/bft, and links them from DIR/bin.
The installed programs need neither this checkout nor .NET.
With clang or gcc, bft is a native program, which is faster and needs less memory.

To upgrade, run the command again and restart the witnesses that run from DIR.
To uninstall, delete DIR/lib/bft, DIR/bin/bft and DIR/bin/bft-bench.

Example:
  ./bft install --prefix ~/.local
HELP
      exit
      ;;
    *) fail "Unknown argument '$1'. Try: ./bft install --help" ;;
  esac
  shift
done
[ -n "$prefix" ] || fail "Say where to install, for example: ./bft install --prefix ~/.local"
# The shell does not expand the tilde in --prefix=~/.local.
[[ $prefix != \~ && $prefix != \~/* ]] || prefix=$HOME${prefix:1}

if ! mkdir -p "$prefix/bin" "$prefix/lib" 2>/dev/null || [ ! -w "$prefix/bin" ] || [ ! -w "$prefix/lib" ]; then
  fail "Cannot write to $prefix. Choose another --prefix, or run this as a user who may write there."
fi
prefix=$(CDPATH='' cd "$prefix" && pwd -P)
home=$prefix/lib/bft
programs=(bft bft-bench)

# Only an earlier installation is replaced.
if [ -e "$home" ] && [ ! -f "$home/bft.dll" ]; then
  fail "$home exists and is not an installation of bft. Move it away, or choose another --prefix."
fi
for program in "${programs[@]}"; do
  link=$prefix/bin/$program
  if [ -e "$link" ] && [ "$(readlink "$link")" != "$home/$program" ]; then
    fail "$link exists and was not installed by this command. Remove it, or choose another --prefix."
  fi
done

lock_builds

# The new files are built beside the old ones, so that a failed build leaves the old installation working.
stage=$(mktemp -d "$prefix/lib/.bft-install-XXXXXX")
trap 'rm -rf "$stage"' EXIT
say "bft: building. The first installation takes several minutes."
cd "$root"
runtime=$(property NETCoreSdkPortableRuntimeIdentifier)
publish tools/Bft.Bench "$runtime" "$stage/new" # This includes bft, which it references.
if can_publish_native; then
  publish_native "$runtime" "$stage/native"
  mv "$stage/native/bft" "$stage/new/bft"
fi

[ ! -e "$home" ] || mv "$home" "$stage/old"
mv "$stage/new" "$home"
for program in "${programs[@]}"; do
  ln -sfn "$home/$program" "$prefix/bin/$program"
done

echo "Installed $prefix/bin/bft and $prefix/bin/bft-bench."
[[ :$PATH: == *":$prefix/bin:"* ]] || echo "Add $prefix/bin to your PATH to run them by name."
