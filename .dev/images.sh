# Builds and tests the container images, with Docker or Podman. ./dev sources this file.
# shellcheck shell=bash

suite=trixie  # the Debian release on which the images are built

# Sets `engine` to the command of Docker if its daemon answers, and otherwise to that of Podman.
# CLOAKROOM_ENGINE=docker|podman overrides the choice. `limits` gets options for `build` and `run`.
choose_engine() {
  local name=${CLOAKROOM_ENGINE:-podman} files processes
  [ -n "${CLOAKROOM_ENGINE:-}" ] || ! docker info >/dev/null 2>&1 || name=docker
  engine=("$name") limits=()
  [[ $name =~ ^(docker|podman)$ ]] || fail "CLOAKROOM_ENGINE is '$name', must be docker or podman"
  [ "$name" = podman ] || return 0
  command -v podman >/dev/null || need podman runc uidmap slirp4netns
  [ -d /run/systemd/system ] || engine+=(--cgroup-manager cgroupfs)
  # Podman asks for very high limits, which it cannot get inside another container. It also lowers
  # its own limit of processes to pid_max.
  files=$(ulimit -Hn)
  processes=$({ ulimit -Hu && cat /proc/sys/kernel/pid_max; } | grep -v unlimited | sort -n | head -1)
  limits=(--ulimit "nofile=$files:$files" --ulimit "nproc=$processes:$processes")
}

has_image() {
  "${engine[@]}" image inspect "$1" >/dev/null 2>&1
}

# Adds the base image to `options`: Debian's official one or, where no registry can be reached, one
# made of Debian's packages. Then the build also fetches its packages through this machine's network.
choose_base() {
  local official=docker.io/library/debian:$suite-slim own=localhost/cloakroom-base:$suite
  if has_image $official || "${engine[@]}" pull $official >&2; then
    options+=(--build-arg "BASE=$official")
    return
  fi
  say "There is no registry. The base image is $own, from mmdebstrap"
  options+=(--build-arg "BASE=$own" --network host)
  has_image $own && return
  need mmdebstrap debian-archive-keyring
  mkdir -p build
  mmdebstrap --variant=minbase $suite build/base.tar </dev/null
  "${engine[@]}" import build/base.tar $own
  rm build/base.tar
}

# build_images [OPTION ...]
build_images() {
  choose_engine
  local options=("${limits[@]}")
  [ "${engine[0]}" = docker ] || options+=(--format docker)  # OCI's format has no health check
  choose_base
  "${engine[@]}" build --tag cloakroom --file docker/Dockerfile "${options[@]}" \
    --build-arg CLOAKROOM_COMMIT="$(git rev-parse --short=8 HEAD)" "$@" .
  "${engine[@]}" build --tag cloakroom-site --file client/examples/shop/Dockerfile "${options[@]}" "$@" .
}

test_images() {
  choose_engine
  { has_image cloakroom && has_image cloakroom-site; } || fail "there are no images: run ./dev image"
  need python3
  ENGINE=${engine[*]} RUN_OPTIONS=${limits[*]} exec python3 -B docker/image_test.py
}
