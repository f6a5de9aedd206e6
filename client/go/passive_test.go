package cloakroom_test

import (
	"context"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
)

func startWithPolling(t *testing.T) site {
	isPoll := func(r *http.Request) bool { return r.URL.Path == "/poll" }
	return start(t, cloakroom.Options{Lifetime: time.Hour, Passive: isPoll})
}

func (s site) poll(cookie *http.Cookie, p page) *http.Response {
	r := httptest.NewRequest("GET", "/poll", nil)
	r.AddCookie(cookie)
	return s.serve(r, p)
}

func (s site) minutesLeft(cookie *http.Cookie) (minutes float64) {
	s.poll(cookie, func(ctx context.Context, session *cloakroom.Session, _ http.ResponseWriter) {
		left, err := session.EndsIn(ctx)
		equal(s.t, err, nil)
		minutes = left.Round(time.Minute).Minutes()
	})
	return minutes
}

func TestPassiveRequestExtendsSessionAndCookieOnlyWithAChange(t *testing.T) {
	site := startWithPolling(t)
	cookie := site.login(map[string]any{"cart": 3})
	site.server.Advance(20 * time.Minute)
	setCart := func(cart int) int {
		return len(site.poll(cookie, func(_ context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
			s.Set("cart", cart)
		}).Cookies())
	}
	equal(t, []any{setCart(3), site.minutesLeft(cookie)}, []any{0, 40.0})
	equal(t, []any{setCart(4), site.minutesLeft(cookie)}, []any{1, 60.0})
}

func TestFirstChangeOfAPassiveRequestIsLoggedWithItsKey(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	for warnings, pages := range [][]page{{
		func(_ context.Context, s *cloakroom.Session, _ http.ResponseWriter) { s.Set("cart", 3) },
		func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
			s.Set("cart", 4)
			s.Login(ctx, "bob")
		},
		func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
			s.Logout(ctx)
			s.Set("flash", "Goodbye")
		},
	}, {
		func(_ context.Context, s *cloakroom.Session, _ http.ResponseWriter) { s.Set("cart", "secret") },
		func(_ context.Context, s *cloakroom.Session, _ http.ResponseWriter) { s.Delete("cart") },
		func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) { s.Increment(ctx, "cart", 1) },
	}} {
		for _, p := range pages {
			logged.Reset()
			site := startWithPolling(t)
			for range 2 {
				site.poll(site.login(map[string]any{"cart": 3}), p)
			}
			text := logged.String()
			equal(t, []int{strings.Count(text, "passive"), strings.Count(text, "keys=cart\n"), strings.Count(text, "secret")},
				[]int{warnings, warnings, 0})
		}
	}
}

// A response for shared caches extends the session, but cannot carry its cookie.
func TestEndsInTellsWhenTheCookieEndsFirst(t *testing.T) {
	site := startWithPolling(t)
	cookie := site.login(nil)
	site.server.Advance(20 * time.Minute)
	site.request(cookie, func(_ context.Context, _ *cloakroom.Session, w http.ResponseWriter) {
		w.Header().Set("Cache-Control", "public")
	})
	equal(t, site.minutesLeft(cookie), 40.0)
}
