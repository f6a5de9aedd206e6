package scsstore_test

import (
	"context"
	"fmt"
	"testing"

	"cloakroom.example/cloakroom.git/client/go/cloakroomtest"
	"cloakroom.example/cloakroom.git/client/go/scsstore"
	"github.com/alexedwards/scs/v2"
)

// A JSON codec decodes both ids to the same float64.
const longID, neighborID = int64(1234567890123456789), int64(1234567890123456790)

// withEachCodec runs a test with gob, and with JSON that does and does not round.
func withEachCodec(t *testing.T, test func(site)) {
	for _, codec := range []scs.Codec{scs.GobCodec{}, jsonCodec{false}, jsonCodec{true}} {
		t.Run(fmt.Sprintf("%T%+v", codec, codec), func(t *testing.T) {
			server, manager := cloakroomtest.Start(t), scs.New()
			manager.Codec = codec
			store := scsstore.New(manager, server.Client, scsstore.Options{Namespace: "shop", UserKey: "user"})
			test(site{manager, store, server, t})
		})
	}
}

func (s site) logIn(user any) string { return s.save(s.load(""), "user", user) }

// expectDevices ends the user's devices, and checks how many there were.
func (s site) expectDevices(step string, user any, want int) {
	s.t.Helper()
	if count, err := s.store.EndAllDevices(s.t.Context(), fmt.Sprint(user)); count != want || err != nil {
		s.t.Errorf("%s: user %v has %d devices (%v), want %d", step, user, count, err, want)
	}
}

// expectUser checks whose device a token opens.
func (s site) expectUser(step, token string, user any) {
	s.t.Helper()
	devices, err := s.store.Devices(s.load(token), fmt.Sprint(user))
	if len(devices) != 1 || !devices[0].Current {
		s.t.Errorf("%s: the token is not the one device of user %v, who has %v (%v)", step, user, devices, err)
	}
}

func TestUserWithALongIDCanLogOut(t *testing.T) {
	withEachCodec(t, func(s site) {
		for name, logOut := range map[string]func(context.Context){
			"Remove":  func(ctx context.Context) { s.Remove(ctx, "user") },
			"Pop":     func(ctx context.Context) { s.Pop(ctx, "user") },
			"Clear":   func(ctx context.Context) { s.Clear(ctx) },
			"Destroy": func(ctx context.Context) { s.Destroy(ctx) },
			"zero":    func(ctx context.Context) { s.Put(ctx, "user", 0) },
			"renewal": func(ctx context.Context) { s.RenewToken(ctx); s.Remove(ctx, "user") },
		} {
			for _, user := range []any{longID, -longID, int64(1e15), uint64(1<<64 - 1), fmt.Sprint(longID)} {
				s.server.Client.Do(s.t.Context(), "TEST.RESET")
				ctx := s.load(s.logIn(user))
				logOut(ctx)
				next := s.load(s.save(ctx, "flash", "bye"))
				if got := fmt.Sprint(s.Get(next, "user")); got != "<nil>" && got != "0" || !s.Exists(next, "flash") {
					s.t.Errorf("%s: the session has the user %s and the keys %q", name, got, s.Keys(next))
				}
				s.expectDevices(name, user, 0)
			}
		}
	})
}

func TestLoginAsAUserWhoseIDRoundsAlikeEndsTheFirstLogin(t *testing.T) {
	withEachCodec(t, func(s site) {
		for name, prepare := range map[string]func(context.Context) error{
			"same token": func(context.Context) error { return nil },
			"RenewToken": s.RenewToken,
			"Destroy":    s.Destroy,
		} {
			s.server.Client.Do(s.t.Context(), "TEST.RESET")
			ctx := s.load(s.logIn(longID))
			prepare(ctx)
			token := s.save(ctx, "user", neighborID)
			ctx = s.load(s.save(s.load(token), "cart", 3))
			s.RenewToken(ctx)
			s.expectUser(name, s.save(ctx, "cart", 4), neighborID)
			s.expectDevices(name, longID, 0)
		}
	})
}

// An administrator's request, or a job, can load several sessions with one context.
func TestSessionsOfOneRequestKeepTheirOwnLongIDs(t *testing.T) {
	withEachCodec(t, func(s site) {
		for name, prepare := range map[string]func(context.Context) error{
			"same token": func(context.Context) error { return nil },
			"RenewToken": s.RenewToken,
		} {
			// The float64 has no exact digits beside it.
			for _, user := range []any{longID, float64(1234567890123456768)} {
				s.server.Client.Do(s.t.Context(), "TEST.RESET")
				request := s.store.Begin(s.t.Context(), nil)
				ctx, _ := s.Load(request, s.logIn(user))
				other := s.logIn(neighborID)
				s.Load(request, other)
				prepare(ctx)
				s.save(ctx, "cart", 3)
				s.expectUser(name, other, neighborID)
				if user == longID {
					s.expectDevices(name, user, 1)
				}
			}
		}
	})
}
