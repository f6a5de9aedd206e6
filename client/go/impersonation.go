package cloakroom

// "Log in as" in the managed store. See the rule "an impersonated session stays the impersonator's".

import (
	"context"
	"errors"
)

// Impersonate lets the logged-in user act as another, whom [Session.User] then returns. Check first
// that he may. The session stays his device, with his timeouts and all of its values, and its old
// id ends at once. If he already acts as somebody, he stays the impersonator.
//
// Without a login, or if that has ended since the request began, it gives [ErrNoSession]. Like
// [Session.Login], a call that fails discards the unsaved changes.
func (s *Session) Impersonate(ctx context.Context, user string) error {
	if user == "" {
		return errors.New("cloakroom: Impersonate needs a user")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.user == "" {
		return ErrNoSession
	}
	if user == s.user {
		return s.actAs(ctx, "")
	}
	return s.actAs(ctx, user)
}

// StopImpersonating returns to the impersonator's own login, under a new id. It does nothing if
// there is no impersonator, and fails as [Session.Impersonate] does.
func (s *Session) StopImpersonating(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isImpersonated() {
		return nil
	}
	return s.actAs(ctx, "")
}

// Impersonator returns who is acting as [Session.User], or "" if nobody is.
func (s *Session) Impersonator() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isImpersonated() {
		return ""
	}
	return s.user
}

// deleteStoredValues leaves only the values that this request has set and not yet saved.
func (s *Session) deleteStoredValues() {
	for key := range s.fields {
		if _, isChanged := s.changes[key]; !isChanged {
			s.change(key, "")
		}
	}
}

// actAs replaces the id without a grace period, and continues as customer, or for "" as the
// session's owner. It is no login, so it restarts no absolute timeout and meets no session limit.
func (s *Session) actAs(ctx context.Context, customer string) error {
	if s.headersSent {
		return ErrNoCookie
	}
	if err := s.findSecret(ctx); err != nil {
		s.discardChanges()
		return err
	}
	options := []any{"GRACE", 0, noReuse}
	if customer != s.actingAs {
		options = append(options, "META", 1, actingAsMeta, customer)
	}
	newID, isDerived := s.chooseID(s.user, "as "+customer)
	_, err := s.replaceID(ctx, newID, s.manager.lifetimeChanges(s.lifetime()), options...)
	if isDerived && errors.Is(err, ErrNoSession) {
		err = s.joinDuplicate(ctx, s.user, newID) // A double click has sent the form twice.
	}
	if err != nil {
		s.discardChanges()
		return err
	}
	s.actingAs = customer
	return nil
}
