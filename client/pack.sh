#!/usr/bin/env bash
# pack.sh FOLDER: writes the npm tarball, the wheel, the Composer archive, the gem and the jar into
# FOLDER. `./dev package` calls it. Only Maven needs the network, the first time.
set -euo pipefail
mkdir -p "$1"
folder=$(realpath "$1")
copy=$(mktemp -d)  # the tools leave files beside the sources
trap 'rm -rf "$copy"' EXIT
tar -c -C "$(dirname "$0")" --exclude=node_modules --exclude=__pycache__ --exclude=java/target \
  node python php ruby java | tar -x -C "$copy"
mkdir "$copy/out"
cd "$copy"

{
  (cd node && npm pack --silent --offline --pack-destination ../out)
  /usr/bin/python3 -m pip wheel --quiet --no-deps --no-index --no-build-isolation -w out ./python
  COMPOSER_ALLOW_SUPERUSER=1 COMPOSER_DISABLE_NETWORK=1 COMPOSER_HOME=$copy/composer \
    composer archive --quiet --working-dir=php --format=zip --dir="$copy/out"
  (cd ruby && gem build --silent ./*.gemspec && mv ./*.gem ../out)
  mvn --batch-mode --quiet -f java package
  mv java/target/*.jar out
} >&2

for file in out/*; do
  mv "$file" "$folder"
  echo "$1/${file#out/}"
done
