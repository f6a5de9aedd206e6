# Runs one command in a clone on Debian 12, with a compiler cache of its own.
name: Debian

on:
  workflow_call:
    inputs:
      command: {type: string, required: true}
      cache: {type: string, required: true}
      cache-size: {type: string, default: 600M}  # a repository may cache 10 GB
      minutes: {type: number, default: 45}

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: debian:12  # has redis-server 7.0, with which the tests compare replies
      options: --init --privileged  # tests create network and mount namespaces
    env:
      LANG: C.UTF-8
      CCACHE_DIR: /var/cache/ccache
      CCACHE_MAXSIZE: ${{ inputs.cache-size }}
    steps:
      - name: Install git and the basic tools that the image lacks
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git make netbase procps zstd
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0  # the tests take the last release from git
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-python@v6  # reads .python-version
      - uses: mamba-org/setup-micromamba@v3  # for GCC, the current Redis and Valkey, Go and actionlint
        with:
          init-shell: none
          generate-run-shell: false
      - name: Install GCC 16
        run: |
          micromamba create -qy -p /opt/gcc --override-channels -c conda-forge gxx=16
          for tool in cc c++; do  # they are to use Debian's libraries
            printf '#!/bin/sh\nexec /opt/gcc/bin/%s --sysroot=/ "$@"\n' $tool >/usr/local/bin/$tool
            chmod +x /usr/local/bin/$tool
          done
      - uses: actions/cache/restore@v6
        id: restored
        with:
          path: /var/cache/ccache
          key: ccache-${{ inputs.cache }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: ccache-${{ inputs.cache }}-
      - run: ${{ inputs.command }}
      - uses: actions/cache/save@v6
        # Also after a failed test. Pull requests only read, or they would evict the caches of main.
        if: ${{ !cancelled() && github.event_name != 'pull_request' }}
        with:
          path: /var/cache/ccache
          key: ${{ steps.restored.outputs.cache-primary-key }}
