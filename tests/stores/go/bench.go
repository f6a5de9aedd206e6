package main

// The site of the rows go-page and scs-page. bench/rows/pages/README.md describes its routes.

import (
	"crypto/rand"
	"encoding/gob"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"cloakroom.example/cloakroom.git/client/go/scsstore"
	"github.com/alexedwards/scs/redisstore"
	"github.com/alexedwards/scs/v2"
	"github.com/gomodule/redigo/redis"
)

type cartItem struct {
	ID    int
	Name  string
	Count int
	Price float64
}

func randomText(length int) string { return (rand.Text() + rand.Text())[:length] }

func fill(s session, shape string) {
	if shape == "keys" {
		for number := range 300 {
			s.set(fmt.Sprint("key", number), randomText(30))
		}
		return
	}
	for _, key := range "abcdefghi" {
		s.set(string(key), randomText(30))
	}
	if shape == "cart" {
		var cart []cartItem
		for id := range 600 {
			cart = append(cart, cartItem{id, randomText(20), 2, float64(id) + 0.99})
		}
		s.set("cart", cart)
	}
}

func benchPage(w http.ResponseWriter, r *http.Request, s session) {
	var err error
	switch r.URL.Path {
	case "/write":
		err = s.set("a", time.Now().UnixNano())
	case "/form":
		err = s.set("csrf", rand.Text())
	case "/fill":
		fill(s, r.FormValue("shape"))
	case "/login":
		err = s.login(r.FormValue("user"), 0)
	case "/logout":
		err = s.logout()
	}
	if err != nil {
		fail(w, r, err)
	} else if user := s.user(); user != "" {
		io.WriteString(w, user)
	} else {
		io.WriteString(w, "nobody")
	}
}

// benchSite gives scs no IdleTimeout, with which it would save the session on every page.
func benchSite() http.Handler {
	if isOurs && os.Args[2] == "managed" {
		return cloakroom.New(connect(), cloakroom.Options{Namespace: namespace, Lifetime: lifetime}).Handler(
			http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { benchPage(w, r, managedOf(r)) }))
	}
	gob.Register([]cartItem{})
	manager := scs.New()
	manager.Lifetime = lifetime
	pages := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		benchPage(w, r, benchSCS{scsSession{SessionManager: manager, ctx: r.Context()}})
	})
	if isOurs {
		options := cloakroom.DropInOptions{Namespace: namespace, UserKey: "user"}
		return scsstore.New(manager, connect(), options).LoadAndSave(pages)
	}
	// Of scs's two Redis stores, this one takes less CPU time.
	manager.Store = redisstore.New(&redis.Pool{MaxIdle: 10,
		Dial: func() (redis.Conn, error) { return redis.Dial("tcp", address) }})
	return manager.LoadAndSave(pages)
}

// benchSCS logs in as the manual of scs does.
type benchSCS struct{ scsSession }

func (s benchSCS) login(user string, _ time.Duration) error {
	if err := s.RenewToken(s.ctx); err != nil {
		return err
	}
	return s.set("user", user)
}

func versions() {
	fmt.Println("Go", strings.TrimPrefix(runtime.Version(), "go"))
	build, _ := debug.ReadBuildInfo()
	for _, each := range build.Deps {
		name := path.Base(strings.TrimSuffix(strings.TrimSuffix(each.Path, "/v2"), "/v9"))
		if name == "scs" || name == "go-redis" || name == "redigo" {
			fmt.Println(name, each.Version[1:])
		}
	}
}
