#!/usr/bin/env bash
# Prints Cloakroom's licence, and the notices of the libraries that are compiled into its programs.
set -euo pipefail
cat "$(dirname "$0")/../../LICENSE"
for each in "Lua=liblua5.1-0-dev" "Lua CJSON=lua-cjson-dev" "Lua BitOp=lua-bitop-dev" \
  "CLI11=libcli11-dev" "JSON for Modern C++=nlohmann-json3-dev" "expected=libexpected-dev" \
  "fmt=libfmt-dev" "xxHash=libxxhash-dev" "Abseil=libabsl-dev"; do
  printf '\n\nThe programs contain %s. Its notice, from the package %s:\n\n' "${each%=*}" "${each#*=}"
  cat "/usr/share/doc/${each#*=}/copyright"
done
