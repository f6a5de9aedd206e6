# Configures and builds in build/PRESET. ./dev sources this file.
# shellcheck shell=bash disable=SC2154

edited_files_max=8

# Ends with what a build needs: cannot_build REASON.
cannot_build() {
  printf '%s\n' "" "Cannot build: $1." \
    "Cloakroom needs Linux, g++ 16 or later, cmake 4.4 or later, ninja and pkg-config, and these" \
    "libraries with their headers (by their names in Debian; fmt must be version 9 or later):"
  printf '  %s\n' "${libraries[@]}" "for the tests: ${check_packages[*]}"
  echo "Or use the container image, which needs only Docker or Podman: ./dev image"
  exit 1
} >&2

# Ends on a release of Ubuntu or Debian, or a system based on one, whose packages are too old. The
# server needs fmt 9, and the tests Debian's libraries for Python 3.11.
refuse_old_system() {
  local releases
  releases="$(os_release ID)-$(os_release VERSION_ID) $(os_release UBUNTU_CODENAME)"
  [[ $releases =~ ubuntu-(1.|2[0-2])\.|debian-1[01]\ |bionic|focal|jammy ]] || return 0
  cat >&2 <<END
Cannot build on $(os_release PRETTY_NAME): its libraries are too old. Cloakroom needs fmt 9 or
later. Nothing has been installed. You can:
  - upgrade to Ubuntu 24.04 or Debian 12, or later;
  - build the container image, which needs only Docker or Podman: ./dev image
  - run ./dev package on Debian 12. Its archive runs on Ubuntu 22.04 too.
END
  exit 1
}

# Installs the build tools and the libraries if apt can. Otherwise CMake tells whether they are there.
need_toolchain() {
  [[ $OSTYPE == linux* ]] || cannot_build "this is not Linux"
  ! has_apt || need "${server_packages[@]}" || echo "trying with what is installed" >&2
  need_cmake || cannot_build "cmake 4.4 is missing"
  command -v ninja >/dev/null || cannot_build "ninja is missing"
  use_ccache
}

# Has CMake use ccache in each build that it configures from now on. ccache fails if it cannot create
# its folder, as with an account that has no home.
use_ccache() {
  local folder
  folder=$(ccache --get-config cache_dir 2>/dev/null) && mkdir -p "$folder" 2>/dev/null &&
    [ -w "$folder" ] || return 0
  export CMAKE_CXX_COMPILER_LAUNCHER=ccache
}

# Configures quietly, unless there is a warning or an error: configure PRESET [OPTION ...].
configure() {
  locked "$1" cmake --log-level=NOTICE --preset "$@" >/dev/null ||
    cannot_build "see CMake's error above"
}

# The C++ sources that differ from the last commit, as a CMake list. Each is compiled apart from its
# unit, so that the next edit recompiles only that file. With many of them, units are quicker.
edited_files() {
  local IFS=';' files
  mapfile -t files < <(git status --porcelain --no-renames --untracked-files=all -- '*.cc' 2>/dev/null)
  [ ${#files[@]} -gt $edited_files_max ] || echo "${files[*]#???}"
}

# Builds a server in build/tuned that records a profile, trains it, and sets the compiler to use that
# profile. This is done again only when the server's sources have changed.
tune() {
  local sources
  sources=$(find store redis_compat -name '*.cc' -o -name '*.h' | sort |
    xargs cat CMakeLists.txt bench/train.py | sha256sum)
  [ "$sources" != "$(cat build/tuned/trained 2>/dev/null)" ] || return 0
  need python3 redis-tools openssl
  [ ! -f build/tuned/trained ] || rm -rf build/tuned  # an unfinished build is resumed
  configure tuned -DCLOAKROOM_TESTS=OFF -DCLOAKROOM_BENCH=OFF -DCLOAKROOM_PROFILE=record
  cmake --build build/tuned --target cloakroom-server
  find build/tuned -name '*.gcda' -delete
  CLOAKROOM_BUILD=$PWD/build/tuned PYTHONPATH=tests/e2e python3 -B bench/train.py
  configure tuned -DCLOAKROOM_PROFILE=use
  echo "$sources" >build/tuned/trained
}

# Installs what the targets need, and configures where needed: prepare PRESET [TARGET ...]. For the
# server, its tool and the client library alone, it leaves out what only the tests need.
prepare() {
  local preset=$1 cache='' checks=OFF develop=OFF edited='' target
  shift
  need_toolchain
  [[ ! $preset =~ ^(asan|tsan|fuzz|coverage)$ ]] || need_clang
  [ "$preset" != tuned ] || tune >&2
  [ "$preset" != arm64 ] || need_arm64 >&2
  [ "$preset" = tuned ] || develop=ON edited=$(edited_files)
  [ ! -f "build/$preset/build.ninja" ] || cache=$(<"build/$preset/CMakeCache.txt")
  [[ $cache != *CLOAKROOM_TESTS:BOOL=ON* ]] || checks=ON
  for target in "${@:-all}"; do
    [[ $target =~ ^cloakroom[-_](server|cli|client)$ ]] || checks=ON
  done
  [ $checks = OFF ] || need "${check_packages[@]}" python3  # CMake looks for Debian's python3
  [[ $cache != *"CLOAKROOM_TESTS:BOOL=$checks"* || $cache != *"CLOAKROOM_DEVELOP:BOOL=$develop"* ||
    $cache != *"CLOAKROOM_EDITED:STRING=$edited"$'\n'* ]] || return 0
  say "Configuring build/$preset"
  configure "$preset" -DCLOAKROOM_{TESTS,BENCH}=$checks -DCLOAKROOM_DEVELOP=$develop \
    "-DCLOAKROOM_EDITED=$edited" "-DCMAKE_CXX_COMPILER_LAUNCHER=${CMAKE_CXX_COMPILER_LAUNCHER:-}"
}

# Builds in a configured folder: compile PRESET [TARGET ...].
compile() {
  local preset=$1
  shift
  # Without this sloppiness, ccache cannot cache what uses a precompiled header.
  CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_DEPEND=1 NINJA_STATUS='[%f/%t, %es] ' \
    locked "$preset" cmake --build "build/$preset" ${1:+--target "$@"} >&2
}

# build PRESET [TARGET ...]
build() {
  prepare "$@"
  compile "$@"
}

# Builds the server of a release from git into build/released/COMMIT/build. It is not optimized, and
# clang compiles such code in half of the time.
build_release() {
  local old=build/released/$1
  [ ! -x "$old/build/cloakroom-server" ] || return 0
  git cat-file -e "$1" || { echo "try: git fetch --unshallow" >&2 && return 1; }
  if [ ! -f "$old/build/build.ninja" ]; then
    need_toolchain
    need_clang
    mkdir -p "$old"
    git archive "$1" | tar -x -C "$old"
    # ccache does not cache a precompiled header that has timestamps.
    cmake -S "$old" -B "$old/build" -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_CXX_COMPILER=clang++-22 \
      -DCMAKE_CXX_FLAGS='-w -DNDEBUG -Xclang -fno-pch-timestamp' \
      -DCLOAKROOM_{TESTS,BENCH,INSTALL}=OFF >/dev/null
  fi
  compile "released/$1/build" cloakroom-server
}

# Serves as soon as the server is built. The tool follows on the cores that the server leaves idle.
serve() {
  prepare release cloakroom-server
  [ -x build/release/cloakroom-server ] ||
    say "Compiling the server. The first time, this takes three to seven minutes on two cores"
  compile release cloakroom-server
  say "Starting the server"
  (build_tool </dev/null >/dev/null &)  # in a subshell, so that it is no child of the server
  exec build/release/cloakroom-server "$@"
}

build_tool() {
  local tool=build/release/cloakroom-cli log=build/cloakroom-cli.log
  yield_cores 10
  [ -x $tool ] || say "Compiling $tool in the background"
  if ! compile release cloakroom-cli 2>$log; then
    say "$tool was not built: see $log"
  elif grep -q Linking $log; then
    say "$tool is ready"
  fi
}
