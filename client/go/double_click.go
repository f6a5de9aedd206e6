package cloakroom

// The exception to the rule "a replaced id starts no session".
//
// A visitor double-clicks a login form. The first request logs her in and replaces the id, but the
// browser discards its response. The second arrives with the old id, finds no session, and fails its
// CSRF check. She gets a new login form, whose token needs a new session. So a visitor's login leaves
// a login marker, which lets such a page start one. Nothing else may: a background request's cookie
// would overwrite that of a login which the browser has received.

import (
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"slices"
	"strings"
)

// loginMarkerID returns the id of the marker for the request's cookie id. All packages compute the same.
// Its hash tag keeps it in the visitor's shard, because any other may be down.
func (s *Session) loginMarkerID() string {
	hash := hex.EncodeToString(hashOf(s.manager.namespace + "\x00" + s.cookieID))
	return "~login:" + hash + "{" + s.cookieID + "}"
}

// markAnonymousLogin writes the login marker, if a browser has logged in with the id of an anonymous
// session. The marker is a tombstone, so it is in no count of sessions, and no cookie can open it.
// Errors are ignored: the login is stored, and late pages then merely start no session.
func (s *Session) markAnonymousLogin(ctx context.Context, l *login) {
	if !s.cookieWasAnonymous || s.isBearer || l.isReauth {
		return
	}
	m := s.manager
	// The second click cancels the first request, just when the marker is needed.
	ctx = context.WithoutCancel(ctx)
	marker := s.loginMarkerID()
	put := []any{"SESSION.PUT", m.namespace, marker, "", "NX", "IDLE", seconds(gracePeriod)}
	m.callAfter(ctx, put, "SESSION.DESTROY", marker, "NS", m.namespace)
}

// isPageAfterAnonymousLogin reports whether a late request may start a session after all. One that
// has read its session before the login replaced the id may not. An error counts as no.
func (s *Session) isPageAfterAnonymousLogin(ctx context.Context) bool {
	r := s.httpRequest
	if !s.cookieWasRefused || s.isBearer || isWebSocket(r) || isBackgroundRequest(r.Header) {
		return false
	}
	m := s.manager
	// This PUT creates nothing, and only a tombstone makes it fail with NOSESSION.
	_, err := m.call(ctx, "SESSION.PUT", m.namespace, s.loginMarkerID(), "", "XX")
	return errors.Is(err, ErrNoSession)
}

// isBackgroundRequest reports whether the headers show that the user will not see the response as a
// page. Turbo and Inertia fetch their pages with a script, but ask for HTML. Some clients send none
// of these headers, and count as pages.
func isBackgroundRequest(header http.Header) bool {
	valueOf := func(name string) string { return strings.Join(header.Values(name), ", ") }
	for _, name := range []string{"Sec-Purpose", "Purpose", "X-Sec-Purpose"} {
		if strings.Contains(valueOf(name), "prefetch") {
			return true
		}
	}
	accept := valueOf("Accept")
	if strings.Contains(accept, "html") {
		return false
	}
	isForPartOfPage := !slices.Contains([]string{"", "document", "frame", "iframe"}, valueOf("Sec-Fetch-Dest"))
	isFromScript := valueOf("X-Requested-With") == "XMLHttpRequest"
	wantsOtherType := accept != "" && accept != "*/*"
	return isForPartOfPage || isFromScript || wantsOtherType
}

// joinDuplicateFromLateSession is joinDuplicate for a late request that has started an anonymous
// session before its login, as by counting the attempt. That session has only this request's values.
// They move to the duplicate's session with the next save.
func (s *Session) joinDuplicateFromLateSession(ctx context.Context, l *login) error {
	if !s.canDeriveID() {
		return ErrNoSession
	}
	previousID := s.id
	values := s.values()
	if err := s.joinDuplicate(ctx, l.user, s.derivedID(l.user, l.purpose())); err != nil {
		return err
	}
	s.changes = values
	s.manager.destroy(ctx, previousID) // No browser has its id, so after an error it just expires.
	return nil
}
