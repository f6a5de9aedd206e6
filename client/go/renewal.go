package cloakroom

// Renewals, and the steps with which both they and logins give a session a new id.

import (
	"context"
	"crypto/rand"
	"errors"
)

// Renew replaces the id, unless another request just has. Running requests can still save under a
// user's old id for 10 seconds, but new ones get no session. Grant a privilege with Reauth instead.
// Like [Session.Login], a renewal that fails discards the unsaved changes.
func (s *Session) Renew(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.id == "" {
		return nil
	}
	if s.headersSent {
		return ErrNoCookie
	}
	err := s.renew(ctx)
	if err != nil {
		s.discardChanges()
	}
	return err
}

func (s *Session) renew(ctx context.Context) error {
	private := s.manager.lifetimeChanges(s.lifetime())
	if s.user == "" {
		// An anonymous session stays in its slot, and its old id ends at once.
		_, err := s.replaceID(ctx, randomID(s.id), private, "GRACE", 0)
		return err
	}

	private[replacedField] = addReplacedID(s.fields[replacedField], s.id)
	_, err := s.replaceID(ctx, randomID(s.user), private, "GRACE", gracePeriod.Milliseconds())
	if !errors.Is(err, ErrNoSession) {
		return err
	}
	// Either the login has ended, which is an error, or another request has renewed the id first.
	// In that case, this request keeps the old id, saves under it, and sends no cookie.
	// See the rule "a superseded request can finish".
	_, err = s.followLogin(ctx, "NODATA")
	return err
}

// endCopies replaces the id of a request that has ended the user's other devices, by the rule "other
// devices include copies". It waits for the response, because a login may replace the id instead.
func (s *Session) endCopies(ctx context.Context) error {
	isDue := s.hasEndedOthers && !s.hasLoggedIn && s.user != ""
	if !isDue || s.headersSent || isWebSocket(s.httpRequest) {
		return nil
	}
	unconfirmedID, mustSendCookie := s.unconfirmedID, s.mustSendCookie
	_, err := s.replaceID(ctx, randomID(s.user), s.manager.lifetimeChanges(s.lifetime()),
		"GRACE", 0, noReuse, "META", 1, reconnectMeta, rand.Text()[:8])
	if isRefusal(err) || isDiskFull(err) || hasCode(err, "OOM", "NOPERM") {
		s.unconfirmedID, s.mustSendCookie = unconfirmedID, mustSendCookie
		return nil
	}
	return err
}

// replaceID moves the session to newID. The same SESSION.ROTATE stores the unsaved changes and the
// given changes to private fields, so the old id never sees them. If the login or renewal fails in
// the end, discardChanges sees to that.
func (s *Session) replaceID(ctx context.Context, newID string, private Fields, options ...any) (reply any, err error) {
	invariant(!s.headersSent, "a new id needs a cookie")
	if err := s.manager.deleteOldKey(ctx, s.id); err != nil {
		return nil, err
	}
	if s.fields[newestField] != "" {
		private[newestField] = tagOf(newID) // Node would otherwise take the new id for an old one.
	}
	if reply, err = s.write(ctx, "SESSION.ROTATE", private, "TO", newID, options); err != nil {
		s.keepUnconfirmedID(newID, err)
		return nil, err
	}
	s.adoptID(newID)
	return reply, nil
}

// discardChanges drops the unsaved changes after a login or renewal has failed.
//
// A handler sets a role and then logs in, and the login is refused or its reply is lost. The request
// goes on under the old id, where the automatic save would store the role. Whoever has a copy of the
// old cookie would gain it. See the rules "a login ends all earlier ids" and "a renewal hides new
// data".
func (s *Session) discardChanges() {
	clear(s.changes)
}

// adoptID continues the request under a new id that the server has confirmed.
func (s *Session) adoptID(id string) {
	s.id = id
	s.unconfirmedID = ""
	s.cookieWasRefused = false
	s.isPassive = false
	s.mustSendCookie = true
}

// keepUnconfirmedID handles the error of a command that was to store a new id.
//
// Unless the server has refused the command, it may have stored the id and lost only its reply. The
// old id has then ended, and a browser that has no other would be logged out. So the request goes on
// under the old id, but its response sets a cookie with both. The next request finds out which one
// is valid, in [Session.load]. See the rule "a lost reply logs nobody out".
//
// A refusal may also answer a repetition, after the first attempt has stored the id. It is safe to
// forget the id then too. The server accepts a repetition for as long as the id opens its session,
// so a refusal shows that a logout, a revocation, a block or a newer id has made it useless.
func (s *Session) keepUnconfirmedID(id string, err error) {
	if isRefusal(err) {
		return
	}
	s.unconfirmedID = id
	s.mustSendCookie = true
}
