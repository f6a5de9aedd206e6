package cloakroom_test

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"testing"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
)

// getsSecureCookie logs in with the request, and reports whether the new cookie is Secure.
func (s site) getsSecureCookie(r *http.Request) bool {
	return s.serve(r, func(ctx context.Context, session *cloakroom.Session, _ http.ResponseWriter) {
		equal(s.t, session.Login(ctx, "ana"), nil)
	}).Cookies()[0].Secure
}

func requestWith(header, value string) *http.Request {
	r := httptest.NewRequest("POST", "/", nil)
	r.Header.Set(header, value)
	return r
}

func TestCookieIsSecureIfTheBrowserHasUsedHTTPS(t *testing.T) {
	site := start(t, cloakroom.Options{Cookie: http.Cookie{Name: "sid"}})
	direct := httptest.NewRequest("POST", "/", nil)
	direct.TLS = &tls.ConnectionState{}
	equal(t, site.getsSecureCookie(direct), true)
	adapted := httptest.NewRequest("POST", "https://shop.example/", nil)
	adapted.TLS = nil
	equal(t, site.getsSecureCookie(adapted), true)
	equal(t, site.getsSecureCookie(httptest.NewRequest("POST", "/", nil)), false)

	for _, c := range []struct {
		header, value string
		isSecure      bool
	}{
		{"X-Forwarded-Proto", "https", true},
		{"X-Forwarded-Proto", "HTTPS, http", true},
		{"X-Forwarded-Proto", "http, https", false},
		{"Forwarded", `for=192.0.2.1;Proto="https", for=192.0.2.2;proto=http`, true},
		{"Forwarded", "for=192.0.2.1;proto=http, for=192.0.2.2;proto=https", false},
	} {
		t.Run(c.value, func(t *testing.T) {
			equal(t, site.getsSecureCookie(requestWith(c.header, c.value)), c.isSecure)
		})
	}
}

func TestOptionsDecideWhetherTheCookieIsSecure(t *testing.T) {
	always := start(t, cloakroom.Options{Cookie: http.Cookie{Secure: true}})
	equal(t, always.getsSecureCookie(requestWith("X-Forwarded-Proto", "http")), true)
	never := start(t, cloakroom.Options{InsecureCookie: true})
	equal(t, never.getsSecureCookie(requestWith("X-Forwarded-Proto", "https")), false)
}
