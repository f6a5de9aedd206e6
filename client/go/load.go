package cloakroom

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"
)

// gracePeriod is how long running requests can use a renewed id, and how long a new cookie may take
// to reach the browser.
const gracePeriod = 10 * time.Second

// noReuse is the option that makes the server answer REPLACED to an id that has been replaced and
// has no grace period left. That has two effects:
//
//   - The id does not count as stolen. Without the option, the server applies the policy on-reuse,
//     which can end the session.
//   - SESSION.ROTATE refuses to repeat a rotation. Without the option, the same old and new id
//     succeed again, and store nothing. A duplicate login needs the refusal to learn that it is the
//     second. A command that is resent after a lost reply needs the success, and so omits the option.
const noReuse optional = "NOREUSE"

// idStatus tells what the server knows about an id.
type idStatus int

const (
	idUnknown idStatus = iota // it has no session, or that has ended
	idCurrent                 // it opens its session
	idRefused                 // its session lives, but has a newer id or is bound to a device
)

// lookup is the result of reading an id.
type lookup struct {
	status      idStatus
	session     storedSession // for idCurrent
	replacedAgo time.Duration // for idRefused, if the server has told when the id was replaced
}

// load opens the session of the request's cookie, if there is one.
//
// After a login or renewal whose reply was lost, the cookie has both the new id and the previous
// one, and either may be the valid one. See the rule "a lost reply logs nobody out".
func (s *Session) load(ctx context.Context) error {
	var best lookup // If no id is current, the one that was replaced last counts as the cookie id.
	for _, id := range strings.SplitN(s.cookieValue, idSeparator, 2) {
		if !isID(id) {
			continue
		}
		found, err := s.readOrMigrate(ctx, id)
		if err != nil {
			return err
		}
		if found.status == idCurrent {
			s.cookieID = id
			s.cookieWasAnonymous = found.session.user == ""
			s.storedSession = found.session
			return nil
		}
		wasReplacedLater := found.status == idRefused && found.replacedAgo < best.replacedAgo
		if best.status != idRefused || wasReplacedLater {
			s.cookieID = id
			best = found
		}
	}

	if best.replacedAgo >= gracePeriod {
		// The browser should have had the new cookie long ago, so this may be a stolen copy.
		// A read without NOREUSE lets the server apply its policy for the reuse of old ids.
		var err error
		best, err = s.manager.read(ctx, s.cookieID)
		if err != nil {
			return err
		}
	}
	s.cookieWasRefused = best.status == idRefused
	return nil
}

// readOrMigrate reads one of the cookie's ids. An unknown one may still have a plain key.
func (s *Session) readOrMigrate(ctx context.Context, id string) (lookup, error) {
	m := s.manager
	options := []any{noReuse}
	if s.isPassive {
		options = append(options, "NOTOUCH")
	}
	found, err := m.read(ctx, id, options...)
	if err != nil {
		return lookup{}, err
	}
	if found.status != idUnknown || m.takeOver == nil {
		return found, nil
	}
	if err := m.migrate(ctx, id, s.migrationCommand); err != nil {
		return lookup{}, err
	}
	return m.read(ctx, id, options...)
}

// read looks an id up. With NOGRACE, a superseded id opens no session: see the rule "a renewal
// hides new data". With an empty DEVICE, neither does the id of a session that is bound to a device.
func (m *Manager) read(ctx context.Context, id string, options ...any) (lookup, error) {
	reply, err := m.call(ctx, "SESSION.GET", id, "JOINED", "DEVICE", "", "NOGRACE", options, "NS", m.namespace)
	if hasCode(err, "REPLACED", "WRONGDEVICE") {
		return lookup{status: idRefused, replacedAgo: replacedAgo(err)}, nil
	}
	if err != nil {
		return lookup{}, err
	}
	if reply == nil {
		return lookup{status: idUnknown}, nil
	}
	return lookup{status: idCurrent, session: m.noteUser(parseSession(id, reply))}, nil
}

// parseSession reads the reply to SESSION.GET with JOINED. Its items are the user, the version, the
// handle, the number of meta pairs, those pairs, and the fields.
func parseSession(id string, reply any) storedSession {
	items := splitJoined(reply)
	metaEnd := 4 + 2*parseInt(items[3])
	session := storedSession{
		id:      id,
		user:    items[0],
		version: parseInt(items[1]),
		handle:  items[2],
		fields:  fieldsOf(items[metaEnd:]),
	}
	for pair := range slices.Chunk(items[4:metaEnd], 2) {
		switch pair[0] {
		case actingAsMeta:
			session.actingAs = pair[1]
		case labelMeta:
			session.label = pair[1]
		}
	}
	return session
}

// replacedAgo returns the milliseconds in the error "REPLACED <ms>". Other errors give 0.
func replacedAgo(err error) time.Duration {
	reply, _ := errors.AsType[serverError](err)
	millis, _, _ := strings.Cut(reply.detail, " ")
	return time.Duration(parseInt(millis)) * time.Millisecond
}

// peek looks an id up without extending its session, and without counting an old id as reuse.
func (m *Manager) peek(ctx context.Context, id string) (lookup, error) {
	return m.read(ctx, id, "NOTOUCH", noReuse)
}

// hasCurrentID asks the server whether the session still has this request's id and user.
// An error counts as no.
func (s *Session) hasCurrentID(ctx context.Context) bool {
	found, err := s.manager.peek(ctx, s.id)
	if err != nil {
		return false
	}
	return found.status == idCurrent && found.session.user == s.user
}

// cookieWasReplaced asks the server whether the request is late: another request has replaced its
// cookie id, at most gracePeriod before it arrived or since then. An id that was replaced earlier
// does not count. The cookie of a session that is bound to a device does, because it must not be
// overwritten either.
func (s *Session) cookieWasReplaced(ctx context.Context) (bool, error) {
	if s.cookieID == "" {
		return false, nil
	}
	found, err := s.manager.peek(ctx, s.cookieID)
	if err != nil {
		return false, err
	}
	if found.status != idRefused {
		return false, nil
	}
	// A request that was late when it arrived stays late, however long it runs.
	return found.replacedAgo < gracePeriod || s.cookieWasRefused, nil
}

// followLogin returns the full reply to SESSION.GET for the request's login, even if another
// request has renewed its id. If that login has ended, it returns ErrNoSession.
func (s *Session) followLogin(ctx context.Context, options ...any) (map[any]any, error) {
	invariant(s.user != "", "only a user's session is followed")
	reply, err := s.manager.call(ctx, "SESSION.GET", s.id, "NOTOUCH", "FOLLOW", options,
		"NS", s.manager.namespace)
	if err != nil {
		return nil, err
	}
	session := asMap(reply)
	if session["user"] != s.user {
		return nil, ErrNoSession
	}
	return session, nil
}
