package scsstore_test

import (
	"context"
	"encoding/gob"
	"fmt"
	"testing"
	"time"

	"cloakroom.example/cloakroom.git/client/go/cloakroomtest"
	"cloakroom.example/cloakroom.git/client/go/scsstore"
	"github.com/alexedwards/scs/v2"
)

type account struct {
	Name  string
	Roles map[string]bool
}

func init() { gob.Register(account{}) }

type site struct {
	*scs.SessionManager
	store  *scsstore.Store
	server *cloakroomtest.Server
	t      *testing.T
}

func start(t *testing.T, options scsstore.Options) site {
	server, manager := cloakroomtest.Start(t), scs.New()
	manager.IdleTimeout, manager.HashTokenInStore, options.Namespace = time.Hour, true, "shop"
	return site{manager, scsstore.New(manager, server.Client, options), server, t}
}

func (s site) load(token string) context.Context {
	ctx, err := s.Load(s.store.Begin(s.t.Context(), nil), token)
	if err != nil {
		s.t.Fatal(err)
	}
	return ctx
}

func (s site) save(ctx context.Context, key string, value any) string {
	s.Put(ctx, key, value)
	token, _, err := s.Commit(ctx)
	if err != nil {
		s.t.Fatal(err)
	}
	return token
}

// gob writes a map's entries in any order, so an unchanged struct must be compared decoded.
func TestUnchangedStructDoesNotOverwriteAChange(t *testing.T) {
	s := start(t, scsstore.Options{UserKey: "user", UserID: func(v any) string { return v.(account).Name }})
	roles := map[string]bool{}
	for i := range 30 {
		roles[fmt.Sprint(i)] = true
	}
	token := s.save(s.load(""), "user", account{"ana", roles})
	slow := s.load(token)
	s.save(s.load(token), "user", account{Name: "ana"})
	s.save(slow, "cart", 3)
	ctx := s.load(token)
	devices, _ := s.store.Devices(ctx, "ana")
	if got := fmt.Sprint(s.Get(ctx, "user"), s.GetInt(ctx, "cart"), len(devices)); got != "{ana map[]} 3 1" {
		t.Error(got)
	}
}

func TestRenewalCannotUndoALogout(t *testing.T) {
	for _, userKey := range []string{"", "id"} {
		s := start(t, scsstore.Options{UserKey: userKey})
		token := s.save(s.load(""), "id", 7)
		slow := s.load(token)
		s.Destroy(s.load(token))
		s.RenewToken(slow)
		if keys := s.Keys(s.load(s.save(slow, "cart", 3))); len(keys) > 0 {
			t.Errorf("with the UserKey %q, the new session has %q", userKey, keys)
		}
	}
}

func TestIdleTimeoutApplies(t *testing.T) {
	s := start(t, scsstore.Options{})
	token := s.save(s.load(""), "cart", 3)
	for _, minutes := range []time.Duration{40, 40, 61} {
		s.server.Advance(minutes * time.Minute)
		ctx := s.load(token)
		if s.Commit(ctx); s.Exists(ctx, "cart") != (minutes < 60) {
			t.Errorf("after %d minutes, the session has %q", minutes, s.Keys(ctx))
		}
	}
}

func TestMistakesAreErrors(t *testing.T) {
	s := start(t, scsstore.Options{UserKey: "user"})
	_, withoutBegin := s.Load(t.Context(), "token")
	_, userUpdate := s.store.UpdateAllDevices(t.Context(), "ana", map[string]any{"user": nil})
	ctx := s.load("")
	s.Put(ctx, "user", 1.5)
	_, _, floatUser := s.Commit(ctx)
	s.Codec = scs.GobCodec{}
	_, _, lateCodec := s.Commit(s.load(""))
	for i, err := range []error{withoutBegin, userUpdate, floatUser, lateCodec, s.Iterate(ctx, nil)} {
		if err == nil {
			t.Errorf("mistake %d has no error", i)
		}
	}
}
