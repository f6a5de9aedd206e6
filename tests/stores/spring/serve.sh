#!/usr/bin/env bash
# serve.sh [JAVA OPTION ...]: builds what has changed into build/java, and runs shop/Host.java with
# the jar of client/java. CLOAKROOM_BOOT chooses Spring Boot 3 or 4, which is the default.
# CLOAKROOM_MAIN names another main class.
set -euo pipefail
app=$(realpath "$(dirname "$0")")
root=$(realpath "$app/../../..")
boot=${CLOAKROOM_BOOT:-4}
out=$root/build/java
mkdir -p "$out"

# make_if_changed NAME SOURCE... runs the function make_NAME, unless it has run for these sources.
make_if_changed() {
  local sum
  sum=$(find "${@:2}" -type f -exec sha256sum {} + | sort | sha256sum)
  [ "$sum" != "$(cat "$out/$1.made" 2>/dev/null)" ] || return 0
  "make_${1%%-*}"
  echo "$sum" >"$out/$1.made"
}

maven() {
  MAVEN_OPTS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC' env -u LD_PRELOAD mvn --batch-mode --quiet "$@"
}

make_jar() {
  rm -rf "$out/jar"
  maven -f "$root/client/java" -Doutput="$out/jar" package
}

make_libraries() {
  maven -f "$app" -P "$boot" -Dmdep.outputFile="$out/$boot.classpath" \
    org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath
}

classpath() {
  echo "$out/$boot:$(echo "$out"/jar/*.jar):$(cat "$out/$boot.classpath")"
}

make_app() {
  rm -rf "${out:?}/$boot"
  javac -J-XX:TieredStopAtLevel=1 -parameters -Xlint:all,-classfile,-path -Werror \
    -cp "$(classpath)" -d "$out/$boot" "$app"/shop/*.java
}

{
  flock 9
  make_if_changed jar "$root"/client/java/{pom.xml,src}
  make_if_changed "libraries-$boot" "$app/pom.xml"
  make_if_changed "app-$boot" "$app"/{pom.xml,shop}
} 9>"$out/lock" >&2 </dev/null
exec java "$@" -cp "$(classpath)" "${CLOAKROOM_MAIN:-shop.Host}"
