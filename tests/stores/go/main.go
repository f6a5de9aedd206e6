// The applications of ../PROTOCOL.md in Go. The argument names one: go (the managed store), scs,
// gorilla, gin or echo. `accounts` is the site of the walks, `bench` that of the benchmark, and
// `service` takes the calls of three_languages_test.py.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"github.com/redis/go-redis/v9"
)

const lifetime = 14 * 24 * time.Hour

var (
	namespace     = os.Getenv("STORE_NAMESPACE")
	mode          = os.Getenv("STORE_MODE")
	address       = "127.0.0.1:" + os.Getenv("STORE_PORT")
	isOurs        = mode != "plain" && mode != "usual"
	isRolling     = os.Getenv("STORE_ROLLING") == "1"
	hasLabels     = os.Getenv("STORE_LABEL") == "1"
	knowsNoUsers  = os.Getenv("STORE_NO_USER") == "1"
	secret        = []byte("only for tests, and 32 long.....")
	errNotOffered = errors.New("the library has no such call")
)

// session is what the pages need from a library. Only save must follow a change.
type session interface {
	user() string
	get(key string) any
	set(key string, value any) error
	unset(key string)
	login(user string, remember time.Duration) error
	renew() error
	logout() error
	leave() error
	save() error
}

// opener loads a request's session. Some libraries change the request's context for that.
type opener func() (session, context.Context, error)

func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

// connect keeps go-redis's default of resending commands.
func connect() *redis.Client {
	timeout := time.Duration(number(os.Getenv("STORE_TIMEOUT_MS"))) * time.Millisecond
	protocol := map[string]int{"go-redis": 3, "go-redis+resp2": 2}[os.Getenv("STORE_CLIENT")]
	return redis.NewClient(&redis.Options{Addr: address, ReadTimeout: timeout, Protocol: protocol})
}

func takeOver() *cloakroom.TakeOver {
	if mode != "keep" && mode != "move" {
		return nil
	}
	return &cloakroom.TakeOver{
		Since:  time.UnixMilli(int64(number(os.Getenv("SWITCHED_AT")))),
		Keep:   mode == "keep",
		Decode: cloakroom.FromSCS("user"),
	}
}

func waitAt(port string) {
	if port == "" {
		return
	}
	gate, err := net.Dial("tcp", "127.0.0.1:"+port)
	if err != nil {
		return
	}
	io.Copy(io.Discard, gate)
	gate.Close()
}

func fail(w http.ResponseWriter, r *http.Request, err error) {
	log.Print(err)
	switch {
	case r.URL.Query().Has("uncaught"):
		http.Error(w, err.Error(), http.StatusInternalServerError)
	case errors.Is(err, cloakroom.ErrSessionLimit), errors.Is(err, cloakroom.ErrBlocked),
		errors.Is(err, cloakroom.ErrRevoked):
		w.WriteHeader(http.StatusConflict)
	case errors.Is(err, errNotOffered):
		w.WriteHeader(http.StatusNotImplemented)
	default:
		w.WriteHeader(http.StatusInternalServerError)
	}
}

func respond(w http.ResponseWriter, r *http.Request, body any, err error) {
	if err != nil {
		fail(w, r, err)
		return
	}
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	encoder.Encode(body)
}

func nullable(text string) any {
	if text == "" {
		return nil
	}
	return text
}

func labelOf(user string) string {
	if !hasLabels {
		return ""
	}
	return user + "@Example.org"
}

// setLogin gives a library's session the values of a login.
func setLogin(s session, user string) error {
	s.unset("impersonator")
	if hasLabels {
		s.set("email", labelOf(user))
	}
	return s.set("user", user)
}

// programs are what the argument can name. sites.go adds the others.
var programs = map[string]func(){"accounts": serving(accountsSite)}

func serving(site func() http.Handler) func() {
	return func() { log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), site())) }
}

func main() { programs[os.Args[1]]() }
