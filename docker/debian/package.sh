#!/usr/bin/env bash
# package.sh BUILD FOLDER: writes Debian packages of what BUILD has into FOLDER. `./dev package`
# calls it. The revision is the time of the last commit, so a later package is an upgrade.
set -euo pipefail
build=$1 folder=$2

about() { git log -1 --date="format-local:$1" --format="$2" 2>/dev/null; }
export TZ=UTC
revision=$(about %Y%m%d.%H%M%S %cd) || revision=$(date +%Y%m%d.%H%M%S)
version=$(sed -n 's/^set(CPACK_PACKAGE_VERSION "\(.*\)")$/\1/p' "$build/CPackConfig.cmake")
{
  echo "cloakroom ($version-$revision) unstable; urgency=medium"
  echo
  echo "  * Built from commit $(about '' %h || echo unknown)."
  echo
  echo " -- $(sed -n 's/^set(CPACK_DEBIAN_PACKAGE_MAINTAINER "\(.*\)")$/\1/p' \
    "$build/CPackConfig.cmake")  $(date -R)"
} | gzip -9n >"$build/changelog.Debian.gz"

"$(dirname "$0")/notices.sh" >"$build/copyright"

cpack --config "$build/CPackConfig.cmake" -B "$folder" -D "CPACK_DEBIAN_PACKAGE_RELEASE=$revision" >&2
rm -rf "$folder/_CPack_Packages"
ls "$folder"/*.deb
