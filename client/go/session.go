package cloakroom

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
)

// Session is one request's view of its session. It is safe for concurrent use. Values are stored as
// JSON. A request saves only the keys that it has changed, and no session is stored until it has a
// value.
type Session struct {
	requestState
	storedSession
	manager *Manager
	changes Fields // not saved yet

	// What the request has brought.
	cookieValue string // an id, or two with idSeparator between them
	isBearer    bool
	secret      []byte // from which a login derives its id, once findSecret has run
	// cookieWasRefused is true if the cookie id had a live session that it could not open, because
	// the id had just been replaced or the session is bound to a device.
	cookieWasRefused   bool
	cookieWasAnonymous bool // whether the cookie id has opened an anonymous session
	// hasLateSession is true while the request has an anonymous session that it has started although
	// it is late. See double_click.go.
	hasLateSession bool

	// What the response will carry.
	hasEndedOthers bool   // whether the request has ended the other devices: see endCopies
	hasLoggedIn    bool   // whether a login of this request has ended all earlier ids
	unconfirmedID  string // the new id of a login or renewal whose reply was lost
	mustSendCookie bool   // whether it must set the cookie, or without an id delete it
	headersSent    bool   // whether it is too late for that
}

// User returns who is logged in, or "" if nobody is. After [Session.Impersonate], it returns whom he
// acts as.
func (s *Session) User() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isImpersonated() {
		return s.actingAs
	}
	return s.user
}

// IsBearer reports whether the request uses [Options.Bearer] in place of the cookie, and so needs
// no CSRF check.
func (s *Session) IsBearer() bool { return s.isBearer }

// Keys returns the keys that have a value, in sorted order.
func (s *Session) Keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := slices.Sorted(maps.Keys(s.values()))
	isUnreadable := func(key string) bool { return !json.Valid([]byte(s.field(key))) }
	return slices.DeleteFunc(keys, isUnreadable)
}

// Get returns the value of a key. It returns false if there is none, or if it does not fit into T.
func Get[T any](s *Session, key string) (T, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var value T
	if err := json.Unmarshal([]byte(s.field(key)), &value); err != nil {
		var zero T
		return zero, false
	}
	return value, true
}

// Pop is like [Get], but also deletes the key. Use it for flash messages.
func Pop[T any](s *Session, key string) (T, bool) {
	defer s.Delete(key)
	return Get[T](s, key)
}

// Set stores a copy of value. It fails if that has no JSON encoding, if the key is reserved, or
// with [ErrNoCookie].
func (s *Session) Set(key string, value any) error {
	field, err := encodeJSON(key, value) // It may call the application, so the lock comes later.
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.id == "" && s.headersSent {
		return ErrNoCookie
	}
	if err != nil {
		return err
	}
	s.change(key, field)
	return nil
}

// Delete removes keys. To remove all values but keep the login, pass [Session.Keys].
func (s *Session) Delete(keys ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range keys {
		s.change(key, "")
	}
}

// Increment adds to an integer at once, so that concurrent requests lose no count, and returns the
// sum. A missing key counts as 0. After a connection error, it may have taken effect.
func (s *Session) Increment(ctx context.Context, key string, by int64) (int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known, err := strconv.ParseInt(cmp.Or(s.field(key), "0"), 10, 64)
	if err != nil || isPrivate(key) {
		return 0, errors.New("cloakroom: the key " + strconv.Quote(key) + " is no counter")
	}
	expected := known + by
	if s.id == "" {
		s.change(key, strconv.FormatInt(expected, 10))
		return expected, s.save(ctx)
	}

	if err := s.save(ctx); err != nil {
		return 0, err
	}
	reply, err := s.manager.call(ctx, "SESSION.INCR", s.id, key, by, "FOLLOW", "NS", s.manager.namespace)
	if err != nil {
		return 0, err
	}
	if s.isPassive {
		s.isPassive = false
		s.manager.warnOfPassiveChange(key)
	}
	sum := asInt(reply)
	if sum != expected {
		// Another request has changed the counter. If it has also renewed the id, this request must
		// not learn what it has stored. See the rule "a renewal hides new data".
		isCurrent := s.hasCurrentID(ctx)
		if !isCurrent {
			sum = expected
		}
	}
	s.fields[key] = strconv.FormatInt(sum, 10)
	return sum, nil
}

// field returns the JSON of a key as the application sees it, or "".
func (s *Session) field(key string) string {
	if isPrivate(key) {
		return ""
	}
	if field, isChanged := s.changes[key]; isChanged {
		return field
	}
	return s.fields[key]
}

// change records a new field for the next save. "" deletes the key.
func (s *Session) change(key, field string) {
	if isPrivate(key) {
		return
	}
	if field == s.fields[key] {
		delete(s.changes, key)
		return
	}
	s.changes[key] = field
}

// values returns a copy of the application's fields, with the unsaved changes.
func (s *Session) values() Fields {
	values := s.fields.with(s.changes)
	maps.DeleteFunc(values, func(key, _ string) bool { return isPrivate(key) })
	return values
}
