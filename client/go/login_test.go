package cloakroom_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"regexp"
	"testing"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"github.com/redis/go-redis/v9"
)

// anonymous returns the cookie of an anonymous session that has a cart.
func (s site) anonymous() *http.Cookie {
	return s.request(nil, func(_ context.Context, session *cloakroom.Session, _ http.ResponseWriter) {
		session.Set("cart", 1)
	}).Cookies()[0]
}

// failing returns the site with a client that gets an error reply to each command containing text.
func (s site) failing(text, reply string) site {
	return s.answering(func(command []byte) string {
		if !bytes.Contains(command, []byte(text)) {
			return ""
		}
		count := 1 + bytes.Count(command, []byte("\r\n*")) // One write may hold several commands.
		return string(bytes.Repeat([]byte("-"+reply+"\r\n"), count))
	})
}

// answering returns the site with a client whose connections are interceptors.
func (s site) answering(answer func(command []byte) string) site {
	dial := func(_ context.Context, network, _ string) (net.Conn, error) {
		conn, err := net.Dial(network, s.server.Client.Options().Addr)
		return &interceptor{Conn: conn, answer: answer}, err
	}
	client := redis.NewClient(&redis.Options{Dialer: dial})
	s.t.Cleanup(func() { client.Close() })
	s.Manager = cloakroom.New(client, cloakroom.Options{Namespace: "shop"})
	return s
}

func TestVisitorsLoginTakesFourRoundTrips(t *testing.T) {
	var writes []string
	site := start(t, cloakroom.Options{}).answering(func(write []byte) string {
		if names := regexp.MustCompile(`SESSION\.\w+`).FindAll(write, -1); names != nil {
			writes = append(writes, string(bytes.Join(names, []byte(" "))))
		}
		return ""
	})
	visitor := site.anonymous()
	writes = nil
	site.request(visitor, site.logsIn("ana"))
	equal(t, writes, []string{"SESSION.GET", "SESSION.SECRET", "SESSION.ROTATE", "SESSION.PUT SESSION.DESTROY"})
}

// The old cookie may be planted or another user's, and must not gain what was meant for the login.
func TestRefusedLoginSavesOnlyLaterChangesUnderTheOldID(t *testing.T) {
	site := start(t, cloakroom.Options{})
	site.do("SESSION.BLOCK", "shop", "bob")
	for user, cookie := range map[string]*http.Cookie{"": site.anonymous(), "ana": site.login(map[string]any{"cart": 1})} {
		site.request(cookie, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
			s.Set("role", "admin")
			s.Delete("cart")
			equal(t, errors.Is(s.Login(ctx, "bob"), cloakroom.ErrBlocked), true)
			s.Set("flash", "You are blocked")
		})
		equal(t, site.sees(cookie), []string{user, "cart", "flash"})
	}
}

func TestFailedChangeOfIDSavesNothingUnderTheOldID(t *testing.T) {
	direct := start(t, cloakroom.Options{})
	for name, replaceID := range map[string]func(*cloakroom.Session, context.Context) error{
		"Login":  func(s *cloakroom.Session, ctx context.Context) error { return s.Login(ctx, "ana") },
		"Reauth": (*cloakroom.Session).Reauth,
		"Renew":  (*cloakroom.Session).Renew,
	} {
		// After the second reply, the store does not know whether the id has changed.
		for _, reply := range []string{"QUOTA the namespace is full", "NOREPLICAS no acknowledgment"} {
			cookie := direct.login(nil)
			site := direct.failing("SESSION.ROTATE", reply)
			site.request(cookie, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
				s.Set("factor", true)
				equal(t, replaceID(s, ctx) != nil, true)
			})
			equal(t, []any{name, reply, direct.sees(cookie)}, []any{name, reply, []string{"ana"}})
		}
	}
}

func TestRenewalThatComesSecondStillSaves(t *testing.T) {
	site := start(t, cloakroom.Options{})
	cookie := site.login(nil)
	var renewed *http.Cookie
	site.request(cookie, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		renewed = site.request(cookie, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
			equal(t, s.Renew(ctx), nil)
		}).Cookies()[0]
		equal(t, errors.Join(s.Set("photo", 1), s.Renew(ctx)), nil)
	})
	equal(t, site.sees(renewed), []string{"ana", "photo"})
}
