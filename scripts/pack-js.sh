#!/usr/bin/env bash
# scripts/pack-js.sh FOLDER    writes the npm package and the offline page there. It builds in a copy of src/js.
set -euo pipefail
mkdir -p "$1"
output=$(cd "$1" && pwd)
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT

cd "$(dirname "${BASH_SOURCE[0]}")/.."
tar -c --exclude=node_modules --exclude=dist src/js LICENSE | tar -x -C "$copy"
cd "$copy/src/js"
cp ../../LICENSE .
npm ci --ignore-scripts --no-audit --no-fund --loglevel=error >/dev/null
npm pack --loglevel=error --pack-destination "$output" >&2
cp dist/bft-verify.html "$output"
