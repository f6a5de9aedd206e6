package gorillastore

import (
	"cmp"
	"crypto/rand"
	"errors"
	"log/slog"
	"math"
	"net/http"
	"reflect"
	"time"

	"github.com/gorilla/securecookie"
	"github.com/gorilla/sessions"
)

// ErrMaxAgeZero is the error of a save that has ended its session although it had a login, or other
// new values.
var ErrMaxAgeZero = errors.New("gorillastore: MaxAge 0 has ended the session, and its new values are lost. " + maxAgeAdvice)

const maxAgeAdvice = "Set Store.BrowserMaxAge for sessions that end with the browser, and log out with MaxAge -1"

// Save stores the values that the request has changed, and sets the cookie. r may be nil.
// In a passive request, it does nothing unless a value has changed.
func (s *Store) Save(r *http.Request, w http.ResponseWriter, session *sessions.Session) error {
	if session.ID == unloadedID {
		return errUnloaded
	}
	state := s.stateOf(r, session)
	maxAge := cmp.Or(session.Options.MaxAge, s.BrowserMaxAge)
	switch {
	case maxAge > 0:
		// Programs do pass a Duration as MaxAge, which would overflow here.
		ttl := time.Duration(min(maxAge, math.MaxInt32)) * time.Second
		return s.write(state, w, session, ttl)
	case maxAge < 0:
		return s.logOut(state, w, session)
	default:
		return s.logOutForMaxAgeZero(state, w, session)
	}
}

// write stores the session, and sets its cookie. The core drops a save that would undo another
// request's logout, and returns no error. The cookie is then still set. Its id opens nothing if the
// session has ended, or else what the logout or a later login has left under that id. It overwrites
// the cookie of a login under a newer id: see the permitted difference "a late response can replace
// the cookie".
func (s *Store) write(state *sessionState, w http.ResponseWriter, session *sessions.Session, ttl time.Duration) error {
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
	if err := s.core.Save(state.ctx, session.ID, fields, ttl); err != nil {
		return err
	}
	if s.core.IsPassive(state.ctx) {
		return nil
	}
	state.setFields(fields)
	http.SetCookie(w, sessions.NewCookie(session.Name(), value, session.Options))
	return nil
}

// logOut ends the session, and empties its cookie.
func (s *Store) logOut(state *sessionState, w http.ResponseWriter, session *sessions.Session) error {
	if err := s.destroy(state, session); err != nil {
		return err
	}
	http.SetCookie(w, sessions.NewCookie(session.Name(), "", session.Options))
	return nil
}

// logOutForMaxAgeZero ends the session, as redistore 1 does. The application may have meant a cookie
// that ends with the browser, so it is told if values are lost.
func (s *Store) logOutForMaxAgeZero(state *sessionState, w http.ResponseWriter, session *sessions.Session) error {
	losesValues := s.hasNewValues(state, session)
	if err := s.logOut(state, w, session); err != nil {
		return err
	}
	if len(session.Values) > 0 {
		// Many handlers ignore the error, and a user's second login looks just like a logout.
		s.maxAgeWarning.Do(func() { slog.Warn("gorillastore: MaxAge 0 has ended a session. " + maxAgeAdvice) })
	}
	if losesValues {
		return ErrMaxAgeZero
	}
	return nil
}

// hasNewValues tells a login with MaxAge 0 from a logout. A logout may leave the user in the values,
// reset values and add flashes. If the session has no known user, any other new value may be a login.
func (s *Store) hasNewValues(state *sessionState, session *sessions.Session) bool {
	fields := state.getFields()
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

// destroy ends the session, so that its next save gets a new id.
func (s *Store) destroy(state *sessionState, session *sessions.Session) error {
	if err := s.core.Destroy(state.ctx, session.ID); err != nil {
		return err
	}
	if session.ID != unloadedID {
		session.ID = ""
	}
	return nil
}

// Renew ends a session's id, and the next save keeps its values under a new one. Call it at each login.
func (s *Store) Renew(r *http.Request, session *sessions.Session) error {
	state := s.stateOf(r, session)
	state.setFields(nil)
	return s.destroy(state, session)
}

// Delete ends a session, and removes its cookie and its values.
func (s *Store) Delete(r *http.Request, w http.ResponseWriter, session *sessions.Session) error {
	if session.ID == unloadedID {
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
