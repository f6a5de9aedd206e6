package main

// The application of the rows go-page and scs-page in bench/rows/web_rows.py.

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"github.com/alexedwards/scs/redisstore"
	"github.com/gomodule/redigo/redis"
)

func benchPage(w http.ResponseWriter, r *http.Request, s session) {
	switch r.URL.Path {
	case "/login":
		s.login("ana", 0)
		for _, key := range "abcdefghi" {
			s.set(string(key), strings.Repeat("text ", 6))
		}
	case "/write":
		s.set("a", int(time.Now().UnixNano()))
	}
	s.get("b")
	io.WriteString(w, s.user())
}

func benchSite() http.Handler {
	if isOurs && os.Args[2] == "managed" {
		return cloakroom.New(connect(), cloakroom.Options{Namespace: namespace}).Handler(
			http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { benchPage(w, r, managedOf(r)) }))
	}
	manager, middleware, _ := newSCS()
	if !isOurs { // Of scs's two Redis stores, this one takes less CPU time.
		manager.Store = redisstore.New(&redis.Pool{MaxIdle: 10,
			Dial: func() (redis.Conn, error) { return redis.Dial("tcp", address) }})
	}
	return middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		benchPage(w, r, scsSession{SessionManager: manager, ctx: r.Context()})
	}))
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// bench prints the CPU microseconds of one request for each line "PAGE COUNT" of its input.
func bench() {
	site := benchSite()
	header := http.Header{}
	get := func(page string) http.Header {
		request, _ := http.NewRequest("GET", "/"+page, nil)
		response := httptest.NewRecorder()
		request.Header = header
		site.ServeHTTP(response, request)
		if response.Body.String() != "ana" {
			log.Fatalf("the page %s is %q", page, response.Body)
		}
		return response.Header()
	}
	cookie, _, _ := strings.Cut(get("login").Get("Set-Cookie"), ";")
	header.Set("Cookie", cookie)
	for {
		var page string
		var count int
		if _, err := fmt.Scanln(&page, &count); err != nil {
			return
		}
		before := cpuTime()
		for range count {
			get(page)
		}
		fmt.Println(float64(cpuTime()-before) / 1000 / float64(count))
	}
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
