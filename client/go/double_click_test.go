package cloakroom_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"github.com/redis/go-redis/v9"
)

func markerOf(cookie *http.Cookie) string {
	return fmt.Sprintf("~login:%x{%s}", sha256.Sum256([]byte("shop\x00"+cookie.Value)), cookie.Value)
}

func (s site) hasMarker(cookie *http.Cookie) bool {
	err := s.server.Client.Do(s.t.Context(), "SESSION.PUT", "shop", markerOf(cookie), "", "XX").Err()
	return redis.HasErrorPrefix(err, "NOSESSION")
}

func (s site) logsIn(user string) page {
	return func(ctx context.Context, session *cloakroom.Session, _ http.ResponseWriter) {
		equal(s.t, session.Login(ctx, user), nil)
	}
}

func showForm(_ context.Context, s *cloakroom.Session, _ http.ResponseWriter) { s.Set("csrf", "token") }

func TestLoginFormAfterADoubleClickGetsASession(t *testing.T) {
	site := start(t, cloakroom.Options{})
	old := site.anonymous()
	first := site.request(old, site.logsIn("ana")).Cookies()[0]
	form := site.request(old, showForm).Cookies()[0]
	equal(t, site.sees(form), []string{"", "csrf"})
	equal(t, site.sees(site.request(form, site.logsIn("ana")).Cookies()[0]), []string{"ana", "csrf"})
	equal(t, site.sees(first), []string{"ana", "cart"})
}

func TestOnlyAPageStartsASessionAfterALogin(t *testing.T) {
	site := start(t, cloakroom.Options{Bearer: true})
	for _, each := range []struct {
		header http.Header
		starts bool
	}{
		{http.Header{"Accept": {"*/*"}, "Sec-Fetch-Dest": {"frame"}}, true},
		{http.Header{"Accept": {"application/json", "text/html"}, "Sec-Fetch-Dest": {"empty"}}, true},
		{http.Header{"Accept": {"text/html"}, "X-Requested-With": {"XMLHttpRequest"}}, true},
		{http.Header{"Accept": {"text/html"}, "Purpose": {"prefetch"}}, false},
		{http.Header{"Accept": {"text/html"}, "Sec-Purpose": {"prefetch;prerender"}}, false},
		{http.Header{"Sec-Fetch-Dest": {"empty"}}, false},
		{http.Header{"X-Requested-With": {"XMLHttpRequest"}}, false},
		{http.Header{"Accept": {"text/event-stream"}}, false},
		{http.Header{"Upgrade": {"WebSocket"}}, false},
		{http.Header{":protocol": {"websocket"}}, false},
	} {
		old := site.anonymous()
		site.request(old, site.logsIn("ana"))
		r := httptest.NewRequest("GET", "/", nil)
		r.Header = each.header
		r.AddCookie(old)
		equal(t, []any{each.header, len(site.serve(r, showForm).Cookies()) > 0}, []any{each.header, each.starts})
	}
}

func TestRequestThatHasReadItsSessionBeforeTheLoginStartsNone(t *testing.T) {
	site := start(t, cloakroom.Options{})
	for _, logsOut := range []bool{false, true} {
		old := site.anonymous()
		response := site.request(old, func(ctx context.Context, s *cloakroom.Session, w http.ResponseWriter) {
			site.request(old, site.logsIn("ana"))
			if logsOut {
				equal(t, s.Logout(ctx), nil)
			}
			showForm(ctx, s, w)
		})
		equal(t, len(response.Cookies()), 0)
	}
}

func TestOnlyABrowsersLoginFromAnAnonymousSessionLeavesAMarker(t *testing.T) {
	site := start(t, cloakroom.Options{Bearer: true})
	user, renewed, phone, visitor := site.login(nil), site.anonymous(), site.anonymous(), site.anonymous()
	site.request(user, site.logsIn("ana"))
	site.request(renewed, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		equal(t, s.Renew(ctx), nil)
	})
	r := httptest.NewRequest("POST", "/", nil)
	r.Header.Set("Authorization", "Bearer "+phone.Value)
	site.serve(r, site.logsIn("ana"))
	site.request(visitor, site.logsIn("ana"))
	equal(t, []bool{site.hasMarker(user), site.hasMarker(renewed), site.hasMarker(phone), site.hasMarker(visitor)},
		[]bool{false, false, false, true})

	// Neither a late page nor a cookie with the marker's id changes it.
	site.server.Advance(6 * time.Second)
	site.request(visitor, showForm)
	site.request(&http.Cookie{Name: "session", Value: markerOf(visitor)},
		func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) { equal(t, s.Logout(ctx), nil) })
	equal(t, site.hasMarker(visitor), true)
	site.server.Advance(time.Minute)
	equal(t, site.hasMarker(visitor), false)
}

func TestErrorOfTheMarkerFailsNoRequest(t *testing.T) {
	site := start(t, cloakroom.Options{}).failing("~login:", "NOPERM not for this account")
	old := site.anonymous()
	equal(t, site.sees(site.request(old, site.logsIn("ana")).Cookies()[0]), []string{"ana", "cart"})
	response := site.request(old, showForm)
	equal(t, []int{response.StatusCode, len(response.Cookies())}, []int{200, 0})
}

// cancelAfterRotation cancels a request as soon as the server has stored its login.
type cancelAfterRotation context.CancelFunc

func (cancelAfterRotation) DialHook(next redis.DialHook) redis.DialHook { return next }

func (cancelAfterRotation) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (cancel cancelAfterRotation) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if cmd.Name() == "session.rotate" {
			defer cancel()
		}
		return next(ctx, cmd)
	}
}

func TestLoginThatTheSecondClickCancelsLeavesAMarker(t *testing.T) {
	site := start(t, cloakroom.Options{})
	old := site.anonymous()
	ctx, cancel := context.WithCancel(t.Context())
	site.server.Client.AddHook(cancelAfterRotation(cancel))
	site.request(old, func(_ context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		equal(t, errors.Is(s.Login(ctx, "ana"), context.Canceled), true)
	})
	equal(t, site.hasMarker(old), true)
}

func TestDuplicateLoginJoinsEvenIfItHasStartedASession(t *testing.T) {
	site := start(t, cloakroom.Options{Secret: []byte("secret")})
	countAndLogIn := func(user string) page {
		return func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
			_, err := s.Increment(ctx, "attempts", 1)
			equal(t, errors.Join(err, s.Login(ctx, user)), nil)
		}
	}
	old := site.anonymous()
	first := site.request(old, site.logsIn("ana")).Cookies()[0]
	second := site.request(old, countAndLogIn("ana")).Cookies()[0]
	devices, _ := site.Devices(t.Context(), "ana")
	equal(t, []any{second.Value, len(devices)}, []any{first.Value, 1})
	equal(t, site.sees(second), []string{"ana", "attempts", "cart"})
	equal(t, site.sees(site.request(old, countAndLogIn("bob")).Cookies()[0]), []string{"bob", "attempts"})
}
