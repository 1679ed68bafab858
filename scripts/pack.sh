#!/usr/bin/env bash
# ./bft pack
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

case ${1:-} in
  '') ;;
  -h | --help)
    cat <<'HELP'
Usage: ./bft pack

Writes these files to artifacts/:
  Bft.Client.VERSION.nupkg     the client library
  Bft.Messaging.VERSION.nupkg  messaging patterns. Bft.Hosting adds them to a host, and Bft.Testing runs a cluster in a test
  Bft.Cli.VERSION.nupkg        the .NET tool with the command bft
  Bft.Cli.RUNTIME.*.nupkg      with clang or gcc: that tool as a native program for this platform, and portable for others
  Bft.Bench.VERSION.nupkg      the .NET tool bft-bench, which `bft bench` and `bft plan` start
  *.snupkg                     the symbols of each package
  bft-VERSION-RUNTIME.tar.gz   bft for Linux, which runs without .NET
  bft-verifier-VERSION.tgz     with npm: the verifier for Node and browsers
  bft-verify.html              with npm: a page that checks a receipt or an export offline
  dependencies.txt             the outside packages that these files contain or require, and the runtime, as package URLs
  SHA256SUMS                   the checksums of these files

Examples:
  dotnet tool install --global Bft.Cli --source artifacts
  dotnet tool install --global Bft.Bench --source artifacts
  dotnet nuget add source "$PWD/artifacts" --name bft    then, in your project: dotnet add package Bft.Client
HELP
    exit
    ;;
  *) fail "Unknown argument '$1'. Try: ./bft pack --help" ;;
esac

cd "$root"
lock_builds
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

# Replaces the package Bft.Cli with one that names a package for each runtime, among which `dotnet tool` chooses.
pack_native_tool() { # RUNTIME
  # Systems with musl would otherwise get the package for glibc.
  local others=(any) other
  [[ $1 == linux-musl-* ]] || others+=("linux-musl-${1##*-}")
  local pack=(pack src/Bft.Cli --output "$stage/artifacts")
  local -x ToolPackageRuntimeIdentifiers
  ToolPackageRuntimeIdentifiers=$1$(printf ';%s' "${others[@]}")
  rm "$stage"/artifacts/Bft.Cli.*
  # With PublishAot, the SDK writes the package for this machine, and the one that names all runtimes.
  run_build "${pack[@]}" "${native_options[@]}" --no-restore -p:IncludeSymbols=false
  for other in "${others[@]}"; do
    run_build "${pack[@]}" "${portable[@]}" --runtime "$other"
  done
}

progress "building the packages …"
# The tools run on every platform, so they contain no Linux executable.
portable=("${packaging_options[@]}" -p:UseAppHost=false)
# A tool package takes everything in its publish folder, including files from earlier builds.
rm -rf "$packaging/publish"
run_build build tools/Bft.Bench "${portable[@]}"
run_build build src/Bft.Hosting "${portable[@]}"
for project in src/Bft.{Cli,Hosting,Messaging} tools/Bft.Bench; do
  run_build pack "$project" "${portable[@]}" --no-build --output "$stage/artifacts"
done
# These contain the engine's libraries, which changes their dependencies (src/Bundle.targets).
# So they need a restore, which --no-build would leave out.
for project in src/Bft.{Client,Testing}; do
  run_build pack "$project" "${portable[@]}" -p:NoBuild=true -p:Bundle=true --output "$stage/artifacts"
done

progress "building the Linux archive …"
runtime=$(property NETCoreSdkPortableRuntimeIdentifier)
[[ $runtime == linux-* ]] || runtime=linux-x64
name=bft-$(property Version)-$runtime
if can_publish_native; then
  publish_native "$runtime" "$stage/$name"
  pack_native_tool "$runtime"
else
  publish src/Bft.Cli "$runtime" "$stage/$name"
fi
tar --owner=0 --group=0 -czf "$stage/artifacts/$name.tar.gz" -C "$stage" "$name"

npm_packages=()
if command -v npm >/dev/null; then
  progress "building the verifier for JavaScript …"
  scripts/pack-js.sh "$stage/artifacts"
  npm_packages=("pkg:npm/js-yaml@$(node -p 'require("./src/js/package-lock.json").packages["node_modules/js-yaml"].version')")
else
  echo "warning: npm is not installed, so bft-verifier and bft-verify.html are left out." >&2
fi

runtime_version=$(property BundledNETCoreAppPackageVersion)
{
  sed -n 's|^ *"path": "\(.*\)/\(.*\)",$|pkg:nuget/\1@\2|p' "$packaging"/bin/Bft.{Bench,Hosting}/release/*.deps.json
  for package in "${npm_packages[@]}"; do
    echo "$package"
  done
  for framework in netcore aspnetcore; do
    echo "pkg:nuget/microsoft.$framework.app.runtime.$runtime@$runtime_version"
  done
} | LC_ALL=C sort -u >"$stage/artifacts/dependencies.txt"
(cd "$stage/artifacts" && sha256sum -- * >../SHA256SUMS && mv ../SHA256SUMS .)

mkdir -p artifacts
for file in "$stage"/artifacts/*; do
  mv -f "$file" artifacts/
  echo "artifacts/${file##*/}"
done
