package cloakroom_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
)

// after serves a page that makes one call, and returns the new cookie.
func (s site) after(cookie *http.Cookie, call func(*cloakroom.Session, context.Context) error) *http.Cookie {
	s.t.Helper()
	return s.request(cookie, func(ctx context.Context, session *cloakroom.Session, _ http.ResponseWriter) {
		equal(s.t, call(session, ctx), nil)
	}).Cookies()[0]
}

func impersonate(user string) func(*cloakroom.Session, context.Context) error {
	return func(s *cloakroom.Session, ctx context.Context) error { return s.Impersonate(ctx, user) }
}

func (s site) devices() []cloakroom.Device {
	s.t.Helper()
	devices, err := s.Devices(s.t.Context(), "ana")
	equal(s.t, err, nil)
	return devices
}

func TestNestedImpersonationKeepsTheFirstImpersonator(t *testing.T) {
	site := start(t, cloakroom.Options{})
	cookie := site.after(site.after(site.login(nil), impersonate("bob")), impersonate("eva"))
	site.request(cookie, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		equal(t, []string{s.User(), s.Impersonator()}, []string{"eva", "ana"})
		equal(t, s.Impersonate(ctx, "ana"), nil)
		equal(t, []string{s.User(), s.Impersonator(), site.devices()[0].ActingAs}, []string{"ana", "", ""})
	})
}

func TestImpersonationNeedsALoginAndAUser(t *testing.T) {
	site := start(t, cloakroom.Options{})
	site.request(nil, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		equal(t, errors.Is(s.Impersonate(ctx, "bob"), cloakroom.ErrNoSession), true)
		equal(t, s.StopImpersonating(ctx), nil)
	})
	site.request(site.login(nil), func(ctx context.Context, s *cloakroom.Session, w http.ResponseWriter) {
		equal(t, s.Impersonate(ctx, "") != nil, true)
		w.WriteHeader(http.StatusOK)
		equal(t, []any{s.Impersonate(ctx, "bob"), s.User()}, []any{cloakroom.ErrNoCookie, "ana"})
	})
}

// The customer's second factor must not restart the employee's absolute timeout.
func TestReauthDuringAnImpersonationOnlyReplacesTheID(t *testing.T) {
	site := start(t, cloakroom.Options{Lifetime: time.Hour})
	site.do("SESSION.POLICY", "shop", "SET", "abs", 4000)
	old := site.after(site.login(nil), impersonate("bob"))
	site.server.Advance(3000 * time.Second)
	cookie := site.after(old, (*cloakroom.Session).Reauth)
	equal(t, [][]string{site.sees(old), site.sees(cookie)}, [][]string{{""}, {"bob"}})
	site.server.Advance(1001 * time.Second)
	equal(t, site.sees(cookie), []string{""})
}

func TestDoubleClickEntersAndLeavesWithOneID(t *testing.T) {
	site := start(t, cloakroom.Options{Secret: []byte("secret")})
	cookie := site.login(nil)
	for _, user := range []string{"bob", "ana"} {
		var first *http.Cookie
		old := cookie
		cookie = site.after(old, func(s *cloakroom.Session, ctx context.Context) error {
			first = site.after(old, impersonate(user))
			return s.Impersonate(ctx, user)
		})
		equal(t, []any{first.Value, site.sees(cookie)}, []any{cookie.Value, []string{user}})
	}
}

func TestImpersonationEndsTheGracePeriodOfAnEarlierID(t *testing.T) {
	site := start(t, cloakroom.Options{})
	old := site.login(nil)
	site.request(old, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		site.after(site.after(old, (*cloakroom.Session).Renew), impersonate("bob"))
		s.Set("role", "admin")
		equal(t, errors.Is(s.Save(ctx), cloakroom.ErrNoSession), true)
	})
}

// A stored anonymous session may still have the meta of its last login.
func TestMetaOfAnEarlierLoginDoesNotReachTheNext(t *testing.T) {
	site := start(t, cloakroom.Options{})
	cookie := &http.Cookie{Name: "session", Value: "an-id-of-at-least-22-letters"}
	site.do("SESSION.PUT", "shop", cookie.Value, "", "META", 2, "acting_as", "bob", "user_label", "eva@example.org")
	equal(t, site.sees(cookie), []string{""})
	cookie = site.after(cookie, func(s *cloakroom.Session, ctx context.Context) error { return s.Login(ctx, "ana") })
	equal(t, []any{site.sees(cookie), site.devices()[0].Meta["user_label"]}, []any{[]string{"ana"}, ""})
}
