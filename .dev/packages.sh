# What each job needs, and how it is installed. ./dev sources this file.
# shellcheck shell=bash disable=SC2034

libraries=(libuv1-dev libhiredis-dev libjemalloc-dev libfmt-dev libcli11-dev
  libboost-dev libboost-context-dev libexpected-dev libabsl-dev libxxhash-dev libssl-dev libzstd-dev
  liblua5.1-0-dev lua-cjson-dev lua-bitop-dev nlohmann-json3-dev liblzf-dev libutf8proc-dev
  libcsv-dev libedit-dev)
server_packages=(g++ ninja-build pkg-config mold ccache "${libraries[@]}")
# What compiling the tests and the benchmarks needs besides.
check_packages=(libgtest-dev libgmock-dev libbenchmark-dev)
test_packages=(redis-server redis-tools python3 curl git iproute2 openssl sqlite3 restic haproxy
  faketime python3-redis python3-jwt python3-wsproto)
user_packages=(php-cli php-redis python3-redis python3-django-redis prometheus
  prometheus-redis-exporter ruby-sidekiq python3-kombu python3-channels-redis mediawiki
  apache2 php-sqlite3 php-symfony-redis-messenger)
# The applications of tests/stores in Python.
store_packages=(python3-redis python3-django python3-django-redis python3-flask
  python3-flask-login python3-flask-session python3-blinker python3-hiredis python3-django-channels
  python3-flask-socketio python3-fastapi python3-uvicorn python3-gunicorn python3-wsproto jq)
site_packages=(python3-redis python3-flask python3-flaskext.wtf python3-argon2 python3-waitress
  openssl)
soak_packages=(prometheus python3-matplotlib python3-yaml python3-hiredis "${site_packages[@]}"
  "${test_packages[@]}")
browser_packages=(chromium chromium-driver python3-selenium nginx-light "${site_packages[@]}")
framework_packages=(php-cli php-redis php-predis php-laravel-framework php-igbinary php-msgpack
  ruby ruby-redis ruby-rack ruby-warden ruby-webrick ruby-connection-pool ruby-redis-rack
  ruby-railties ruby-actionpack ruby-redis-actionpack ruby-bundler ruby-devise ruby-activerecord
  ruby-sqlite3 ruby-actioncable puma php-symfony-framework-bundle php-symfony-security-bundle
  php-symfony-yaml apache2 dokuwiki simplesamlphp phpunit ruby-rack-test php-fpm php-sqlite3)
pack_packages=(python3-pip python3-setuptools python3-wheel composer php-zip ruby)
lint_packages=(clang-format flake8 mypy git python3 python3-flask python3-asgiref php-codesniffer
  php-xml rubocop shellcheck)

# Prints a field of /etc/os-release, or nothing.
os_release() (
  # shellcheck disable=SC1090
  source "${CLOAKROOM_OS_RELEASE:-/etc/os-release}" 2>/dev/null || true
  echo "${!1:-}"
)

has_apt() {
  command -v dpkg-query && apt-get --version
} >/dev/null 2>&1

# Installs those of the named packages that are missing. Without apt it only names them.
need() {
  local missing=() sudo=() installed package
  if ! has_apt; then
    echo "no apt here; assuming the equivalents of these Debian packages: $*" >&2
    return
  fi
  installed=$(dpkg-query -W -f=' ${Package}=${db:Status-Status} ' "$@" 2>/dev/null) || true
  for package in "$@"; do
    [[ $installed == *" $package=installed "* ]] || missing+=("$package")
  done
  [ ${#missing[@]} -eq 0 ] && return
  [ "$(id -u)" -eq 0 ] || sudo=(sudo)
  say "Installing ${missing[*]}"
  # Ubuntu's unattended upgrades may hold apt's locks. Then the lists are being updated anyway.
  locked apt "${sudo[@]}" apt-get update -qq >&2 || true
  if ! locked apt "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq \
    -o DPkg::Lock::Timeout=600 --no-install-recommends "${missing[@]}" >&2; then
    [ "$(os_release ID)" != ubuntu ] ||
      echo "If apt cannot find a package, enable universe: sudo add-apt-repository universe" >&2
    return 1
  fi
  # The tests start servers of their own; the packaged services would only hold their ports.
  for package in redis-server prometheus prometheus-redis-exporter apache2 haproxy nginx-light; do
    [[ " ${missing[*]} " == *" $package "* ]] || continue
    "${sudo[@]}" systemctl disable --now "${package%-light}" >/dev/null 2>&1 ||
      "${sudo[@]}" service "${package%-light}" stop >/dev/null 2>&1 || true
  done
}

# CMake 4.4, from wherever it has come. Debian's is too old, and its makers publish it for pip.
need_cmake() {
  PATH=$PWD/build/cmake/bin:$PATH
  cmake -P /dev/stdin <<<'cmake_minimum_required(VERSION 4.4)' >/dev/null 2>&1 && return
  say "Installing CMake 4.4 in build/cmake"
  need python3-venv && command -v python3 >/dev/null && python3 -m venv --clear build/cmake &&
    build/cmake/bin/pip install --quiet --disable-pip-version-check 'cmake==4.4.*' >&2 && hash -r
}

# What sanitizers and fuzz targets are built with.
need_clang() {
  need clang-22 libclang-rt-22-dev
}

# What the session stores in Python need.
need_python_stores() {
  need "${test_packages[@]}" "${store_packages[@]}" python3-django-allauth debian-archive-keyring
  # Debian 13's Flask-Session imports msgspec without depending on it. Debian 12 has no such package.
  [ -z "$(apt-cache show python3-msgspec 2>/dev/null)" ] || need python3-msgspec
}

# Debian 13 lacks some of the gems. There, the platform `trixie` of tests/stores supplies them.
has_frameworks() {
  apt-cache show ruby-warden >/dev/null 2>&1
}

need_frameworks() {
  has_frameworks || fail "this system lacks packages for PHP and Ruby; use ./dev stores-test trixie"
  need "${framework_packages[@]}" "${pack_packages[@]}"
}

# Node.js 26 or later with npm, from wherever it has come. Debian's is too old.
need_node() {
  PATH=$PWD/build/nodejs/bin:$PATH
  node -e 'process.exit(+(parseInt(process.versions.node) < 26))' 2>/dev/null ||
    from_conda "$PWD/build/nodejs" 'nodejs>=26' ||
    fail "this needs Node.js 26: install it, or micromamba"
}

# A JDK of version 25 or later and Maven, from wherever they have come. Debian's JDK is too old.
need_java() {
  local jdk=$PWD/build/jdk
  if ! javac --release 25 --version >/dev/null 2>&1; then
    if [ ! -x "$jdk/bin/javac" ] && ! from_conda "$jdk" 'openjdk>=25'; then
      echo "this needs JDK 25: install it, or micromamba" >&2
      return 1
    fi
    export JAVA_HOME=$jdk/lib/jvm PATH=$jdk/lib/jvm/bin:$PATH
  fi
  command -v mvn >/dev/null || need maven
}

# A Go that is new enough for client/go, from wherever it has come. Debian's is too old.
need_go() {
  PATH=$PWD/build/go/bin:$PATH
  go -C client/go list -m >/dev/null 2>&1 || from_conda "$PWD/build/go" 'go-nocgo>=1.27' ||
    fail "this needs Go 1.27: install it, or micromamba"
}

# conda-forge's staticcheck is older than Go 1.27, so it is compiled, which takes a minute.
need_staticcheck() {
  local version=v0.8.2  # also called 2026.2.2
  local home=$PWD/build/staticcheck-$version
  need_go
  PATH=$home:$PATH
  [ -x "$home/staticcheck" ] || GOBIN=$home go install honnef.co/go/tools/cmd/staticcheck@$version
}

# Helm and Kubernetes from conda-forge, and a container runtime from Debian, for tests/chart.
# The runtime is only unpacked, because its package would start a service.
need_kubernetes() {
  local home=build/kubernetes
  [ -x $home/conda/bin/kubelet ] || from_conda "$PWD/$home/conda" kubernetes-helm etcd coredns rclone \
    kubernetes-{client,node,server}=1.34 || return 0  # the tests say what they lack
  if [ -d $home/debian ] || ! has_apt; then return; fi
  rm -rf $home/packages
  mkdir -p $home/packages/root
  (cd $home/packages && apt-get download -qq containerd runc containernetworking-plugins iptables \
    libip{4,6}tc2 libxtables12 libnftnl11 libnetfilter-conntrack3 libnfnetlink0 busybox-static tini) >&2
  find $home/packages -maxdepth 1 -name '*.deb' -print0 | xargs -0I{} dpkg-deb -x {} $home/packages/root
  mv $home/packages/root $home/debian
  rm -r $home/packages
}

# Installs in a folder what its package-lock.json lists, unless that has been done.
need_modules() {
  need_node
  cmp -s "$1"/{package-lock.json,node_modules/.installed} && return
  (cd "$1" && npm ci --ignore-scripts --no-audit --no-fund) >&2
  cp "$1"/{package-lock.json,node_modules/.installed}
}

# Makes a virtual environment with Python 3.15 or later, unless that has been done:
# need_requirements FOLDER FILE. Debian's Python is too old.
need_requirements() {
  local python=python3
  cmp -s "$2" "$1/.installed" && return
  if ! python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 15))' 2>/dev/null; then
    python=$PWD/build/cpython/bin/python3
    [ -x "$python" ] || from_conda "$PWD/build/cpython" 'python>=3.15' ||
      fail "this needs Python 3.15 with venv: install it, or micromamba"
  fi
  "$python" -m venv --clear "$1"
  "$1/bin/pip" install --quiet --disable-pip-version-check --no-compile -r "$2" >&2
  cp "$2" "$1/.installed"
}

# Installs packages of conda-forge, or fails: from_conda FOLDER PACKAGE...
from_conda() {
  command -v micromamba >/dev/null &&
    micromamba create -qy -p "$1" --override-channels -c conda-forge "${@:2}" >&2
}

# Installs the current Redis or Valkey from conda-forge and prints the folder of its programs, or
# fails: need_peer redis|valkey.
need_peer() {
  local version=8 home
  [ "$1" = redis ] || version=9.1
  home=$PWD/build/peers/$1-$version
  [ -x "$home/bin/$1-server" ] || from_conda "$home" "$1-server=$version" || return
  echo "$home/bin"
}

# Prints a value for CLOAKROOM_PEERS, with which the tests find the current Redis and Valkey, or fails.
peer_folders() {
  local redis valkey
  if [ -n "${CLOAKROOM_PEERS:-}" ]; then
    echo "$CLOAKROOM_PEERS"
  elif redis=$(need_peer redis) && valkey=$(need_peer valkey); then
    echo "$redis:$valkey"
  else
    echo "cannot install the current Redis and Valkey, which needs micromamba and conda-forge" >&2
    return 1
  fi
}

need_linters() {
  need "${lint_packages[@]}"
  need clang-tidy-22
  need_modules client/node
  need_java
  need_staticcheck
}

# Installs a cross compiler, and unpacks this Debian's arm64 libraries into build/arm64-root. Some of
# them cannot be installed beside the machine's own.
need_arm64() {
  local root=build/arm64-root packages="${libraries[*]} ${check_packages[*]} libc-bin tzdata" link
  command -v aarch64-linux-gnu-g++ >/dev/null || need g++-aarch64-linux-gnu
  need qemu-user mmdebstrap debian-archive-keyring
  [ "$packages" != "$(cat $root/packages 2>/dev/null)" ] || return 0
  rm -rf $root
  mkdir -p $root
  mmdebstrap --mode=chrootless --variant=extract --architectures=arm64 --include="$packages" \
    "$(os_release VERSION_CODENAME)" $root </dev/null
  [ -e $root/lib ] || ln -s usr/lib $root/lib
  find $root/usr/lib -lname '/*' | while read -r link; do
    ln -sfnr "$root$(readlink "$link")" "$link"
  done
  rm -rf "${root:?}"/{dev,etc,tmp,var}  # qemu would prefer them to those of this machine
  echo "$packages" >$root/packages
}
