# The steps of `./dev test all`, and the commands that run all or some of them.
# ./dev sources this file.
# shellcheck shell=bash disable=SC2154,SC2034

# In the order in which they run: a name, and what the step tests.
steps=(
  'tests           the tests of ./dev test'
  'lint            the linters and type checkers'
  'slow            the slow cases of sessions, replication and clusters; the rules for the source'
  'planted         the planted bugs, and all seeds of the cluster simulation'
  'asan            the unit tests and small simulations under AddressSanitizer and UBSan'
  'tsan            the threads under ThreadSanitizer'
  'long            the browser, the soak test, the benchmarks, and the other slow tests'
  'stores          the session stores with the frameworks of this machine'
  'trixie          the PHP and Ruby stores on Debian 13'
  'sid             the PHP and Ruby stores on Debian sid, which has the newest frameworks'
  'experimental    the PHP store with Symfony from Debian experimental'
  'django          the Python stores with Django 5 and 6'
  'boot3           the Java store with Spring Boot 3'
  'next            the Node store with Next.js'
  'newest          the Node store with the newest Node.js, frameworks and Redis clients'
  'manual          the set-ups and recipes of the manual in PHP, Ruby and Java'
  'users           Redis clients, job queues and applications of others'
  'chart           the Helm chart on a real Kubernetes'
  'service         the systemd units'
  'upgrade         the upgrade of a cluster of the last release'
  'stores-upgrade  that upgrade, with old and new workers of each store'
  'old-programs    the tests of the last release with the new packages; the guards against unsafe libraries'
  'release         the tests of ./dev test, on the build that ./dev run uses'
  'package         the files of ./dev package'
  'seeds           the randomized tests with three times their seeds'
  'fuzz            the fuzz targets'
)
step_names=("${steps[@]%% *}")
divisible='tests|lint|slow|planted|asan|long|stores|trixie|sid|newest|manual|old-programs|seeds'  # by labels

# Runs a step, or only its tests that have one of the labels: run_step NAME [LABEL ...]. The labels
# of `lint` are changed files.
run_step() {
  local name=$1 only=()
  shift
  [ $# -eq 0 ] || only=(-L "^($(IFS='|' && echo "$*"))\$")
  case $name in
    tests) if [ $# -eq 0 ]; then run_quick; else check "$tested" -LE "^($not_quick)$" "${only[@]}"; fi ;;
    lint) run_lint ${1:+changed} "$@" ;;
    slow) check "$tested" -L '^slow$' -LE "^($long)$" "${only[@]}" ;;
    planted) check planted -L '^planted$' "${only[@]}" ;;
    asan) run_asan "${only[@]}" ;;
    tsan) run_tsan ;;
    long) check "$tested" -L '^slow$' -L "^($long)$" "${only[@]}" ;;
    stores)
      # A store that has changed is tested with each client library.
      [[ $# -gt 0 && ! " $* " =~ \ (node|python|php|ruby|java|go)\  ]] || export CLOAKROOM_MATRIX='*'
      run_platform debian "${only[@]}"
      ;;
    trixie | sid | experimental | boot3 | next | newest)
      CLOAKROOM_MATRIX='*' run_platform "$name" "${only[@]}"
      ;;
    django) CLOAKROOM_MATRIX='*' run_stores django5 django6 ;;
    manual) on_platform=$(frameworks_platform) check "$tested" -R '^manual_' "${only[@]}" ;;
    users) run_users ;;
    chart) run_kubernetes ;;
    service) check "$tested" -L '^systemd$' ;;
    upgrade) run_upgrade -L '^upgrade$' ;;
    stores-upgrade) on_platform=$(frameworks_platform) run_upgrade -R '^stores_upgrade$' ;;
    old-programs) on_platform=$(frameworks_platform) check "$tested" -L '^old-programs$' "${only[@]}" ;;
    release) tested=release run_quick ;;
    package)
      package
      run_shipped
      ;;
    seeds) CLOAKROOM_TEST_SEEDS=${CLOAKROOM_TEST_SEEDS:-3} check release -L '^seeded$' "${only[@]}" ;;
    fuzz) CLOAKROOM_FUZZ_SECONDS=${CLOAKROOM_FUZZ_SECONDS:-20} check fuzz -L '^fuzz$' ;;
  esac
}

# Prints a digest of what the result of a step depends on: the commit, the uncommitted changes, the
# settings of the tests, and the arguments. Without git it prints nothing.
fingerprint() {
  local commit
  commit=$(git rev-parse --verify --quiet HEAD 2>/dev/null) || return 0
  {
    echo "$commit $*"
    git diff --binary --no-ext-diff --no-textconv HEAD
    git ls-files -z --others --exclude-standard | xargs -0r sha256sum -- 2>&1 || true
    export -p | grep ' CLOAKROOM_' || true
  } | sha256sum
}

# Runs a step in a subshell, so that its failure does not stop the next one. If it passes, a file in
# build/passed gets its fingerprint and its results. With `resume` set, that file stands in for a
# step with the same fingerprint: attempt_step NAME [LABEL ...].
attempt_step() {
  local record=build/passed/$1${2:+.part} before own status begun=$SECONDS
  before=$(fingerprint "$@")
  if [[ -n $resume && -n $before && -f $record && $(head -1 "$record") = "$before" ]]; then
    say "Step $1 has passed on this commit. To repeat it, delete $record"
    tail -n +2 "$record" >>"$results"
    outcomes+=("step $1: passed earlier")
    return
  fi
  say "Step $1"
  rm -f "$record"
  own=$(mktemp "$results.XXXXXX")
  set +e
  (set -e; has_failed=0; results=$own run_step "$@"; exit "$has_failed")
  status=$?
  set -e
  cat "$own" >>"$results"
  if [ $status -ne 0 ]; then
    has_failed=1
    outcomes+=("step $1: FAILED after $((SECONDS - begun)) s")
    return
  fi
  outcomes+=("step $1: passed in $((SECONDS - begun)) s")
  [ "$(fingerprint "$@")" = "$before" ] || return 0  # the files were edited meanwhile
  ! grep -qE '^skipped (all cases|[a-z0-9]+: )' "$own" || return 0  # it may run next time
  mkdir -p build/passed
  { echo "$before" && cat "$own"; } >"$own.record"
  mv "$own.record" "$record"
}

# Runs steps on the build with DCHECKs: run_steps NAME[:LABEL] ...
run_steps() {
  local resume=${resume:-} tested=planted selected name labels
  for selected in "$@"; do
    name=${selected%%:*}
    [[ $name != *" "* && " ${step_names[*]} " == *" $name "* ]] ||
      fail "there is no step $name: see ./dev step"
    [[ $selected != *:* || $name =~ ^($divisible)$ ]] || fail "the step $name takes no label"
  done
  trap 'exit 130' INT  # otherwise Ctrl-C might end only the current step
  CLOAKROOM_PEERS=$(peer_folders) || true
  export CLOAKROOM_PEERS
  for name in "${step_names[@]}"; do
    labels=()
    for selected in "$@"; do
      if [ "$selected" = "$name" ]; then
        attempt_step "$name"
        continue 2
      fi
      [[ $selected != "$name":* ]] || labels+=("${selected#*:}")
    done
    [ ${#labels[@]} -eq 0 ] || attempt_step "$name" "${labels[@]}"
  done
}

# `./dev test all`
run_all() {
  resume=yes run_steps "${step_names[@]}"
  [ -z "$CLOAKROOM_PEERS" ] || return 0
  has_failed=1
  outcomes+=("FAILED to compare with the current Redis and Valkey: install micromamba, or set CLOAKROOM_PEERS")
}

# Prints the steps that the changes since a commit can break, and explains them on stderr:
# select_steps [BASE].
select_steps() {
  [[ $# -le 1 && ${1:-} != -* ]] || fail "usage: ./dev test changed [--list] [BASE]"
  need python3 git
  python3 -B .dev/changed.py "$@"
}

# `./dev test changed [BASE]`
run_changed() {
  local selection selected
  selection=$(select_steps "$@")
  if [ "$selection" = all ]; then
    run_all
  elif [ -n "$selection" ]; then
    mapfile -t selected <<<"$selection"
    resume=yes run_steps "${selected[@]}"
  fi
}
