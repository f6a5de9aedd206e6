// Package gorillastore is a drop-in store for github.com/gorilla/sessions, and so for gin and Echo.
// It replaces redistore. Handlers stay as they are, and gain merged writes, final logouts and devices.
package gorillastore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"math"
	"net/http"
	"reflect"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"weak"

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
	states        *sync.Map // from weak.Pointer[sessions.Session] to weak.Pointer[state]
}

// state is what the store knows about a session that New has returned. Libraries such as authboss save
// without a request, so the request's context cannot hold it. The pointer to session keeps it alive.
type state struct {
	session sessions.Session
	ctx     context.Context  // of the request that has loaded the session
	mu      sync.Mutex       // guards fields, because goroutines may save a session at the same time
	fields  cloakroom.Fields // as last loaded or saved
}

func (s *state) getFields() cloakroom.Fields {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fields
}

func (s *state) setFields(fields cloakroom.Fields) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fields = fields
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
	return &Store{
		Store:         core.Store,
		Codecs:        securecookie.CodecsFromPairs(keyPairs...),
		Options:       &sessions.Options{Path: "/", MaxAge: 30 * 86400},
		core:          core,
		maxAgeWarning: new(sync.Once),
		states:        new(sync.Map),
	}
}

// SetMaxAge sets the default lifetime of sessions, and of the cookie's signature, in seconds.
func (s *Store) SetMaxAge(seconds int) {
	(&sessions.CookieStore{Codecs: s.Codecs, Options: s.Options}).MaxAge(seconds)
}

// Handler notes when a request begins, so that "log out everywhere" also refuses a login that checks
// its password before it gets its session. Wrap the whole application in it.
func (s *Store) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Tests and retries serve one request repeatedly. Each time must load its sessions again.
		if last, ok := r.Context().Value(s).(*handling); ok && last.isOver.Load() {
			*r = *r.WithContext(last.parent)
		}
		own := &handling{parent: r.Context()}
		defer own.isOver.Store(true)
		*r = *r.WithContext(context.WithValue(own.parent, s, own))
		next.ServeHTTP(w, s.begin(r))
	})
}

// handling is one call of a [Store.Handler]. parent is the request's context from before the call.
type handling struct {
	parent context.Context
	isOver atomic.Bool
}

// begin changes the request's context in place, as sessions.GetRegistry does. A copy of the request would
// hide its uploads from net/http, which deletes them, and its route and sessions from outer middleware.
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

var errUnloaded = errors.New("gorillastore: a session cannot be saved after its load has failed")

// newState returns the state of an empty session. As in redistore, a canceled request can still use it.
func (s *Store) newState(r *http.Request, name string) *state {
	own := &state{session: *sessions.NewSession(s, name), ctx: context.WithoutCancel(s.begin(r).Context())}
	own.session.Options = new(*s.Options)
	own.session.IsNew = true
	key := weak.Make(&own.session)
	s.states.Store(key, weak.Make(own))
	runtime.AddCleanup(own, s.states.Delete, any(key))
	return own
}

// stateOf returns a session's state, or a temporary one if the application has made the session. r may be nil.
func (s *Store) stateOf(r *http.Request, session *sessions.Session) *state {
	if found, ok := s.states.Load(weak.Make(session)); ok {
		defer runtime.KeepAlive(session)
		return found.(weak.Pointer[state]).Value()
	}
	if r == nil {
		return &state{ctx: context.Background()}
	}
	if session.ID == "" {
		s.begin(r)
	}
	return &state{ctx: context.WithoutCancel(r.Context())}
}

// New loads a session. An ended one gets a new id, so a copy of its cookie gains nothing from the next login.
func (s *Store) New(r *http.Request, name string) (*sessions.Session, error) {
	own := s.newState(r, name)
	session := &own.session
	cookie, err := r.Cookie(name)
	if err != nil {
		return session, nil
	}
	var id string
	if err := securecookie.DecodeMulti(name, cookie.Value, &id, s.Codecs...); err != nil {
		return session, err
	}
	own.fields, err = s.core.Load(own.ctx, id)
	if err != nil {
		session.ID = unloaded
		return session, err
	}
	if own.fields != nil {
		session.ID = id
		session.Values, err = s.core.Join(own.fields)
		session.IsNew = err != nil // As in redistore, a handler must not rely on values that do not decode.
	}
	return session, err
}

// ErrMaxAgeZero is the error of a save that has ended its session although it had a login, or other new values.
var ErrMaxAgeZero = errors.New("gorillastore: MaxAge 0 has ended the session, and its new values are lost. " + maxAgeAdvice)

const maxAgeAdvice = "Set Store.BrowserMaxAge for sessions that end with the browser, and log out with MaxAge -1"

// Save stores the values that the request has changed, and sets the cookie. r may be nil.
func (s *Store) Save(r *http.Request, w http.ResponseWriter, session *sessions.Session) error {
	if session.ID == unloaded {
		return errUnloaded
	}
	own := s.stateOf(r, session)
	maxAge := cmp.Or(session.Options.MaxAge, s.BrowserMaxAge)
	if maxAge > 0 {
		// Programs do pass a Duration as MaxAge, which would overflow here.
		return s.write(own, w, session, time.Duration(min(maxAge, math.MaxInt32))*time.Second)
	}
	losesValues := maxAge == 0 && s.hasNewValues(own, session)
	if err := s.destroy(own, session); err != nil {
		return err
	}
	http.SetCookie(w, sessions.NewCookie(session.Name(), "", session.Options))
	if maxAge == 0 && len(session.Values) > 0 {
		// Many handlers ignore the error, and a user's second login looks just like a logout.
		s.maxAgeWarning.Do(func() { slog.Warn("gorillastore: MaxAge 0 has ended a session. " + maxAgeAdvice) })
	}
	if losesValues {
		return ErrMaxAgeZero
	}
	return nil
}

func (s *Store) write(own *state, w http.ResponseWriter, session *sessions.Session, ttl time.Duration) error {
	if session.ID == "" {
		session.ID = rand.Text() + rand.Text()
	}
	fields, err := s.core.Split(session.Values)
	if err != nil {
		return err
	}
	value, err := securecookie.EncodeMulti(session.Name(), session.ID, s.Codecs...)
	if err != nil {
		return err
	}
	if err := s.core.Save(own.ctx, session.ID, fields, ttl); err != nil {
		return err
	}
	own.setFields(fields)
	http.SetCookie(w, sessions.NewCookie(session.Name(), value, session.Options))
	return nil
}

// hasNewValues tells a login with MaxAge 0 from a logout. A logout may leave the user in the values,
// reset values and add flashes. If the session has no known user, any other new value may be a login.
func (s *Store) hasNewValues(own *state, session *sessions.Session) bool {
	fields := own.getFields()
	if fields == nil && session.ID != "" { // The application has made this session to end an id.
		return false
	}
	if user, _ := s.core.UserOf(fields); user != "" {
		nextFields, _ := s.core.Split(session.Values)
		next, _ := s.core.UserOf(nextFields)
		return next != "" && next != user
	}
	isSet := func(value any) bool { return value != nil && !reflect.ValueOf(value).IsZero() }
	old, _ := s.core.Join(fields)
	for key, value := range session.Values {
		_, isFlash := value.([]any)
		if isSet(value) && !isSet(old[key]) && !isFlash {
			return true
		}
	}
	return false
}

func (s *Store) destroy(own *state, session *sessions.Session) error {
	if err := s.core.Destroy(own.ctx, session.ID); err != nil {
		return err
	}
	if session.ID != unloaded {
		session.ID = ""
	}
	return nil
}

// Renew ends a session's id, and the next save keeps its values under a new one. Call it at each login.
func (s *Store) Renew(r *http.Request, session *sessions.Session) error {
	own := s.stateOf(r, session)
	own.setFields(nil)
	return s.destroy(own, session)
}

// Delete ends a session, and removes its cookie and its values.
func (s *Store) Delete(r *http.Request, w http.ResponseWriter, session *sessions.Session) error {
	if session.ID == unloaded {
		return errUnloaded
	}
	if err := s.Renew(r, session); err != nil {
		return err
	}
	options := *session.Options
	options.MaxAge = -1
	http.SetCookie(w, sessions.NewCookie(session.Name(), "", &options))
	clear(session.Values)
	return nil
}

// Gin is a Store for gin's middleware. O is the type Options of github.com/gin-contrib/sessions:
//
//	router.Use(sessions.Sessions("session", gorillastore.Gin[sessions.Options]{Store: store}))
type Gin[O interface{ ToGorillaOptions() *sessions.Options }] struct{ *Store }

// Options sets the defaults for each session.
func (g Gin[O]) Options(options O) { g.Store.Options = options.ToGorillaOptions() }

// RenewSession is [Store.Renew] for the result of gin's sessions.Default or sessions.DefaultMany.
func (g Gin[O]) RenewSession(session interface{ ID() string }) error {
	wrapper, ok := session.(interface {
		Session() *sessions.Session
		Delete(key any)
	})
	if !ok {
		return errors.New("gorillastore: RenewSession needs a session of gin's middleware")
	}
	type absentKey struct{}
	wrapper.Delete(absentKey{}) // gin saves only a session that has been written to.
	return g.Renew(nil, wrapper.Session())
}
