#!/usr/bin/env bash
# collect.sh FOLDER PROGRAM...: copies programs into the root of an image, with the libraries that
# they need and their notices. Scanners find those by the descriptions of their packages.
set -euo pipefail
cd "$(dirname "$0")"
root=$1
shift

install -d "$root"/{etc/cloakroom/conf.d,etc/ssl/certs,usr/bin,usr/lib/ssl,usr/share/doc/cloakroom,var/lib/dpkg/status.d}
install -d -m 1777 "$root/dev/shm"

# describe PACKAGE
describe() {
  dpkg-query -s "$1" >"$root/var/lib/dpkg/status.d/$1"
  install -D -m 644 "/usr/share/doc/$1/copyright" "$root/usr/share/doc/$1/copyright"
}

for program in "$@"; do
  program=../$program
  install -s "$program" "$root/usr/bin/"
  # "libssl.so.3 => /lib/.../libssl.so.3 (0x...)", or only the path for the loader
  ldd "$program" | grep -o '/[^ ]*' | while read -r library; do
    case $library in
      /lib*/* | /usr/lib*/*) cp -L --parents "$library" "$root" ;;
      *) cp -L "$library" "$root/usr/lib/" ;;  # The image has no ld.so.cache to find it elsewhere.
    esac
    describe "$(dpkg-query -S "*/${library##*/}" | sed -n '1s/:.*//p')"
  done
done
while read -r package _; do describe "$package"; done <debian/embedded.txt
# iconv loads these when `table import` meets an encoding other than UTF-8.
dpkg-query -L libc6 | grep -E '/gconv/.*(\.so|\.conf|gconv-modules)$' |
  xargs cp -L --parents -t "$root"
# The prompt of cloakroom-cli needs these to edit lines, and to take more than ASCII.
dpkg-query -L ncurses-base libc-bin | grep -E '/(x/xterm(-256color)?|C.utf8/LC_CTYPE)$' |
  xargs cp -L --parents -t "$root"
describe ncurses-base
debian/notices.sh >"$root/usr/share/doc/cloakroom/copyright"
install -m 644 /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs/"
ln -s /etc/ssl/certs/ca-certificates.crt "$root/usr/lib/ssl/cert.pem"  # where OpenSSL looks
describe ca-certificates
install -m 644 cloakroom.conf "$root/etc/cloakroom/"
cp -L /etc/os-release /etc/debian_version "$root/etc/"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
echo 'cloakroom:x:10001:10001:Cloakroom:/data:/sbin/nologin' >"$root/etc/passwd"
echo 'cloakroom:x:10001:' >"$root/etc/group"
