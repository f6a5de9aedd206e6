# Runs the tests. ctest selects them by their labels, which tests/CMakeLists.txt explains.
# ./dev sources this file.
# shellcheck shell=bash disable=SC2154,SC2034

# The build that is tested. `planted` has DCHECKs, and `release` is the one that ./dev run has made.
tested=${CLOAKROOM_PRESET:-release}
last_release=e37c607a  # 0.7.0
long='browser|soak|bench|rare'  # the slow tests that CI leaves out
not_quick='slow|frameworks|planted|upgrade|chart|systemd|shipped|further'  # not in `./dev test`
quick_scripts=(-L '^e2e$' -LE "^($not_quick)$")
tsan_targets=(uv_test cloakroom-server stalled_disk)

# Prints the labels of the tests that ctest's options select: labels PRESET [OPTION ...].
labels() {
  locked "$1" ninja -C "build/$1" build.ninja >/dev/null  # tests may have been added or renamed
  ctest --test-dir "build/$1" --print-labels "${@:2}" | sed -n 's/^  //p'
}

# Installs what the selected tests need, and lists what must be built for them in `targets`:
# prepare_tests PRESET [OPTION ...].
prepare_tests() {
  local label
  prepare "$1"
  targets=()
  for label in $(labels "$@"); do
    case $label in
      needs:*) targets+=("${label#needs:}") ;;
      tidy) need python3 git ;;
      e2e | frameworks | further) need "${test_packages[@]}" ;;
      chart)
        need "${test_packages[@]}"
        need_kubernetes
        ;;
      soak) need "${soak_packages[@]}" ;;
      browser) need "${browser_packages[@]}" ;;
      systemd) need systemd-container mmdebstrap debian-archive-keyring dpkg-dev file procps ;;
      shipped)
        need mmdebstrap debian-archive-keyring uidmap bubblewrap python3-pip
        need_node
        ;;
      python) need_python_stores ;;
      pypi) need_requirements build/python client/python/tests/current/requirements.txt ;;
      node)
        need_modules client/node
        need_modules tests/stores/express
        ;;
      venv) need python3-venv ;;
      next) need_node ;;
      java) need_java ;;
      go) need_go ;;
      nginx) need nginx-light ;;
      php | ruby)
        if [ -n "${on_platform:-}" ]; then
          need mmdebstrap debian-archive-keyring uidmap bubblewrap
        else
          need_frameworks
        fi
        ;;
      packages)
        need_frameworks
        need_java
        ;;
    esac
  done
}

# Runs tests that are built: run_tests PRESET [OPTION ...]. Most end-to-end tests wait more than
# they compute, so each core has two places, and one is added.
run_tests() {
  local preset=$1
  shift
  local skips status=0 log=build/$preset/Testing/Temporary/LastTest.log
  # The deepest reply of a script needs more stack in unoptimized code.
  [[ ! $preset =~ ^(asan|fuzz)$ ]] || ulimit -Ss 65536
  rm -f "$log"
  CLOAKROOM_BUILD=$PWD/build/$preset ${on_platform:+tests/stores/platforms.py "$on_platform"} \
    ctest --test-dir "build/$preset" \
    -j $((2 * $(nproc) + 1)) --output-on-failure --no-tests=error --no-label-summary "$@" |
    tee -a "${results:-/dev/null}" || status=$?
  [ -f "$log" ] || return "$status"
  skips=$(awk -f .dev/skipped_cases.awk "${results:-/dev/null}" "$log")
  echo "$skips" >>"${results:-/dev/null}"
  if [ "${CLOAKROOM_SIM_STATS:-0}" != 0 ]; then  # ctest hides the output of tests that pass
    grep -aE '^([0-9]+ seeds[,:]|excused in |records |dropped |kills |delays )|: found by seed [0-9]+: ' "$log" |
      sed '1i Statistics of the simulations, and the seeds that found the planted bugs:' || true
  fi
  return "$status"
}

# Installs, builds and runs the selected tests. If one fails, the command goes on, and fails at its
# end: check PRESET [OPTION ...].
check() {
  prepare_tests "$@"
  [ ${#targets[@]} -eq 0 ] || compile "$1" "${targets[@]}"
  run_tests "$@" || has_failed=1
}

# Makes ./dev end with the outcomes of steps, the skips and their reasons, the failed tests, and the
# line "N passed, N failed, N skipped", even if a build fails.
end_with_summary() {
  results=$(mktemp) has_failed=0 outcomes=()
  trap 'summarize $?' EXIT
}

summarize() {
  local passed failed skipped
  read -r passed failed skipped < <(awk -v status=$(($1 || has_failed)) -f .ci/count_tests.awk "$results")
  [ ${#outcomes[@]} -eq 0 ] || printf '%s\n' "${outcomes[@]}"
  awk '/^skipped [0-9a-z].*: / { print }
       /^\t *[0-9]+ - / && !/\(Skipped\)/ { failed = failed " " $3 }
       END { if (failed) print "failed:" failed }' "$results"
  rm -f "$results" "$results".*
  echo "$passed passed, $failed failed, $skipped skipped"
  exit $((failed > 0))
}

# `./dev test`. The end-to-end tests wait a lot, so the other tests are compiled meanwhile.
# CLOAKROOM_LEAVE_OUT names a label whose tests another command runs.
run_quick() {
  local others=(-LE "^(e2e|$not_quick${CLOAKROOM_LEAVE_OUT:+|$CLOAKROOM_LEAVE_OUT})$")
  prepare_tests "$tested" "${quick_scripts[@]}"
  say "Compiling the server and the tool"
  compile "$tested" "${targets[@]}"
  prepare_tests "$tested" "${others[@]}"
  say "Running the end-to-end tests, and compiling the others"
  (yield_cores 5 && compile "$tested" "${targets[@]}" 2>&1 | cat >&2) &
  run_tests "$tested" "${quick_scripts[@]}" || has_failed=1
  wait $!
  say "Running the unit tests and the simulations"
  run_tests "$tested" "${others[@]}" || has_failed=1
}

# `./dev test FOLDER`: the tests for a folder and for those below it. A file, or a folder without
# tests of its own, stands for the folder above it.
run_folder() {
  local folder known below='(/.*)?'
  [ -e "$1" ] || fail "there is no folder $1 in the repository"
  folder=$(realpath --relative-to=. "$1")
  case $folder/ in
    ./) run_quick; return ;;
    tests/users/*) run_users; return ;;
    tests/package/* | docker/portable/*) package; run_shipped; return ;;
    tests/stores/next/*) run_stores next; return ;;
    tests/chart/* | docker/chart/*) run_kubernetes; return ;;
    tests/fuzz/*) check fuzz -L '^fuzz$'; return ;;
  esac
  prepare "$tested"
  known=$(labels "$tested")$'\n'
  until [[ $known == *"for:$folder"[/$'\n']* ]]; do
    [[ $folder == */* ]] || fail "no test is labelled for $1; ./dev test runs all quick tests"
    folder=${folder%/*}
    [[ $known != *"for:$folder"$'\n'* ]] || below=''  # its own tests are enough
  done
  check "$tested" -L "^for:$folder$below$" -LE '^(upgrade|further|planted|shipped)$'
}

# The tests of tests/users, with programs of others from Debian and from npm.
run_users() {
  build "$tested" cloakroom-server cloakroom-cli
  need "${test_packages[@]}" "${user_packages[@]}"
  mkdir -p build/users
  cp tests/users/package{,-lock}.json build/users/
  need_modules build/users
  need_java
  need_go
  need_requirements build/users/python tests/users/drivers/python/requirements.txt
  need_requirements build/users/arq tests/users/queues/arq-requirements.txt
  # Debian's python3 has the packages.
  CLOAKROOM_BUILD=$PWD/build/$tested /usr/bin/python3 -B tests/users/run.py |
    tee -a "$results" || has_failed=1
}

# Prints the platform that has the frameworks of PHP and Ruby, or nothing if this machine has them.
frameworks_platform() {
  need "${test_packages[@]}"  # on a new machine, this also fetches the lists for has_frameworks
  has_frameworks || echo trixie
}

# Tests the session stores with the frameworks of a platform: run_platform PLATFORM [OPTION ...].
# `debian` is this machine. tests/stores/platforms.py installs the others.
run_platform() {
  local platform=$1 stores=("$tested" -L '^frameworks$' "${@:2}")
  say "The session stores on $platform"
  case $platform in
    debian)
      if [ -z "$(frameworks_platform)" ]; then
        check "${stores[@]}"
      else  # the options may leave either half empty
        check "${stores[@]}" -L '^(node|python|java|go)$' --no-tests=ignore
        run_platform trixie "${@:2}" --no-tests=ignore
      fi
      ;;
    trixie | sid) on_platform=$platform check "${stores[@]}" -L '^(php|ruby)$' ;;
    experimental)
      on_platform=$platform check "${stores[@]}" \
        -R '^(stores_(php|laravel|symfony)|walks_symfony|package_php|pages_php)$'
      ;;
    django5 | django6)
      if command -v micromamba >/dev/null; then
        on_platform=$platform check "${stores[@]}" -L '^python$'
      else
        echo "skipped $platform: needs micromamba" >>"$results"
      fi
      ;;
    boot3) CLOAKROOM_BOOT=3 check "${stores[@]}" -R '^(stores_spring|package_java)$' ;;
    next) check "$tested" -L '^next$' ;;
    newest)
      if command -v micromamba >/dev/null; then
        need bubblewrap
        on_platform=$platform check "$tested" -L '^(node|next)$' -L '^(frameworks|next)$' "${@:2}"
      else
        echo "skipped $platform: needs micromamba" >>"$results"
      fi
      ;;
    *) fail "there is no platform $platform: see ./dev help" ;;
  esac
}

# run_stores PLATFORM...
run_stores() {
  local platform
  for platform in "$@"; do run_platform "$platform"; done
}

is_shallow() {
  [ "$(git rev-parse --is-shallow-repository)" = true ]
}

# Runs the selected tests with the server of the last release: run_upgrade OPTION... Without its
# commit, they skip themselves.
run_upgrade() {
  local old=''
  if is_shallow; then
    echo "a shallow clone skips the upgrade; try: git fetch --unshallow" >&2
  else
    build_release "$last_release"
    old=$PWD/build/released/$last_release/build
  fi
  CLOAKROOM_OLD_BUILD=$old check "$tested" "$@"
}

# Tests the chart, also with the chart and the programs of the last release.
run_kubernetes() {
  local old=$PWD/build/released/$last_release
  if ! is_shallow; then
    build_release "$last_release"
    compile "released/$last_release/build" cloakroom-cli
  fi
  CLOAKROOM_OLD_BUILD=$old/build CLOAKROOM_OLD_CHART=$old/docker/chart check "$tested" -L '^chart$'
}

# run_asan [OPTION ...]
run_asan() {
  # To record where each block was allocated takes a fifth of the time. Only a failure needs it.
  ASAN_OPTIONS=malloc_context_size=2 check asan -L '^unit$' "$@"
  [ "$has_failed" = 0 ] || results='' run_tests asan --rerun-failed
}

# Runs the tests of code with threads under ThreadSanitizer. Its reports go to files, because a test
# may kill a server without reading its output. I/O does not count as synchronization.
run_tsan() {
  local reports=$PWD/build/tsan/report
  need "${test_packages[@]}"
  build tsan "${tsan_targets[@]}"
  build "$tested" cloakroom-cli  # the tool has no threads
  ln -sf "../$tested/cloakroom-cli" build/tsan/
  rm -f "$reports".*
  TSAN_OPTIONS="io_sync=0 log_path='$reports'" run_tests tsan -L '^threads$' || has_failed=1
  ! cat "$reports".* 2>/dev/null || has_failed=1
}

# Runs the cluster simulation with these options of GoogleTest. Prints the lines that it has not
# reached, then the line coverage of each folder that the preset names.
run_coverage() {
  local out=build/coverage status=0 folders
  build coverage cluster_sim_test
  need gcovr llvm-22
  folders=$(sed -n 's/^CLOAKROOM_COVERAGE:STRING=//p' $out/CMakeCache.txt)
  find $out -name '*.gcda' -delete
  $out/cluster_sim_test "$@" || status=$?
  gcovr $out --gcov-executable "llvm-cov-22 gcov" --filter "$folders" \
    --txt $out/report.txt --csv $out/report.csv
  cat $out/report.txt
  awk -F, -v folders="^($folders)" '
    function add(name) { lines[name] += $2; reached[name] += $3 }
    match($1, folders) { add(substr($1, 1, RLENGTH - 1)); add("together") }
    END {
      for (name in lines)
        printf "%-24s %5.1f %% of %d lines\n", name, 100 * reached[name] / lines[name], lines[name]
    }' $out/report.csv | sort | tee -a $out/report.txt
  return "$status"
}
