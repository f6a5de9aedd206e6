# Builds the packages into build/package, and tests them. ./dev sources this file.
# shellcheck shell=bash disable=SC2154,SC2034

package_server() {
  need dpkg-dev file python3-wheel
  build tuned cloakroom-server cloakroom-cli cloakroom_client
  rm -f build/package/{*.deb,*linux*}
  docker/debian/package.sh build/tuned build/package
  docker/portable/package.sh build/tuned build/package
}

package_stores() {
  need "${pack_packages[@]}"
  need_node
  need_java
  rm -f build/package/{*session*,*-any.whl}
  client/pack.sh build/package
}

# package [server|stores]. Each half replaces only its own files.
package() {
  [[ $* =~ ^(server|stores|)$ ]] || fail "cannot package '$*': name server, stores, or nothing for both"
  mkdir -p build/package
  [ "$*" = server ] || package_stores
  [ "$*" = stores ] || package_server
  (cd build/package && sha256sum cloakroom* >SHA256SUMS)
}

# Tests the files in build/package. For the end-to-end tests, build/shipped gets the programs of the
# archive instead of compiled ones.
run_shipped() {
  local archive=(build/package/cloakroom-*-linux-*.tar.gz) helpers=() target
  [ -f "${archive[0]}" ] || fail "there is no archive: run ./dev package"
  prepare_tests shipped "${quick_scripts[@]}"
  for target in "${targets[@]}"; do
    [[ $target =~ ^cloakroom-(server|cli)$ ]] || helpers+=("$target")
  done
  compile shipped "${helpers[@]}"
  tar -xf "${archive[0]}" -C build/shipped --strip-components=2 --wildcards '*/bin/*'
  check shipped -L '^shipped$'
  say "Running the end-to-end tests on ${archive[0]}"
  run_tests shipped "${quick_scripts[@]}" || has_failed=1
}
