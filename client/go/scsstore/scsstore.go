// Package scsstore is a drop-in store for scs. Unchanged handlers gain merged writes, final logouts and devices.
package scsstore

import (
	"context"
	"net/http"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"github.com/alexedwards/scs/v2"
	"github.com/redis/go-redis/v9"
)

// Options configure a [Store].
type Options = cloakroom.DropInOptions

// Store keeps the sessions of one scs.SessionManager.
type Store struct {
	*cloakroom.Store
	core    *cloakroom.DropIn[string]
	manager *scs.SessionManager
}

// New sets the manager's Store and wraps its Codec, so set your own Codec first. It panics if an
// option is invalid.
func New(manager *scs.SessionManager, client redis.UniversalClient, options Options) *Store {
	core := cloakroom.NewDropIn(client, options, libraryOf(manager.Codec))
	manager.Store = adapter{core: core}
	manager.Codec = adapter{core: core}
	return &Store{Store: core.Store, core: core, manager: manager}
}

// libraryOf describes scs, with the application's codec, to the core.
func libraryOf(codec scs.Codec) cloakroom.Library[string] {
	_, isGob := codec.(scs.GobCodec)
	return cloakroom.Library[string]{
		IsGob:     isGob,
		OwnKey:    deadlineKey,
		OldPrefix: "scs:session:",
		Marshal: func(values map[string]any) ([]byte, error) {
			return codec.Encode(time.Time{}, values)
		},
		Unmarshal: func(data []byte) (map[string]any, error) {
			deadline, values, err := codec.Decode(data)
			// Only a session from a plain key has a deadline here. Marshal gives the codec the zero
			// time, which may not come back exactly.
			if deadline.Unix() <= 0 {
				return values, err
			}
			return withDeadline(values, deadline), err
		},
	}
}

// LoadAndSave replaces the manager's middleware of that name.
func (s *Store) LoadAndSave(next http.Handler) http.Handler {
	next = s.manager.LoadAndSave(s.extendFirst(next))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := s.Begin(r.Context(), r)
		w = s.core.Refusing(ctx, w)
		if s.core.IsPassive(ctx) {
			writer := passiveWriter{ResponseWriter: w, store: s, ctx: ctx}
			defer writer.removeCookie() // The handler may write nothing.
			w = writer
		}
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// Begin returns the context for code that calls the manager's Load itself. Outside of HTTP, r is nil.
// Without it, a commit replaces the whole session as a Redis store does, and can undo a logout.
func (s *Store) Begin(ctx context.Context, r *http.Request) context.Context {
	return s.core.Begin(ctx, r)
}
