// The applications of ../CONTRACT.md in Go. The argument names one: go (the managed store), scs,
// gorilla, gin or echo. `accounts` is the site of the walks, `bench` that of the benchmark, and
// `service` takes the calls of three_languages_test.py.
package main

import (
	"cmp"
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
	namespace, mode = os.Getenv("STORE_NAMESPACE"), os.Getenv("STORE_MODE")
	address         = "127.0.0.1:" + os.Getenv("STORE_PORT")
	isOurs          = mode != "plain" && mode != "usual"
	secret          = []byte("only for tests, and 32 long.....")
	errNotOffered   = errors.New("the library has no such call")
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

func number(text string) int { n, _ := strconv.Atoi(text); return n }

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
	return &cloakroom.TakeOver{Since: time.UnixMilli(int64(number(os.Getenv("SWITCHED_AT")))),
		Keep: mode == "keep", Decode: cloakroom.FromSCS("user")}
}

func waitAt(port string) {
	if port == "" {
		return
	}
	if gate, err := net.Dial("tcp", "127.0.0.1:"+port); err == nil {
		io.Copy(io.Discard, gate)
		gate.Close()
	}
}

func fail(w http.ResponseWriter, _ *http.Request, err error) {
	log.Print(err)
	status := http.StatusInternalServerError
	if errors.Is(err, cloakroom.ErrSessionLimit) || errors.Is(err, cloakroom.ErrBlocked) ||
		errors.Is(err, cloakroom.ErrRevoked) {
		status = http.StatusConflict
	} else if errors.Is(err, errNotOffered) {
		status = http.StatusNotImplemented
	}
	w.WriteHeader(status)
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

// serve answers a request. Without a Cloakroom store, devices is nil.
func serve(w http.ResponseWriter, r *http.Request, devices *cloakroom.Store, open opener) {
	waitAt(r.FormValue("early"))
	s, ctx, err := open()
	var body any
	if err == nil {
		waitAt(r.FormValue("gate"))
		body, err = page(ctx, r, s, devices)
	}
	if err == nil {
		err = s.save()
	}
	respond(w, r, cmp.Or[any](body, struct{}{}), err)
}

func page(ctx context.Context, r *http.Request, s session, devices *cloakroom.Store) (any, error) {
	key, value, user := r.FormValue("key"), r.FormValue("value"), r.FormValue("user")
	thenSet := func(err error) error {
		if err != nil || key == "" {
			return err
		}
		return s.set(key, value)
	}
	switch r.URL.Path {
	case "/me":
		me := map[string]any{"user": nullable(s.user())}
		for _, key := range []string{"cart", "lang", "flash", "count", "role", "factor", "sudo"} {
			me[key] = s.get(key)
		}
		return &me, nil
	case "/set":
		return nil, s.set(key, value)
	case "/unset":
		s.unset(key)
		return nil, nil
	case "/login":
		if r.FormValue("begin") != "" {
			devices.BeginLogin(ctx)
		}
		return nil, s.login(user, time.Duration(number(r.FormValue("remember")))*time.Second)
	case "/renew":
		return nil, thenSet(s.renew())
	case "/logout":
		return nil, s.logout()
	case "/leave":
		if err := s.leave(); err != nil {
			return nil, err
		}
		return nil, s.set("flash", "bye")
	case "/calls":
		return calls(r.FormValue("calls"), s.(caller))
	}
	if _, isManaged := s.(managed); devices == nil || !isManaged && (r.URL.Path == "/incr" || r.URL.Path == "/reauth") {
		return nil, errNotOffered
	}
	var err error
	switch r.URL.Path {
	case "/incr":
		_, err = cloakroom.From(ctx).Increment(ctx, "count", 1)
	case "/reauth":
		err = thenSet(cloakroom.From(ctx).Reauth(ctx))
	case "/reset":
		if _, err = devices.EndAllDevices(ctx, user); err == nil {
			err = s.login(user, 0)
		}
	case "/devices":
		all, err := devices.Devices(ctx, s.user())
		shown := []any{}
		for _, each := range all {
			shown = append(shown, map[string]any{"handle": each.Handle, "current": each.Current,
				"agent": each.Meta["agent"], "ip": each.Meta["ip"]})
		}
		return &shown, err
	case "/end":
		_, err = devices.EndDevice(ctx, s.user(), r.FormValue("handle"))
	case "/end-others":
		_, err = devices.EndOtherDevices(ctx, s.user())
	case "/end-all":
		_, err = devices.EndAllDevices(ctx, s.user())
	case "/update-all":
		_, err = devices.UpdateAllDevices(ctx, user, map[string]any{key: nullable(value)})
	case "/why":
		ended, err := devices.WhyEnded(ctx)
		return &map[string]any{"reason": nullable(cmp.Or(ended, &cloakroom.Device{}).Reason)}, err
	default:
		err = errNotOffered
	}
	return nil, err
}

func nullable(text string) any {
	if text == "" {
		return nil
	}
	return text
}

func main() {
	if run := map[string]func(){"bench": bench, "versions": versions, "service": service}[os.Args[1]]; run != nil {
		run()
		return
	}
	applications := map[string]func() http.Handler{"go": managedSite, "accounts": accountsSite,
		"scs": scsSite, "gorilla": gorillaSite, "gin": ginSite, "echo": echoSite}
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), applications[os.Args[1]]()))
}
