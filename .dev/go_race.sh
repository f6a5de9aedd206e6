#!/bin/sh
# go_race.sh COMMAND...: runs Go's tools with the race detector. The tests and the linters share these
# flags, and so one compilation. go-redis is slow to compile, so it is not optimized.
export CGO_ENABLED=1 CC="${CC:-gcc}" GOGC=400 GOFLAGS="-race -buildvcs=false '-gcflags=github.com/redis/...=-N -l'"
exec "$@"
