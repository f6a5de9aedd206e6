// The driver for go-redis, rueidis, valkey-go and scs. ../README.md has the protocol.
package main

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/alexedwards/scs/redisstore"
	"github.com/alexedwards/scs/v2"
	redigo "github.com/gomodule/redigo/redis"
)

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		site := open(words[0], words[1] == "cluster", words[2:])
		listener := must(net.Listen("tcp", "127.0.0.1:0"))
		go func() { log.Fatal(http.Serve(listener, site)) }()
		fmt.Println(listener.Addr().(*net.TCPAddr).Port)
	}
}

func open(library string, isCluster bool, urls []string) http.Handler {
	switch library {
	case "go-redis":
		return storeSite(goRedisStore(isCluster, urls))
	case "rueidis", "rueidis-single":
		return storeSite(rueidisStore(library != "rueidis", urls))
	case "valkey-go", "valkey-go-single":
		return storeSite(valkeyStore(library != "valkey-go", urls))
	case "scs":
		return scsSite(urls[0])
	}
	panic("there is no library " + library)
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func answer(response http.ResponseWriter, user string, err error) {
	if err != nil {
		http.Error(response, err.Error(), http.StatusServiceUnavailable)
		return
	}
	must(response.Write(must(json.Marshal(user))))
}

// storeSite keeps the session's key in a cookie.
func storeSite(sessions store) http.Handler {
	return http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		key := "none"
		if cookie, err := request.Cookie("id"); err == nil {
			key = cookie.Value
		}
		switch request.URL.Path {
		case "/login":
			key = rand.Text()
			http.SetCookie(response, &http.Cookie{Name: "id", Value: key})
			answer(response, "", sessions.put(key, request.FormValue("username")))
		case "/logout":
			answer(response, "", sessions.remove(key))
		default:
			user, err := sessions.get(key)
			answer(response, user, err)
		}
	})
}

// scsSite leaves cookies and keys to scs, whose Redis store uses redigo.
func scsSite(url string) http.Handler {
	sessions := scs.New()
	sessions.Store = redisstore.New(&redigo.Pool{
		MaxIdle: 10,
		Dial:    func() (redigo.Conn, error) { return redigo.DialURL(url) },
	})
	return sessions.LoadAndSave(http.HandlerFunc(
		func(response http.ResponseWriter, request *http.Request) {
			session := request.Context()
			switch request.URL.Path {
			case "/login":
				err := sessions.RenewToken(session)
				sessions.Put(session, "user", request.FormValue("username"))
				answer(response, "", err)
			case "/logout":
				answer(response, "", sessions.Destroy(session))
			default:
				sessions.Put(session, "seen", time.Now().Unix())
				answer(response, sessions.GetString(session, "user"), nil)
			}
		}))
}
