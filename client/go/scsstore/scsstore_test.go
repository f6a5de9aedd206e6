package scsstore_test

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"strings"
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

func TestDestroyDoesNotLoadAnUnchangedSessionAgain(t *testing.T) {
	s := start(t, scsstore.Options{UserKey: "user"})
	for _, key := range []string{"cart", "user"} {
		ctx := s.load(s.save(s.load(""), key, "ana"))
		s.server.Client.ConfigResetStat(ctx)
		if err := s.Destroy(ctx); err != nil {
			t.Fatal(err)
		}
		stats := s.server.Client.Info(ctx, "commandstats").Val()
		if strings.Contains(stats, "session.load") || !strings.Contains(stats, "session.destroy") {
			t.Error(key, stats)
		}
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
	_, userUpdate := s.store.UpdateAllDevices(t.Context(), "ana", map[string]any{"user": nil})
	ctx := s.load("")
	s.Put(ctx, "user", 1.5)
	_, _, floatUser := s.Commit(ctx)
	s.Codec = scs.GobCodec{}
	_, _, lateCodec := s.Commit(s.load(""))
	for i, err := range []error{userUpdate, floatUser, lateCodec, s.Iterate(ctx, nil)} {
		if err == nil {
			t.Errorf("mistake %d has no error", i)
		}
	}
}

// Applications look up and end sessions by their tokens, and their tests plant sessions.
func TestApplicationCanCallTheStoreItself(t *testing.T) {
	s := start(t, scsstore.Options{UserKey: "user"})
	s.HashTokenInStore = false
	expiry := time.Now().Add(time.Hour)
	for _, values := range []map[string]any{{"user": "ana", "cart": 3}, {"user": "ana"}} {
		encoded, _ := s.Codec.Encode(expiry, values)
		if err := s.Store.Commit("token", encoded, expiry); err != nil {
			t.Fatal(err)
		}
		found, _, err := s.Store.Find("token")
		_, decoded, _ := s.Codec.Decode(found)
		if err != nil || fmt.Sprint(decoded) != fmt.Sprint(values) {
			t.Errorf("found %v and %v, want %v", decoded, err, values)
		}
	}
	slow := s.load("token")
	if err := s.Store.Delete("token"); err != nil {
		t.Fatal(err)
	}
	s.save(slow, "cart", 4)
	if _, isFound, err := s.Store.Find("token"); isFound || err != nil {
		t.Error("the session has not ended", err)
	}
}

// The middlewares for Echo and gin, and scs's own, call Load and Commit with the request's context.
func TestLoadAndCommitWorkWithoutBegin(t *testing.T) {
	s := start(t, scsstore.Options{UserKey: "user"})
	load := func(token string) context.Context {
		ctx, err := s.Load(t.Context(), token)
		if err != nil {
			t.Fatal(err)
		}
		return ctx
	}
	ctx := load(s.save(load(""), "flash", "Please log in"))
	s.RenewToken(ctx)
	ctx = load(s.save(ctx, "user", "ana"))
	s.Remove(ctx, "flash")
	ctx = load(s.save(ctx, "cart", 3))
	devices, _ := s.store.Devices(ctx, "ana")
	if got := fmt.Sprint(s.Keys(ctx), len(devices)); got != "[cart user] 1" {
		t.Error(got)
	}
}

type jsonCodec struct{ usesNumber bool }

type jsonSession struct {
	Deadline int64
	Values   map[string]any
}

func (jsonCodec) Encode(deadline time.Time, values map[string]any) ([]byte, error) {
	return json.Marshal(jsonSession{deadline.UnixNano(), values})
}

func (c jsonCodec) Decode(b []byte) (time.Time, map[string]any, error) {
	decoder := json.NewDecoder(bytes.NewReader(b))
	if c.usesNumber {
		decoder.UseNumber()
	}
	var session jsonSession
	err := decoder.Decode(&session)
	return time.Unix(0, session.Deadline), session.Values, err
}

type accountID uint64

func (accountID) String() string { return "an account" }

func TestIntegerUserSurvivesAJSONCodec(t *testing.T) {
	server := cloakroomtest.Start(t)
	for _, codec := range []jsonCodec{{false}, {true}} {
		manager := scs.New()
		manager.Codec = codec
		store := scsstore.New(manager, server.Client, scsstore.Options{Namespace: "shop", UserKey: "user"})
		s := site{manager, store, server, t}
		for user, value := range map[string]any{"42": 42, "-7": int8(-7), "12000000": 12e6, "43": json.Number("43"),
			"9007199254740993": int64(1<<53 + 1), "18446744073709551615": accountID(1<<64 - 1)} {
			ctx := s.load(s.save(s.load(""), "user", value))
			ctx = s.load(s.save(ctx, "cart", 3))
			s.RenewToken(ctx)
			token := s.save(ctx, "cart", 4)
			if deadline := s.Deadline(s.load(token)); deadline.Before(time.Now()) {
				t.Errorf("%+v: the deadline is %v", codec, deadline)
			}
			if count, err := store.EndAllDevices(t.Context(), user); count != 1 || s.Exists(s.load(token), "user") {
				t.Errorf("%+v: user %s had %d devices (%v)", codec, user, count, err)
			}
		}
		// Each first login is replaced: by nobody, or by an id with the same float64.
		for first, next := range map[int64]int64{7: 0, 1<<53 + 1: 1 << 53} {
			s.save(s.load(s.save(s.load(""), "user", first)), "user", next)
			ended, _ := store.EndAllDevices(t.Context(), fmt.Sprint(first))
			begun, _ := store.EndAllDevices(t.Context(), fmt.Sprint(next))
			if ended != 0 || (begun == 1) != (next != 0) {
				t.Errorf("%+v: user %d has %d devices, and user %d has %d", codec, first, ended, next, begun)
			}
		}
	}
}
