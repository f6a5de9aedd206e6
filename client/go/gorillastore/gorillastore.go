// Package gorillastore is a drop-in store for github.com/gorilla/sessions, and so for gin and Echo.
// It replaces redistore. Handlers stay as they are, and gain merged writes, final logouts and devices.
package gorillastore

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"github.com/gorilla/securecookie"
	"github.com/gorilla/sessions"
	"github.com/redis/go-redis/v9"
)

// Options configure a [Store].
type Options = cloakroom.DropInOptions

// Store is a sessions.Store. Change its fields only before it serves requests.
type Store struct {
	*cloakroom.Store
	Codecs []securecookie.Codec // sign the cookie, which holds the session's id
	// Options are the defaults for each session. As in redistore, they begin with the path "/" and 30 days.
	Options *sessions.Options
	// BrowserMaxAge is the lifetime in seconds of a session that is saved with MaxAge 0, whose cookie
	// ends with the browser. redistore 2 uses 1200. By default such a save ends the session, as in redistore 1.
	BrowserMaxAge int

	core          *cloakroom.DropIn[any]
	maxAgeWarning *sync.Once
	states        *sync.Map // from weak.Pointer[sessions.Session] to weak.Pointer[sessionState]
}

// New returns a Store. The key pairs are those of sessions.NewCookieStore. It panics if an option
// is invalid.
func New(client redis.UniversalClient, options Options, keyPairs ...[]byte) *Store {
	core := cloakroom.NewDropIn(client, options, cloakroom.Library[any]{
		IsGob:     true,
		OldPrefix: "session_",
		Marshal:   marshalGob,
		Unmarshal: unmarshalGob,
	})
	return &Store{
		Store:         core.Store,
		Codecs:        securecookie.CodecsFromPairs(keyPairs...),
		Options:       &sessions.Options{Path: "/", MaxAge: 30 * 86400},
		core:          core,
		maxAgeWarning: new(sync.Once),
		states:        new(sync.Map),
	}
}

func marshalGob(values map[any]any) ([]byte, error) {
	return securecookie.GobEncoder{}.Serialize(values)
}

func unmarshalGob(data []byte) (map[any]any, error) {
	var values map[any]any
	err := securecookie.GobEncoder{}.Deserialize(data, &values)
	return values, err
}

// SetMaxAge sets the default lifetime of sessions, and of the cookie's signature, in seconds.
func (s *Store) SetMaxAge(seconds int) {
	// A CookieStore that shares this store's codecs and options knows how to change both.
	shared := sessions.CookieStore{Codecs: s.Codecs, Options: s.Options}
	shared.MaxAge(seconds)
}

// Handler records when a request begins, so that "log out everywhere" also refuses a login that
// checks its password before it gets its session. Wrap the whole application in it.
func (s *Store) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Tests and retries serve one request repeatedly. Each time must load its sessions again.
		last, wasServed := r.Context().Value(s).(*handlerCall)
		if wasServed && last.isOver.Load() {
			setContext(r, last.parent)
		}
		call := &handlerCall{parent: r.Context()}
		defer call.isOver.Store(true)
		setContext(r, context.WithValue(call.parent, s, call))
		s.begin(r)
		next.ServeHTTP(s.core.Refusing(r.Context(), w), r)
	})
}

// handlerCall is one call of a [Store.Handler].
type handlerCall struct {
	parent context.Context // the request's context from before the call
	isOver atomic.Bool
}

// begin gives the request a context that remembers what it reads, unless it has one.
func (s *Store) begin(r *http.Request) {
	ctx := s.core.Begin(r.Context(), r)
	if ctx != r.Context() {
		setContext(r, ctx)
	}
}

// setContext changes a request in place, as sessions.GetRegistry does. A copy of the request would
// hide its uploads from net/http, which deletes them, and its route and sessions from outer middleware.
func setContext(r *http.Request, ctx context.Context) {
	*r = *r.WithContext(ctx)
}

// Get returns the request's session of that name, and loads it only once.
func (s *Store) Get(r *http.Request, name string) (*sessions.Session, error) {
	s.begin(r)
	return sessions.GetRegistry(r).Get(s, name)
}

// EndsIn returns how long the request's session of that name lasts unless it is saved again, or 0 if
// there is none. It does not extend the session.
func (s *Store) EndsIn(r *http.Request, name string) (time.Duration, error) {
	session, err := s.Get(r, name)
	if session == nil || session.ID == unloadedID {
		return 0, err
	}
	return s.core.EndsIn(r.Context(), session.ID) // A cookie that does not decode has no session.
}

// unloadedID marks a session whose load has failed. gin only logs that error, and lets the handler
// go on. A save would then replace the user's cookie with that of an empty session.
const unloadedID = "unloaded"

var errUnloaded = errors.New("gorillastore: a session cannot be saved after its load has failed")

// New loads a session. An ended one gets a new id, so a copy of its cookie gains nothing from the
// next login.
func (s *Store) New(r *http.Request, name string) (*sessions.Session, error) {
	state := s.newState(r, name)
	session := &state.session
	cookie, err := r.Cookie(name)
	if err != nil {
		return session, nil
	}
	var id string
	if err := securecookie.DecodeMulti(name, cookie.Value, &id, s.Codecs...); err != nil {
		return session, err
	}
	state.fields, err = s.core.Load(state.ctx, id)
	if err != nil {
		session.ID = unloadedID
		return session, err
	}
	if state.fields == nil {
		return session, nil
	}

	session.ID = id
	session.Values, err = s.core.Join(state.fields)
	if err != nil {
		return session, err // As in redistore, IsNew tells the handler not to rely on the values.
	}
	session.IsNew = false
	return session, nil
}
