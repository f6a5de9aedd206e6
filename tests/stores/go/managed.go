package main

import (
	"context"
	"net/http"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
)

type managed struct {
	*cloakroom.Session
	ctx context.Context
}

func managedOf(r *http.Request) managed {
	return managed{Session: cloakroom.From(r.Context()), ctx: r.Context()}
}

func (s managed) user() string                    { return s.User() }
func (s managed) set(key string, value any) error { return s.Set(key, value) }
func (s managed) unset(key string)                { s.Delete(key) }
func (s managed) renew() error                    { return s.Renew(s.ctx) }
func (s managed) reauth() error                   { return s.Reauth(s.ctx) }
func (s managed) logout() error                   { return s.Logout(s.ctx) }
func (s managed) leave() error                    { return s.RemoveUser(s.ctx) }
func (s managed) save() error                     { return nil }

func (s managed) get(key string) any {
	value, _ := cloakroom.Get[any](s.Session, key)
	return value
}

func (s managed) login(user string, remember time.Duration) error {
	if remember > 0 {
		return s.LoginFor(s.ctx, user, remember)
	}
	return s.Login(s.ctx, user)
}
