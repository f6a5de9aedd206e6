name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12  # has redis-server 7.0, with which the tests compare replies
      options: --init --privileged  # tests create network and mount namespaces
    env:
      LANG: C.UTF-8
    steps:
      - name: Install git and the basic tools that the image lacks
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git make netbase procps
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # the upgrade tests build the last release
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - run: .ci/run
