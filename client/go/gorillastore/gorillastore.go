// Package gorillastore is a drop-in store for github.com/gorilla/sessions, and so for gin and Echo.
// It replaces redistore. Handlers stay as they are, and gain merged writes, final logouts and devices.
package gorillastore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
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
	// Options are the defaults for each session. As in redistore, they begin with the path "/" and
	// 30 days, and saving a session whose MaxAge is 0 or less ends it.
	Options *sessions.Options
	core    *cloakroom.DropIn[any]
}

// New returns a Store. The key pairs are those of sessions.NewCookieStore. It panics if an option is invalid.
func New(client redis.UniversalClient, options Options, keyPairs ...[]byte) *Store {
	core := cloakroom.NewDropIn(client, options, cloakroom.Library[any]{IsGob: true, OldPrefix: "session_",
		Marshal: func(values map[any]any) ([]byte, error) { return securecookie.GobEncoder{}.Serialize(values) },
		Unmarshal: func(data []byte) (values map[any]any, err error) {
			err = securecookie.GobEncoder{}.Deserialize(data, &values)
			return values, err
		},
	})
	return &Store{core.Store, securecookie.CodecsFromPairs(keyPairs...), &sessions.Options{Path: "/", MaxAge: 30 * 86400}, core}
}

// SetMaxAge sets the default lifetime of sessions, and of the cookie's signature, in seconds.
func (s *Store) SetMaxAge(seconds int) {
	(&sessions.CookieStore{Codecs: s.Codecs, Options: s.Options}).MaxAge(seconds)
}

// Handler notes when a request begins, so that "log out everywhere" also refuses a login that checks
// its password before it gets its session. Wrap the whole application in it.
func (s *Store) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(s.core.Begin(r.Context(), r)))
	})
}

// begin changes the request's context in place, as sessions.GetRegistry does.
func (s *Store) begin(r *http.Request) *http.Request {
	if ctx := s.core.Begin(r.Context(), r); ctx != r.Context() {
		*r = *r.WithContext(ctx)
	}
	return r
}

// Get returns the request's session of that name, and loads it only once.
func (s *Store) Get(r *http.Request, name string) (*sessions.Session, error) {
	return sessions.GetRegistry(s.begin(r)).Get(s, name)
}

// unloaded is the id of a session whose load has failed. gin only logs that error, and lets the handler go on.
const unloaded = "unloaded"

// New loads a session. An ended one gets a new id, so a copy of its cookie gains nothing from the next login.
func (s *Store) New(r *http.Request, name string) (*sessions.Session, error) {
	session, id := sessions.NewSession(s, name), ""
	session.Options, session.IsNew = new(*s.Options), true
	if cookie, err := r.Cookie(name); err != nil {
		return session, nil
	} else if err := securecookie.DecodeMulti(name, cookie.Value, &id, s.Codecs...); err != nil {
		return session, err
	}
	fields, err := s.core.Load(s.begin(r).Context(), id)
	if err != nil {
		session.ID = unloaded
	} else if fields != nil {
		session.ID, session.IsNew = id, false
		session.Values, err = s.core.Join(fields)
	}
	return session, err
}

// Save stores the values that the request has changed, and sets the cookie.
func (s *Store) Save(r *http.Request, w http.ResponseWriter, session *sessions.Session) (err error) {
	if session.ID == unloaded {
		return errors.New("gorillastore: a session cannot be saved after its load has failed")
	} else if !session.IsNew && r.Context().Value(s.Store) == nil { // Without that context, it could undo a logout.
		return errors.New("gorillastore: save with the request that has loaded the session, or use Store.Handler")
	}
	ctx, value := context.WithoutCancel(s.begin(r).Context()), ""
	if maxAge := session.Options.MaxAge; maxAge <= 0 {
		err = s.Renew(r.WithContext(ctx), session)
	} else {
		session.ID = cmp.Or(session.ID, rand.Text()+rand.Text())
		fields, invalid := s.core.Split(session.Values)
		if value, err = securecookie.EncodeMulti(session.Name(), session.ID, s.Codecs...); invalid != nil || err != nil {
			return cmp.Or(invalid, err)
		}
		err = s.core.Save(ctx, session.ID, fields, time.Duration(maxAge)*time.Second)
	}
	if err == nil {
		http.SetCookie(w, sessions.NewCookie(session.Name(), value, session.Options))
	}
	return err
}

// Renew ends a session's id, and the next save keeps its values under a new one. Call it at each login.
func (s *Store) Renew(r *http.Request, session *sessions.Session) (err error) {
	if err = s.core.Destroy(r.Context(), session.ID); err == nil && session.ID != unloaded {
		session.ID = ""
	}
	return err
}

// Gin is a Store for gin's middleware. O is the type Options of github.com/gin-contrib/sessions:
//
//	router.Use(sessions.Sessions("session", gorillastore.Gin[sessions.Options]{Store: store}))
type Gin[O interface{ ToGorillaOptions() *sessions.Options }] struct{ *Store }

// Options sets the defaults for each session.
func (g Gin[O]) Options(options O) { g.Store.Options = options.ToGorillaOptions() }
