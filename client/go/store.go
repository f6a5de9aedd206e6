package cloakroom

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// Store has the calls for a user's devices. [Manager] and the drop-in stores embed it. The calls
// work with any context, and recognize a request's own device by its context. The user "" has no
// devices.
type Store struct {
	client    redis.UniversalClient
	namespace string
	meta      func(*http.Request) map[string]string
	passive   func(*http.Request) bool
	takeOver  *TakeOver
	oldPrefix string // of the plain keys, unless TakeOver.Key is set
	// encode returns the field for a value that UpdateAllDevices sets.
	encode func(key string, value any) (string, error)
	// knowsNoUsers is true for a drop-in store without UserKey, all of whose sessions are anonymous.
	knowsNoUsers bool

	suspects        suspects
	explainDeniedAt atomic.Pointer[time.Time] // when the account was last refused SESSION.EXPLAIN
	hasSeenUser     atomic.Bool               // whether it has met a user's session, so the site records logins
	passiveWarning  sync.Once
}

// warnOfPassiveChange logs, once, the keys by which a passive request has become an ordinary one.
func (s *Store) warnOfPassiveChange(keys ...string) {
	if len(keys) == 0 {
		return
	}
	s.passiveWarning.Do(func() {
		slices.Sort(keys)
		slog.Warn("cloakroom: a passive request has changed the session, and so counts as activity",
			"keys", strings.ReplaceAll(strings.Join(keys, ", "), "\x00", "")) // See fieldName.
	})
}

// noteUser records what a session that has been read or stored tells about the site.
func (s *Store) noteUser(session storedSession) storedSession {
	if session.user != "" && !s.hasSeenUser.Load() {
		s.hasSeenUser.Store(true)
	}
	return session
}

// mustBeValid panics if a required option is missing or invalid.
func (s *Store) mustBeValid() {
	lacksSince := s.takeOver != nil && s.takeOver.Since.IsZero()
	if s.client == nil || s.namespace == "" || lacksSince {
		panic("cloakroom: a client and the option Namespace are required, and TakeOver needs Since")
	}
	// A revocation before Since would miss the sessions that have not migrated.
	if s.takeOver != nil && s.takeOver.Since.After(time.Now()) {
		panic("cloakroom: TakeOver.Since must not be in the future: " + s.takeOver.Since.String())
	}
}

// newRequestState begins a request. Outside of HTTP, r is nil.
func (s *Store) newRequestState(r *http.Request) requestState {
	return requestState{
		httpRequest: r,
		isPassive:   r != nil && s.passive != nil && s.passive(r),
		began:       time.Now(),
		revokedAt:   map[string]time.Time{},
	}
}

// storedSession is a session as a request has last read or written it.
//
// A session has two names. Its id is the secret in the cookie. A login or renewal replaces the id.
// After a user's renewal, the replaced id is also called superseded: running requests can still save
// under it for gracePeriod. Any other replaced id ends at once.
//
// Its handle is the public name in the list of devices, and opens nothing. It stays when the server
// replaces the id. It changes when a login ends but the id stays, as when the user is removed or
// another takes her place. So the same id with another handle means that the login has ended.
type storedSession struct {
	id      string // "" if there is no session
	user    string // its owner, even while he acts as another. "" if the session is anonymous.
	handle  string
	version int64 // as of the request's read. Its own saves do not advance it.
	fields  Fields
	loginMeta

	isExtensionDue bool // in a drop-in store: whether a save would have extended it when it was read
}

// isImpersonated reports whether the session's owner acts as another user. An anonymous session
// may still have the meta of an impersonation that has ended.
func (s *storedSession) isImpersonated() bool {
	return s.user != "" && s.actingAs != ""
}

// requestState is what both kinds of store remember about a request, beside its sessions.
type requestState struct {
	mu            sync.Mutex           // guards the request's state and its sessions
	httpRequest   *http.Request        // nil outside of HTTP
	cookieID      string               // the id with which the request has arrived
	isPassive     bool                 // whether it is marked as passive, and has changed no session so far
	began         time.Time            // when it has arrived, or has last called BeginLogin
	hasBegunLogin bool                 // whether it has called BeginLogin
	revokedAt     map[string]time.Time // by user: when it has ended all devices, or all others
	isRefused     atomic.Bool          // whether the server has refused one of its logins
}

func (r *requestState) state() *requestState { return r }

// activeRequest is a request as the device calls see it: a [Session] or a [dropInRequest].
// A context has it under the key of its *Store. Lock its state before calling the other methods.
type activeRequest interface {
	state() *requestState
	// handleOf returns the handle of the request's session if that is the user's, or else "".
	handleOf(user string) string
	// mayHideLogin reports whether the request's stored session still exists, with no user but a field
	// for which mayNameUser is true.
	mayHideLogin(ctx context.Context, mayNameUser func(field string) bool) (bool, error)
	// endSessions calls send, which ends the sessions for which covers is true. If the request's
	// own session is among them, the request remembers that.
	endSessions(ctx context.Context, covers func(*storedSession) bool, send func() error) error
}

// requestOf returns the request of a context. Any other context acts as one without a session.
func (s *Store) requestOf(ctx context.Context) activeRequest {
	if request, ok := ctx.Value(s).(activeRequest); ok {
		return request
	}
	return &Session{requestState: s.newRequestState(nil)}
}

// BeginLogin allows a login after another service's password reset. Never call it after a password
// check.
func (s *Store) BeginLogin(ctx context.Context) {
	state := s.requestOf(ctx).state()
	state.mu.Lock()
	defer state.mu.Unlock()
	state.began = time.Now()
	state.hasBegunLogin = true
}

// authAgeOption returns the option that upholds the rule "a revocation refuses earlier logins".
//
// A request checks the old password, and another one then resets it and logs the user out
// everywhere. When the first request stores its login, the server sees from AUTHAGE that it began
// before the revocation, and refuses. A request that has itself revoked the user's sessions may log
// in afterwards, so its age counts from then.
func (r *requestState) authAgeOption(user string) []any {
	since := r.began
	if revokedAt := r.revokedAt[user]; revokedAt.After(since) {
		since = revokedAt
	}
	return []any{"AUTHAGE", loginAge{since: since}}
}

// loginAge is the argument of AUTHAGE. It is computed when go-redis writes it to a connection, so
// it includes the wait for that connection and all earlier attempts.
type loginAge struct{ since time.Time }

func (a loginAge) MarshalBinary() ([]byte, error) {
	return strconv.AppendInt(nil, time.Since(a.since).Milliseconds(), 10), nil
}
