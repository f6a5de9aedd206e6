// The Go site of failover_rows.py, with go-redis's defaults. It is built in the module of
// tests/stores/go.
package main

import (
	"encoding/json"
	"log"
	"net/http"
	"os"
	"strings"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"github.com/alexedwards/scs/goredisstore"
	"github.com/alexedwards/scs/v2"
	"github.com/redis/go-redis/v9"
)

func respond(w http.ResponseWriter, user string) {
	json.NewEncoder(w).Encode(map[string]string{"user": user})
}

func managedSite(options *redis.Options) http.Handler {
	sessions := cloakroom.New(redis.NewClient(options), cloakroom.Options{Namespace: "shop"})
	return sessions.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		session := cloakroom.From(r.Context())
		if user := r.FormValue("user"); user != "" {
			if err := session.Login(r.Context(), user); err != nil {
				log.Print(err)
			}
		}
		respond(w, session.User())
	}))
}

func usualSite(options *redis.Options, ports string) http.Handler {
	failover := &redis.FailoverOptions{
		MasterName: "site", SentinelPassword: os.Getenv("SENTINEL_PASSWORD"),
		Username: options.Username, Password: options.Password, TLSConfig: options.TLSConfig,
	}
	for port := range strings.SplitSeq(ports, ",") {
		failover.SentinelAddrs = append(failover.SentinelAddrs, "127.0.0.1:"+port)
	}
	manager := scs.New()
	manager.Store = goredisstore.New(redis.NewFailoverClient(failover))
	return manager.LoadAndSave(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user := r.FormValue("user"); user != "" {
			manager.Put(r.Context(), "user", user)
		}
		respond(w, manager.GetString(r.Context(), "user"))
	}))
}

func main() {
	options, err := redis.ParseURL(os.Getenv("STORE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	address := "127.0.0.1:" + os.Getenv("PORT")
	if ports := os.Getenv("SENTINELS"); ports != "" {
		log.Fatal(http.ListenAndServe(address, usualSite(options, ports)))
	}
	log.Fatal(http.ListenAndServe(address, managedSite(options)))
}
