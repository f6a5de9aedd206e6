#!/usr/bin/env bash
# Prints Cloakroom's licence, and the notices of the libraries that are compiled into its programs.
set -euo pipefail
cd "$(dirname "$0")"
cat ../../LICENSE - <<'END'

cloakroom-cli contains libcsv, which is under the GNU Lesser General Public License 2.1 or later.
To use a modified libcsv, install it and build the tool from Cloakroom's source. `--version` names
the commit. Each library's source is the Debian source package named below.
END
while read -r package name; do
  printf '\n\nThe programs contain %s. Its notice, from the source package %s:\n\n' "$name" \
    "$(dpkg-query -W -f='${source:Package} ${source:Version}' "$package")"
  cat "/usr/share/doc/$package/copyright"
done <embedded.txt
# Boost's notice lists thousands of files that the programs do not use.
printf '\n\nThe programs contain Boost.\n\n'
boost=$(dpkg-query -S /usr/include/boost/version.hpp)
awk -v RS= '/^License: BSL-1.0\n/' "/usr/share/doc/${boost%%:*}/copyright"
# The notices of Abseil and libcsv only refer to these.
for licence in /usr/share/common-licenses/{Apache-2.0,LGPL-2.1}; do
  printf '\n\nThe text of %s:\n\n' "$licence"
  cat "$licence"
done
