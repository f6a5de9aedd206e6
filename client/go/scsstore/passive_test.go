package scsstore_test

import (
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"cloakroom.example/cloakroom.git/client/go/scsstore"
)

func (s site) checkEnd(token string, want time.Duration) {
	s.t.Helper()
	if left, err := s.store.EndsIn(s.load(token)); left.Round(time.Minute) != want || err != nil {
		s.t.Errorf("the session ends in %v (%v), want %v", left, err, want)
	}
}

// With scs's Redis stores, a polling route extends nothing if it calls Load without Commit.
func TestLoadWithoutCommitExtendsNothing(t *testing.T) {
	s := start(t, scsstore.Options{})
	token := s.save(s.load(""), "cart", 3)
	for _, want := range []time.Duration{20 * time.Minute, 0} {
		s.server.Advance(40 * time.Minute)
		s.checkEnd(token, want)
	}
}

func TestFirstChangeOfAPassiveRequestIsLoggedUnlessItLogsInOrOut(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	s := start(t, scsstore.Options{UserKey: "user", Passive: func(*http.Request) bool { return true }})
	token := s.save(s.load(""), "cart", 3)
	for _, step := range []struct {
		key, value string
		warnings   int
	}{{"user", "ana", 0}, {"user", "bob", 0}, {"user", "", 0}, {"seen", "secret", 1}, {"other", "secret", 1}} {
		r := httptest.NewRequest("GET", "/", nil)
		r.AddCookie(&http.Cookie{Name: "session", Value: token})
		s.store.LoadAndSave(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			s.Put(r.Context(), step.key, step.value)
		})).ServeHTTP(httptest.NewRecorder(), r)
		text := logged.String()
		if strings.Count(text, "passive") != step.warnings || strings.Count(text, "keys=seen\n") != step.warnings {
			t.Errorf("after %v, the log has %q", step, text)
		}
	}
	ctx, _ := s.Load(t.Context(), token)
	if s.Commit(ctx); !strings.Contains(logged.String(), "ignores the option Passive") {
		t.Errorf("after a save without Begin, the log has %q", &logged)
	}
}

// Middleware that puts the same value at each request must not keep a polling tab alive.
func TestPassiveRequestExtendsSessionAndCookieOnlyWithAChange(t *testing.T) {
	s := start(t, scsstore.Options{Passive: func(*http.Request) bool { return true }})
	token := s.save(s.load(""), "cart", 3)
	s.server.Advance(40 * time.Minute)
	for changes, want := range []time.Duration{20 * time.Minute, time.Hour} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
		r.AddCookie(&http.Cookie{Name: "session", Value: token})
		s.store.LoadAndSave(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			http.SetCookie(w, &http.Cookie{Name: "theme", Value: "dark"})
			s.Put(r.Context(), "cart", 3+changes)
		})).ServeHTTP(w, r)
		if cookies := w.Result().Cookies(); len(cookies) != 1+changes {
			t.Errorf("after %d changes, the response has %v", changes, cookies)
		}
		s.checkEnd(token, want)
	}
}
