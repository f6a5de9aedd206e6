package cloakroom

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Session is one request's view of its session. It is safe for concurrent use. Values are stored as JSON.
// A request saves only the keys that it has changed, and no session is stored until it has a value.
type Session struct {
	request
	stored
	m           *Manager
	changes     Fields // not saved yet
	presented   string // the cookie's value: an id, or two with "~" between them
	isBearer    bool
	isLate      bool   // whether the presented id was bound, in its grace period, or replaced a moment ago
	unconfirmed string // the new id of a login or renewal whose outcome is unknown
	owesCookie  bool   // whether the response must set the cookie, or without an id delete it
	hasHeaders  bool   // whether it is too late for that
}

// User returns who is logged in, or "" for a visitor.
func (s *Session) User() string { defer s.lock()(); return s.user }

// IsBearer reports whether the request uses [Options.Bearer] in place of the cookie, and so needs no CSRF check.
func (s *Session) IsBearer() bool { return s.isBearer }

// Keys returns the keys that have a value, in sorted order.
func (s *Session) Keys() []string {
	defer s.lock()()
	isUnreadable := func(key string) bool { return !json.Valid([]byte(s.field(key))) }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.values())), isUnreadable)
}

// Get returns the value of a key. It returns false if there is none, or if it does not fit into T.
func Get[T any](s *Session, key string) (T, bool) {
	defer s.lock()()
	var value, zero T
	if json.Unmarshal([]byte(s.field(key)), &value) != nil {
		return zero, false
	}
	return value, true
}

// Pop is like [Get], but also deletes the key. Use it for flash messages.
func Pop[T any](s *Session, key string) (T, bool) { defer s.Delete(key); return Get[T](s, key) }

// Set stores a copy of value. It fails if that has no JSON encoding, if the key is reserved, or with [ErrNoCookie].
func (s *Session) Set(key string, value any) error {
	field, err := encodeJSON(key, value)
	defer s.lock()()
	if s.id == "" && s.hasHeaders {
		return ErrNoCookie
	} else if err == nil {
		s.change(key, field)
	}
	return err
}

// Delete removes keys. To remove all values but keep the login, pass [Session.Keys].
func (s *Session) Delete(keys ...string) {
	defer s.lock()()
	for _, key := range keys {
		s.change(key, "")
	}
}

// Increment adds to an integer at once, so that concurrent requests lose no count, and returns the
// sum. A missing key counts as 0. After a connection error, it may have taken effect.
func (s *Session) Increment(ctx context.Context, key string, by int64) (int64, error) {
	defer s.lock()()
	known, err := strconv.ParseInt(cmp.Or(s.field(key), "0"), 10, 64)
	if err != nil || isPrivate(key) {
		return 0, errors.New("cloakroom: the key " + strconv.Quote(key) + " is no counter")
	} else if s.id == "" {
		s.change(key, strconv.FormatInt(known+by, 10))
		return known + by, s.save(ctx)
	} else if err := s.save(ctx); err != nil {
		return 0, err
	}
	reply, err := s.m.call(ctx, "SESSION.INCR", s.id, key, by, "FOLLOW", "NS", s.m.namespace)
	if err != nil {
		return 0, err
	} else if number(reply) != known+by && !s.hasCurrentID(ctx) {
		reply = known + by // A replaced id must not learn what the renewal has stored.
	}
	s.fields[key] = strconv.FormatInt(number(reply), 10)
	return number(reply), nil
}

// Save stores the changes before the middleware does. Unlike that, it reports [ErrNoSession].
func (s *Session) Save(ctx context.Context) error { defer s.lock()(); return s.save(ctx) }

func (s *Session) field(key string) string {
	if field, isChanged := s.changes[key]; isChanged || isPrivate(key) {
		return field
	}
	return s.fields[key]
}

func (s *Session) change(key, field string) {
	if s.changes[key] = field; field == s.fields[key] || isPrivate(key) {
		delete(s.changes, key)
	}
}

// values returns a copy of the application's fields.
func (s *Session) values() Fields {
	all := Fields{}.with(s.fields).with(s.changes)
	maps.DeleteFunc(all, func(key, _ string) bool { return isPrivate(key) })
	return all
}

// grace is how long running requests can use a renewed id, and how long a new cookie may take to arrive.
const grace = 10 * time.Second

// reading is a session, or the reason why an id opens none although its session lives.
type reading struct {
	stored
	isRefused bool          // the id has been replaced, or the session is bound to a device
	ago       time.Duration // when it was replaced
}

func (m *Manager) read(ctx context.Context, id string, options ...any) (reading, error) {
	reply, err := m.call(ctx, "SESSION.GET", id, "JOINED", "DEVICE", "", newer{"NOGRACE"}, options, "NS", m.namespace)
	if hasCode(err, "REPLACED", "WRONGDEVICE") {
		ms, _, _ := strings.Cut(err.(serverError).detail, " ")
		return reading{isRefused: true, ago: time.Duration(digits(ms)) * time.Millisecond}, nil
	} else if reply == nil {
		return reading{}, err
	}
	items := joined(reply)
	fields := fieldsOf(items[4+2*digits(items[3]):])
	if newest, replaced := fields[newestField], fields[replacedField]; newest != "" && newest != tagOf(id) ||
		replaced != "" && strings.Contains(replaced, digestOf(id)) {
		return reading{isRefused: true}, nil // The server is too old for NOGRACE.
	}
	return reading{stored: stored{id, items[0], items[2], digits(items[1]), fields}}, nil
}

// peek reads a session without extending it, and without counting an old id as reuse.
func (m *Manager) peek(ctx context.Context, id string) (reading, error) {
	return m.read(ctx, id, "NOTOUCH", newer{"NOREUSE"})
}

func (s *Session) hasCurrentID(ctx context.Context) bool {
	found, _ := s.m.peek(ctx, s.id)
	return found.id != "" && found.user == s.user
}

// wasReplaced reports whether the browser has a session that the presented id does not open.
func (s *Session) wasReplaced(ctx context.Context) (bool, error) {
	if s.sent == "" {
		return false, nil
	}
	found, err := s.m.peek(ctx, s.sent)
	return found.isRefused && (found.ago < grace || s.isLate), err
}

func (s *Session) open(ctx context.Context) error {
	var latest reading
	for _, id := range slices.DeleteFunc(strings.SplitN(s.presented, "~", 2), func(id string) bool { return !isID(id) }) {
		found, err := s.m.read(ctx, id, newer{"NOREUSE"})
		if s.m.takeOver != nil && err == nil && found.id == "" && !found.isRefused {
			if err = s.migrate(ctx, id); err == nil {
				found, err = s.m.read(ctx, id, newer{"NOREUSE"})
			}
		}
		if err != nil || found.id != "" {
			s.stored, s.sent = found.stored, id
			return err
		} else if !latest.isRefused || found.isRefused && found.ago < latest.ago {
			s.sent, latest = id, found
		}
	}
	if s.isLate = latest.isRefused; latest.ago < grace {
		return nil
	}
	found, err := s.m.read(ctx, s.sent) // The server now sees the reuse, unless its grace period is longer.
	s.isLate = found.isRefused
	return err
}

func (s *Session) migrate(ctx context.Context, id string) error {
	return s.m.migrate(ctx, id, func(old []byte, ttl int64) ([]any, error) {
		user, values, err := s.m.takeOver.Decode(old)
		fields, idle := Fields{}.with(s.m.usualCookie()), s.m.idleSeconds
		for key, value := range values {
			field, invalid := encodeJSON(key, value)
			fields[key], err = field, cmp.Or(err, invalid)
		}
		return []any{"SESSION.PUT", s.m.namespace, id, user, "IDLE", idle, "ABS", max(idle, ttl),
			s.m.metaOption(s.from), fields.options()}, err
	})
}

func (s *Session) save(ctx context.Context) error {
	if len(s.changes) == 0 {
		return nil
	} else if s.id != "" {
		_, err := s.write(ctx, "SESSION.SET", nil)
		return err
	} else if s.hasHeaders {
		return ErrNoCookie
	} else if isReplaced, err := s.wasReplaced(ctx); isReplaced || err != nil {
		return err // The cookie of a new session would overwrite the newer one.
	}
	// The absolute timeout is the longest, because reads extend the cookie but not that timeout.
	fields, idle := s.values().with(s.m.usualCookie()), s.m.idleSeconds
	reply, err := s.m.call(ctx, "SESSION.ANON", s.m.namespace, "IDLE", idle, "ABS", secondsMax, fields.options())
	if id := text(named(reply)["token"]); err == nil {
		s.stored, s.changes, s.owesCookie = stored{id: id, version: 1, fields: fields}, Fields{}, true
	}
	return err
}

// write sends a SET or ROTATE with the unsaved changes, and with those to private fields.
func (s *Session) write(ctx context.Context, command string, private Fields, words ...any) (any, error) {
	changes := maps.Clone(s.changes)
	maps.Copy(changes, private)
	words = []any{command, s.id, words, changes.options(), newer{"SEEN", s.version}, "NS", s.m.namespace}
	reply, err := s.m.call(ctx, words...)
	if s.user == "" && hasCode(err, "VERCONFLICT") { // After a logout, a write must prove that it has seen that.
		reply, err = s.m.call(ctx, append(words, "IFVER", s.version)...)
	}
	if err == nil {
		s.fields, s.changes = s.fields.with(changes), Fields{}
	}
	return reply, err
}

func (s *Session) lifetime() (lifetime, bool) { return s.fields.lifetime(s.m.idleSeconds) }

// cookie returns the private changes for a cookie that is sent now.
func (m *Manager) cookie(l lifetime, isPersistent bool) Fields {
	if !isPersistent {
		return Fields{lifetimeField: ""}
	}
	encoded, _ := json.Marshal(lifetime{l.MaxAge, m.options.Now().UnixMilli()})
	return Fields{lifetimeField: string(encoded)}
}

func (m *Manager) usualCookie() Fields {
	return m.cookie(lifetime{MaxAge: m.idleSeconds}, !m.options.EndsWithBrowser)
}

// extendCookie resends a cookie that would end well before its session, or has two ids. A failure can wait.
func (s *Session) extendCookie(ctx context.Context) {
	l, isPersistent := s.lifetime()
	isAging := isPersistent && s.m.options.Now().UnixMilli()-l.SentAt > cmp.Or(min(l.MaxAge*50, 60_000), 3600_000)
	if s.id != "" && !s.owesCookie && (isAging && !s.isBearer || s.presented != s.id) {
		_, err := s.write(ctx, "SESSION.SET", s.m.cookie(l, isPersistent))
		s.owesCookie = err == nil && s.hasCurrentID(ctx)
	}
}
