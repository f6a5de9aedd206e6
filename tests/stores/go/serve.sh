#!/usr/bin/env bash
# serve.sh [ARGUMENT ...]: runs the program of this folder, and first builds it if a source is newer.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
root=$(realpath "$here/../../..")
program=$root/build/go-stores/site
sources=(.)
# The walks also build their site with the last release's package, which lacks calls that the other files make.
if [[ ${1-} == accounts ]]; then
  program=$root/build/go-stores/accounts
  sources=(main.go accounts.go managed.go scs.go)
fi
mkdir -p "${program%/*}"
(
  flock 9
  [[ -x $program && -z $(find "$here" "$root/client/go" \( -name '*.go' -o -name go.mod \) -newer "$program" -print -quit) ]] ||
    { env -u LD_PRELOAD PATH="$root/build/go/bin:$PATH" go build -C "$here" -o "$program" "${sources[@]}" && touch "$program"; }
) 9>"$program.lock"
exec "$program" "$@"
