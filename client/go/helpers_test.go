package cloakroom_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"cloakroom.example/cloakroom.git/client/go/cloakroomtest"
)

type site struct {
	*cloakroom.Manager
	server *cloakroomtest.Server
	t      *testing.T
}

type page func(ctx context.Context, s *cloakroom.Session, w http.ResponseWriter)

func start(t *testing.T, options cloakroom.Options) site {
	server := cloakroomtest.Start(t)
	options.Namespace, options.Now = "shop", server.Now
	return site{cloakroom.New(server.Client, options), server, t}
}

func (s site) login(values map[string]any) *http.Cookie {
	return cloakroomtest.Login(s.t, s.Manager, "ana", values)
}

func (s site) serve(r *http.Request, p page) *http.Response {
	w := httptest.NewRecorder()
	s.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p(r.Context(), cloakroom.From(r.Context()), w)
	})).ServeHTTP(w, r)
	return w.Result()
}

func (s site) request(cookie *http.Cookie, p page) *http.Response {
	r := httptest.NewRequest("GET", "/", nil)
	if cookie != nil {
		r.AddCookie(cookie)
	}
	return s.serve(r, p)
}

// sees returns the user, followed by the session's keys.
func (s site) sees(cookie *http.Cookie) (all []string) {
	s.request(cookie, func(_ context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		all = append([]string{s.User()}, s.Keys()...)
	})
	return all
}

func (s site) do(args ...any) any {
	s.t.Helper()
	reply, err := s.server.Client.Do(s.t.Context(), args...).Result()
	equal(s.t, err, nil)
	return reply
}

func read(context.Context, *cloakroom.Session, http.ResponseWriter) {}

func equal(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}
