// The core module is not listed, because no commit can name itself as a version.
// `go get` adds it to the application's go.mod, and in this repository go.work supplies it.
module cloakroom.example/cloakroom.git/client/go/gorillastore

go 1.27

require (
	github.com/gorilla/securecookie v1.1.2
	github.com/gorilla/sessions v1.4.0
	github.com/redis/go-redis/v9 v9.24.1
)

require (
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	go.uber.org/atomic v1.12.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
)
