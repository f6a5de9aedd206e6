package cloakroom

import (
	"context"
	"errors"
)

// Logout ends the session with its values, even under a renewed id. A later Set begins a new
// session.
func (s *Session) Logout(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.logOut(ctx)
}

func (s *Session) logOut(ctx context.Context) error {
	id := s.id
	if id == "" && s.cookieWasRefused {
		// Another request renewed the id just before this one arrived. The old id has opened no
		// session, but can still end it. See the rule "a logout ends all ids".
		id = s.cookieID
	}
	if id == "" {
		s.forgetSession()
		return nil
	}

	hasEnded, err := s.manager.destroy(ctx, id)
	if err != nil {
		return err
	}
	s.forgetSession()
	// If nothing has ended, another request may have logged the browser in again meanwhile, and
	// that cookie must not be deleted. See the rule "a late response keeps the newer cookie".
	if hasEnded {
		s.mustSendCookie = true
	}
	return nil
}

// destroy ends a session, even if its id has been renewed, and reports whether there was one.
func (m *Manager) destroy(ctx context.Context, id string) (bool, error) {
	if err := m.deleteOldKey(ctx, id); err != nil {
		return false, err
	}
	count, err := m.call(ctx, "SESSION.DESTROY", id, "FOLLOW", "NS", m.namespace)
	if err != nil {
		return false, err
	}
	return asInt(count) > 0, nil
}

// forgetSession continues the request without a session.
func (s *Session) forgetSession() {
	s.storedSession = storedSession{}
	s.changes = Fields{}
	s.unconfirmedID = ""
	s.hasLateSession = false
	s.isPassive = false
}

// RemoveUser ends the login, but keeps the id and the values.
func (s *Session) RemoveUser(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.id == "" && s.cookieWasRefused {
		return s.logOut(ctx) // A replaced id can end the login only together with its session.
	}
	if s.user == "" {
		return nil
	}

	if err := s.manager.deleteOldKey(ctx, s.id); err != nil {
		return err
	}
	version, err := s.writeChanges(ctx, "LOGOUT", "IDLE", s.lifetime().cookieSeconds(), "ABS", secondsMax)
	if errors.Is(err, ErrNoSession) {
		return s.finishRefusedRemoval(ctx)
	}
	if err != nil {
		return err
	}
	s.user = ""
	s.loginMeta = loginMeta{}
	s.version = version
	return nil
}

// finishRefusedRemoval completes a RemoveUser whose write the server has refused.
//
// If the session is anonymous by now, the user was removed by another request, or by an attempt
// whose reply was lost. Otherwise the session has ended or has a newer id, and only a full logout
// makes sure that the login does not go on.
func (s *Session) finishRefusedRemoval(ctx context.Context) error {
	found, err := s.manager.peek(ctx, s.id)
	if err != nil {
		return err
	}
	isAnonymous := found.status == idCurrent && found.session.user == ""
	if !isAnonymous {
		return s.logOut(ctx)
	}
	s.user = ""
	s.loginMeta = found.session.loginMeta
	s.version = found.session.version
	return nil
}

// handleOf implements [activeRequest].
func (s *Session) handleOf(user string) string {
	if user != s.user {
		return ""
	}
	return s.handle
}

// mayHideLogin implements [activeRequest].
func (s *Session) mayHideLogin(ctx context.Context, mayNameUser func(string) bool) (bool, error) {
	if s.id == "" || s.user != "" {
		return false, nil
	}
	found, err := s.manager.peek(ctx, s.id)
	for name, field := range found.session.fields {
		if !isPrivate(name) && mayNameUser(field) {
			return found.status == idCurrent && found.session.user == "", err
		}
	}
	return false, err
}

// endSessions implements [activeRequest]. Ending the request's own device is a logout.
func (s *Session) endSessions(_ context.Context, covers func(*storedSession) bool, send func() error) error {
	if err := send(); err != nil {
		return err
	}
	if covers(&s.storedSession) {
		s.forgetSession()
		s.mustSendCookie = true
	}
	return nil
}
