name: Release

on:
  push:
    tags: ['*']

permissions:
  contents: read

jobs:
  packages:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    container:
      image: debian:12  # what is built here runs on Ubuntu 22.04 and RHEL 9
      options: --init --privileged  # tests create network and mount namespaces
    env:
      LANG: C.UTF-8
    steps:
      - name: Install git and the basic tools that the image lacks
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git make netbase procps
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: mamba-org/setup-micromamba@v3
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
      - run: ./dev package
      - run: ./dev package-test
      - uses: actions/upload-artifact@v7
        with:
          name: packages-${{ runner.arch }}
          path: build/package/cloakroom*
          if-no-files-found: error

  image:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: ./dev image
      - run: ./dev image-test
      - run: docker save cloakroom | gzip >"cloakroom-image-$(uname -m).tar.gz"
        shell: bash  # sets pipefail
      - uses: actions/upload-artifact@v7
        with:
          name: image-${{ runner.arch }}
          path: cloakroom-image-*.tar.gz
          if-no-files-found: error

  draft:
    needs: [packages, image]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          path: artifacts
      - name: Draft a release with the files
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          # Both processors have built the session stores. One copy is kept.
          for file in artifacts/*/*; do cp "$file" .; done
          sha256sum cloakroom* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes cloakroom* SHA256SUMS
