#!/usr/bin/env bash
# package.sh BUILD FOLDER: writes the programs of BUILD into FOLDER as an archive, a wheel and an npm
# package. `./dev package` calls it.
set -euo pipefail
umask 022
build=$1 folder=$2 here=$(dirname "$0")
summary="The server and the command-line tool of Cloakroom, an in-memory session store"
version=$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' "$build/CMakeCache.txt")
machine=$(uname -m)
case $machine in
  x86_64) cpu=x64 ;;
  aarch64) cpu=arm64 ;;
  *) echo "cannot package for $machine, only for x86_64 and aarch64" >&2 && exit 1 ;;
esac
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
name=cloakroom-$version-linux-$machine
files=$work/$name

# pack DIRECTORY FILE
pack() {
  tar -czf "$folder/$2" -C "$work" --sort=name --owner=0 --group=0 --numeric-owner "$1"
  echo "$folder/$2"
}

mkdir -p "$folder"
install -D --strip -t "$files/bin" "$build"/cloakroom-{server,cli}
glibc=$(/usr/bin/python3 -B "$here/oldest_glibc.py" "$files"/bin/*)
install -m 644 "$here/../../LICENSE" "$files"
"$here/../debian/notices.sh" >"$files/NOTICE"
cat >"$files/README.md" <<END
# Cloakroom $version

$summary.
They need Linux on $machine with glibc $glibc or later, and OpenSSL 3.

    cloakroom-server       # serves on 127.0.0.1:6379, with its data in this directory
    cloakroom-cli PING

Both take \`--help\`. NOTICE has the licences of the libraries that they contain.
END
(cd "$files" && sha256sum bin/* LICENSE NOTICE README.md >SHA256SUMS)
pack "$name" "$name.tar.gz"

wheel=cloakroom_server-$version tag=py3-none-manylinux_${glibc/./_}_$machine
info=$work/wheel/$wheel.dist-info
install -D -t "$work/wheel/$wheel.data/scripts" "$files"/bin/*
install -D -m 644 -t "$info" "$files"/{LICENSE,NOTICE}
printf '%s\n' "Wheel-Version: 1.0" "Generator: cloakroom" "Root-Is-Purelib: false" "Tag: $tag" \
  >"$info/WHEEL"
cat - "$files/README.md" >"$info/METADATA" <<END
Metadata-Version: 2.1
Name: cloakroom-server
Version: $version
Summary: $summary
License: BSD-3-Clause
Description-Content-Type: text/markdown

END
/usr/bin/python3 -m wheel pack --dest-dir "$folder" "$work/wheel" >/dev/null
echo "$folder/$wheel-$tag.whl"

mv "$files" "$work/package"
cat >"$work/package/package.json" <<END
{
  "name": "cloakroom-server",
  "version": "$version",
  "description": "$summary",
  "license": "BSD-3-Clause",
  "bin": {"cloakroom-server": "bin/cloakroom-server", "cloakroom-cli": "bin/cloakroom-cli"},
  "os": ["linux"],
  "cpu": ["$cpu"],
  "libc": ["glibc"],
  "preferUnplugged": true
}
END
pack package "cloakroom-server-$version-linux-$cpu.tgz"
