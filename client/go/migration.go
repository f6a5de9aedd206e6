package cloakroom

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/hex"
	"fmt"
	"log/slog"
	"time"
)

// TakeOver migrates each session from its plain key on the same server at its next request.
// The session keeps its id.
type TakeOver struct {
	// Since is a constant: when the first new worker has started. Later revocations reach the old keys.
	Since time.Time
	// Keep leaves the old keys to workers that still run the old store.
	Keep bool
	// Key returns an id's old key. The default is that of scs's Redis stores, or of gorilla's redistore.
	Key func(id string) string
	// Decode returns an old session's user and values. Only a [Manager] needs it: see [FromSCS].
	Decode func(old []byte) (user string, values map[string]any, err error)
}

// FromSCS returns the [TakeOver.Decode] for scs. The value of userKey, a string or an integer,
// becomes the user.
func FromSCS(userKey string) func([]byte) (string, map[string]any, error) {
	return func(old []byte) (string, map[string]any, error) {
		var session struct{ Values map[string]any }
		decodeErr := gob.NewDecoder(bytes.NewReader(old)).Decode(&session)
		user, userErr := userID(session.Values[userKey])
		delete(session.Values, userKey)
		if decodeErr != nil {
			return user, session.Values, decodeErr
		}
		return user, session.Values, userErr
	}
}

// oldKey returns the plain key in which the old store has kept a session.
func (s *Store) oldKey(id string) string {
	if s.takeOver.Key != nil {
		return s.takeOver.Key(id)
	}
	return s.oldPrefix + id
}

// deleteOldKey deletes an id's plain key, if sessions migrate. It must precede each command that
// ends the id or its login. Otherwise old workers would still accept the id.
func (s *Store) deleteOldKey(ctx context.Context, id string) error {
	if s.takeOver == nil {
		return nil
	}
	_, err := s.call(ctx, "DEL", s.oldKey(id))
	if isDiskFull(err) {
		// A full disk refuses this even if there is no such key, which must not prevent a logout.
		if data, readErr := s.call(ctx, "GET", s.oldKey(id)); data == nil {
			return readErr
		}
	}
	return err
}

// oldSession is the content of a plain key.
type oldSession struct {
	id         string
	data       []byte
	ttlSeconds int64 // from 1 to secondsMax
}

// migrate moves a session out of its plain key, if there is one that has not migrated before.
// convert returns the command that stores it. Read the session afterwards.
func (s *Store) migrate(ctx context.Context, id string, convert func(context.Context, *oldSession) ([]any, error)) error {
	invariant(s.takeOver != nil, "only a store with TakeOver migrates")
	old, err := s.readOldSession(ctx, id)
	if err != nil {
		return err
	}
	if old == nil {
		return nil
	}
	command, err := convert(ctx, old)
	if err != nil {
		// The key stays, since a setting may be at fault. The error's text may quote its data.
		slog.Warn("cloakroom: an old session is unreadable", "error", fmt.Sprintf("%T", err))
		return nil
	}

	// Two requests may migrate the same key at once. With NX, the second leaves the first one's
	// session as it is. With AUTHAT, the server refuses a user who was logged out everywhere while
	// the session was still in its plain key.
	command = append(command, "NX", "AUTHAT", s.takeOver.Since.UnixMilli())
	_, err = s.call(ctx, command...)
	if isRefusal(err) {
		slog.Warn("cloakroom: an old session cannot migrate", "error", err)
		return s.deleteOldKey(ctx, id)
	}
	if err != nil {
		return err
	}

	if !s.takeOver.Keep {
		return s.deleteOldKey(ctx, id)
	}
	if err := s.markMigrated(ctx, old); err != nil {
		return s.deleteOldKey(ctx, id) // Without its markers, the key could migrate again.
	}
	return nil
}

// readOldSession returns nil if the id has no plain key, or if that has migrated before.
func (s *Store) readOldSession(ctx context.Context, id string) (*oldSession, error) {
	data, err := s.call(ctx, "GET", s.oldKey(id))
	if err != nil {
		return nil, err
	}
	if data == nil {
		return nil, nil
	}
	ttlReply, ttlErr := s.call(ctx, "TTL", s.oldKey(id))
	hasMigrated, markerErr := s.hasMigrated(ctx, id)
	if ttlErr != nil {
		return nil, ttlErr
	}
	if markerErr != nil {
		return nil, markerErr
	}

	const noExpiry = -1
	ttl := asInt(ttlReply)
	if ttl == noExpiry {
		ttl = secondsMax
	}
	if hasMigrated || ttl <= 0 {
		return nil, nil
	}
	return &oldSession{id: id, data: []byte(asString(data)), ttlSeconds: min(ttl, secondsMax)}, nil
}

// migrationMarkers are the names of a plain key and of an empty session, each of which shows that
// an id has migrated.
//
// With Keep, the old key outlives the migration. If the new session then ends, the browser's next
// request would migrate the key again and undo the logout. There are two markers, because a session
// outlasts FLUSHDB, and a key outlasts the eviction of sessions.
type migrationMarkers struct {
	key       string
	sessionID string
}

func (s *Store) markersOf(id string) migrationMarkers {
	hash := hex.EncodeToString(hashOf(s.namespace + " " + id))
	return migrationMarkers{key: "cloakroom:moved:" + hash, sessionID: "cloakroom.moved.~" + hash}
}

// hasMigrated reports whether either marker exists.
func (s *Store) hasMigrated(ctx context.Context, id string) (bool, error) {
	markers := s.markersOf(id)
	key, keyErr := s.call(ctx, "GET", markers.key)
	session, sessionErr := s.call(ctx, "SESSION.LOAD", s.namespace, markers.sessionID)
	if keyErr != nil {
		return false, keyErr
	}
	return key != nil || session != nil, sessionErr
}

// markMigrated writes both markers, even if the first fails. They last well beyond the old key,
// because old workers can extend that.
func (s *Store) markMigrated(ctx context.Context, old *oldSession) error {
	markers := s.markersOf(old.id)
	ttl := min(2*old.ttlSeconds+secondsPerDay, secondsMax)
	_, keyErr := s.call(ctx, "SET", markers.key, 1, "EX", ttl)
	_, sessionErr := s.call(ctx, "SESSION.PUT", s.namespace, markers.sessionID, "",
		"NX", "IDLE", ttl, "ABS", secondsMax)
	if keyErr != nil {
		return keyErr
	}
	return sessionErr
}

// migrationCommand returns the command that stores an old session for the managed store.
func (s *Session) migrationCommand(ctx context.Context, old *oldSession) ([]any, error) {
	m := s.manager
	user, values, err := m.takeOver.Decode(old.data)
	if err != nil {
		return nil, err
	}
	fields := Fields{}
	fields.apply(m.lifetimeChanges(m.defaultLifetime()))
	for key, value := range values {
		field, err := encodeJSON(key, value)
		if err != nil {
			return nil, err
		}
		fields[key] = field
	}
	meta := loginMeta{}.changesTo(loginMeta{label: m.labelOf(ctx, user)})
	return []any{
		"SESSION.PUT", m.namespace, old.id, user,
		"IDLE", m.idleSeconds, "ABS", max(m.idleSeconds, old.ttlSeconds),
		metaOption(append(meta, m.deviceMeta(s.httpRequest)...)), fields.options(),
	}, nil
}

// migrationCommand returns the command that stores an old session for a drop-in store.
func (r *dropInRequest[K]) migrationCommand(_ context.Context, old *oldSession) ([]any, error) {
	d := r.store
	values, err := d.format.Unmarshal(old.data)
	if err != nil {
		return nil, err
	}
	fields, err := d.Split(values)
	if err != nil {
		return nil, err
	}
	user, actingAs, err := r.identify(fields)
	if err != nil {
		return nil, err
	}
	meta := loginMeta{}.changesTo(d.metaOfLogin(fields, user, actingAs))
	return []any{
		"SESSION.SAVE", d.namespace, old.id, "IDLE", old.ttlSeconds, r.userOption(user, meta), fields.options(),
	}, nil
}
