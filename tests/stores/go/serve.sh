#!/usr/bin/env bash
# serve.sh [ARGUMENT ...]: runs the program of this folder, and first builds it if a source is newer.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
root=$(realpath "$here/../../..")
program=$root/build/go-stores/site
mkdir -p "${program%/*}"
(
  flock 9
  [[ -x $program && -z $(find "$here" "$root/client/go" \( -name '*.go' -o -name go.mod \) -newer "$program" -print -quit) ]] ||
    { env -u LD_PRELOAD PATH="$root/build/go/bin:$PATH" go build -C "$here" -o "$program" . && env -u LD_PRELOAD touch "$program"; }
) 9>"$program.lock"
exec "$program" "$@"
