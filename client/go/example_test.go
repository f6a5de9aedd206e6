package cloakroom_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"github.com/redis/go-redis/v9"
)

func Example() {
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379"})
	sessions := cloakroom.New(client, cloakroom.Options{Namespace: "shop", Lifetime: 14 * 24 * time.Hour})

	http.HandleFunc("POST /cart", func(w http.ResponseWriter, r *http.Request) {
		s := cloakroom.From(r.Context())
		cart, _ := cloakroom.Get[[]string](s, "cart")
		if err := s.Set("cart", append(cart, r.FormValue("item"))); err != nil {
			http.Error(w, "Try again", http.StatusInternalServerError)
		}
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:8000", sessions.Handler(http.DefaultServeMux)))
}

func ExampleSession_Login() {
	http.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
		// Check the password first.
		switch err := cloakroom.From(r.Context()).Login(r.Context(), "ana"); {
		case errors.Is(err, cloakroom.ErrBlocked), errors.Is(err, cloakroom.ErrSessionLimit):
			http.Error(w, "You cannot log in now", http.StatusForbidden)
		case err != nil:
			http.Error(w, "Try again", http.StatusInternalServerError)
		}
	})
}

func ExampleStore_UpdateAllDevices() {
	sessions := cloakroom.New(redis.NewClient(&redis.Options{}), cloakroom.Options{Namespace: "shop"})
	count, err := sessions.UpdateAllDevices(context.Background(), "ana", map[string]any{"role": "guest", "sudo": nil})
	fmt.Println(count, err)
}

// A visitor who leaves no value behind costs no command.
func ExamplePop() {
	sessions := cloakroom.New(redis.NewClient(&redis.Options{}), cloakroom.Options{Namespace: "shop"})
	sessions.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s := cloakroom.From(r.Context())
		s.Set("flash", "Saved")
		fmt.Println(cloakroom.Pop[string](s, "flash"))
		fmt.Println(s.Keys())
	})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
	// Output:
	// Saved true
	// []
}
