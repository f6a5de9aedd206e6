package cloakroom

import (
	"context"
	"maps"
	"slices"
)

// Save stores the changes before the middleware does. Unlike that, it reports [ErrNoSession].
func (s *Session) Save(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.save(ctx)
}

// save stores the request's changes, if it has any.
//
// If another request has logged the session out since this one read it, the server refuses the
// write, and save returns ErrNoSession. It creates no session in place of the ended one: see the
// rule "what has ended stays ended". The automatic save, [responseWriter.commit], then drops the
// changes.
func (s *Session) save(ctx context.Context) (err error) {
	if len(s.changes) == 0 {
		return nil
	}
	changes, wasPassive := s.changes, s.isPassive
	if s.id == "" {
		err = s.createAnonymous(ctx)
	} else {
		_, err = s.writeChanges(ctx)
	}
	if wasPassive && !s.isPassive {
		s.manager.warnOfPassiveChange(slices.Collect(maps.Keys(changes))...)
	}
	return err
}

// createAnonymous stores the first values of a request that has no session.
func (s *Session) createAnonymous(ctx context.Context) error {
	invariant(s.user == "", "a request without a session has no user")
	if s.headersSent {
		return ErrNoCookie
	}
	wasJustReplaced, err := s.cookieWasReplaced(ctx)
	if err != nil {
		return err
	}
	if wasJustReplaced {
		// The browser sent this request with its old id, just before the response to a login gave
		// it a new one. The cookie of an anonymous session would overwrite that, and log the user
		// out. See the rule "a replaced id starts no session", and double_click.go for its exception.
		mayStart := s.isPageAfterAnonymousLogin(ctx)
		if !mayStart {
			return nil
		}
	}

	m := s.manager
	fields := s.values()
	fields.apply(m.lifetimeChanges(m.defaultLifetime()))
	// The absolute timeout is the longest, because reads extend the cookie but not that timeout.
	reply, err := m.call(ctx, "SESSION.ANON", m.namespace, "IDLE", m.idleSeconds, "ABS", secondsMax,
		fields.options())
	if err != nil {
		return err
	}
	s.storedSession = storedSession{id: asString(asMap(reply)["token"]), version: 1, fields: fields}
	s.changes = Fields{}
	s.isPassive = false
	s.hasLateSession = wasJustReplaced
	s.mustSendCookie = true
	return nil
}

// writeChanges merges the unsaved changes into the stored session, and returns its new version.
// The options are those of SESSION.SET.
func (s *Session) writeChanges(ctx context.Context, options ...any) (version int64, err error) {
	reply, err := s.write(ctx, "SESSION.SET", Fields{}, options...)
	if err != nil {
		return 0, err
	}
	return asInt(reply), nil
}

// write sends SESSION.SET or SESSION.ROTATE with the unsaved changes, and with the given changes to
// private fields. It names no other field: see the rule "saves merge". With SEEN, the server skips
// the keys that UpdateAllDevices has set since this request's read: see the rule "an update of all
// sessions stays".
func (s *Session) write(ctx context.Context, command string, private Fields, options ...any) (any, error) {
	invariant(s.id != "", "a write needs a stored session")
	changes := maps.Clone(s.changes)
	maps.Copy(changes, private)
	args := []any{command, s.id, options, changes.options(), "SEEN", s.version, "NS", s.manager.namespace}
	reply, err := s.manager.call(ctx, args...)
	if s.user == "" && hasCode(err, "VERCONFLICT") {
		// RemoveUser has logged this session out, and the server now accepts only writes that prove
		// with IFVER that they have seen the logout. A request that has found the session anonymous
		// tries that. One that still has the user has read it earlier, and stays refused.
		reply, err = s.manager.call(ctx, append(args, "IFVER", s.version)...)
	}
	if err != nil {
		return nil, err
	}
	s.isPassive = false
	s.fields.apply(changes)
	s.changes = Fields{}
	return reply, nil
}
