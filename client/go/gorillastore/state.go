package gorillastore

import (
	"context"
	"net/http"
	"runtime"
	"sync"
	"weak"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"github.com/gorilla/sessions"
)

// sessionState is what the store knows about a session that New has returned. Libraries such as
// authboss save without a request, so the request's context cannot carry it.
//
// The application gets a pointer to the field session, which keeps the whole state alive.
// Store.states leads back from that pointer to the state, and keeps neither alive.
type sessionState struct {
	session sessions.Session
	ctx     context.Context  // of the request that has loaded the session
	mu      sync.Mutex       // guards fields, because goroutines may save a session at the same time
	fields  cloakroom.Fields // as last loaded or saved
}

func (s *sessionState) getFields() cloakroom.Fields {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fields
}

func (s *sessionState) setFields(fields cloakroom.Fields) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fields = fields
}

// newState returns the state of an empty session. As in redistore, a canceled request can still use it.
func (s *Store) newState(r *http.Request, name string) *sessionState {
	s.begin(r)
	state := &sessionState{session: *sessions.NewSession(s, name), ctx: context.WithoutCancel(r.Context())}
	state.session.Options = new(*s.Options)
	state.session.IsNew = true

	key := weak.Make(&state.session)
	s.states.Store(key, weak.Make(state))
	runtime.AddCleanup(state, s.states.Delete, any(key))
	return state
}

// stateOf returns a session's state, or a temporary one if the application has made the session.
// r may be nil.
func (s *Store) stateOf(r *http.Request, session *sessions.Session) *sessionState {
	if found, ok := s.states.Load(weak.Make(session)); ok {
		defer runtime.KeepAlive(session)
		return found.(weak.Pointer[sessionState]).Value()
	}
	if r == nil {
		return &sessionState{ctx: context.Background()}
	}
	if session.ID == "" {
		s.begin(r)
	}
	return &sessionState{ctx: context.WithoutCancel(r.Context())}
}
