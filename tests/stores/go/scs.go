package main

import (
	"context"
	"time"

	"cloakroom.example/cloakroom.git/client/go/scsstore"
	"github.com/alexedwards/scs/goredisstore"
	"github.com/alexedwards/scs/v2"
)

type scsSession struct {
	*scs.SessionManager
	ctx   context.Context
	store *scsstore.Store // nil with the usual store
}

func (s scsSession) user() string       { return s.GetString(s.ctx, "user") }
func (s scsSession) get(key string) any { return s.Get(s.ctx, key) }
func (s scsSession) unset(key string)   { s.Remove(s.ctx, key) }
func (s scsSession) logout() error      { return s.Destroy(s.ctx) }
func (s scsSession) save() error        { return nil }

func (s scsSession) set(key string, value any) error {
	s.Put(s.ctx, key, value)
	return nil
}

func (s scsSession) leave() error {
	s.unset("user")
	return nil
}

// renew has a context of its own, as a handler with a timeout does.
func (s scsSession) renew() error {
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	return s.RenewToken(ctx)
}

func (s scsSession) login(user string, remember time.Duration) error {
	if err := s.renew(); err != nil {
		return err
	}
	if remember > 0 {
		s.SetDeadline(s.ctx, time.Now().Add(remember))
	}
	return setLogin(s, user)
}

func (s scsSession) call(name, key string, value any) (any, error) {
	switch name {
	case "all":
		all := map[any]any{}
		for _, key := range s.Keys(s.ctx) {
			all[key] = s.get(key)
		}
		return all, nil
	case "id":
		return "<id>" + s.Token(s.ctx) + "</id>", nil
	case "pop":
		return s.Pop(s.ctx, key), nil
	case "push":
		list, _ := s.get("list").([]any)
		return nil, s.set("list", append(list, value))
	case "clear":
		return nil, s.Clear(s.ctx)
	case "save":
		_, _, err := s.Commit(s.ctx)
		return nil, err
	case "hours":
		s.SetDeadline(s.ctx, time.Now().Add(time.Duration(value.(int))*time.Hour))
	case "status":
		return []any{s.Status(s.ctx), time.Until(s.Deadline(s.ctx)).Round(time.Hour)}, nil
	}
	return nil, nil
}

// newSCSManager returns a manager with the usual store, unless the site is to set ours.
func newSCSManager() *scs.SessionManager {
	manager := scs.New()
	manager.Lifetime = lifetime
	manager.ErrorFunc = fail
	if !isOurs {
		manager.Store = goredisstore.New(connect())
	}
	return manager
}
