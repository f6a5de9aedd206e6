package cloakroom

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/http"
	"reflect"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// Store has the calls for a user's devices. [Manager] and the drop-in stores embed it. The calls work
// with any context, and recognize a request's own device by its context. The user "" has no devices.
type Store struct {
	client    redis.UniversalClient
	namespace string
	meta      func(*http.Request) map[string]string
	takeOver  *TakeOver
	oldPrefix string                                      // the default for TakeOver.Key
	encode    func(key string, value any) (string, error) // for UpdateAllDevices
}

func newStore(s Store) *Store {
	if s.client == nil || s.namespace == "" || s.takeOver != nil && s.takeOver.Since.IsZero() {
		panic("cloakroom: a client and the option Namespace are required, and TakeOver needs Since")
	}
	return &s
}

// Device is a session of a user.
type Device struct {
	Handle  string            `json:"handle"`  // the session's public name, which is safe to show
	Current bool              `json:"current"` // whether this is the request's own session
	Meta    map[string]string `json:"meta"`    // by default, "agent" and "ip"
	Created time.Time         `json:"created"`
	Seen    time.Time         `json:"seen"`             // its last recorded use
	End     time.Time         `json:"end"`              // when it ends if nobody uses it, or when it has ended
	Reason  string            `json:"reason,omitempty"` // why it has ended, such as "logout" or "cap"
	By      string            `json:"by,omitempty"`     // the account that has revoked or blocked it
}

// stored is a session as a request knows it.
type stored struct {
	id, user, handle string
	version          int64 // the version that the request has read
	fields           Fields
}

// request is what both kinds of store know about a request.
type request struct {
	mu            sync.Mutex
	from          *http.Request // nil outside of HTTP
	sent          string        // the id with which it has arrived
	began         time.Time
	revoked       map[string]time.Time // when it has logged each user out everywhere
	hasBegunLogin bool
}

// visit is a request with its sessions. A context has it under the key of its *Store.
type visit interface {
	base() *request
	handleOf(user string) string
	// end runs a command that ends sessions, and takes note if the request's own is among them.
	end(ctx context.Context, ends func(*stored) bool, run func() error) error
}

func (r *request) base() *request        { return r }
func (r *request) lock() (unlock func()) { r.mu.Lock(); return r.mu.Unlock }

// loginAge returns the option with which the server refuses a login that a revocation has overtaken.
func (r *request) loginAge(user string) newer {
	if own := r.revoked[user]; own.After(r.began) {
		return newer{"AUTHAGE", age{own}}
	}
	return newer{"AUTHAGE", age{r.began}}
}

func (s *Store) visitOf(ctx context.Context) visit {
	if v, ok := ctx.Value(s).(visit); ok {
		return v
	}
	return &Session{}
}

func (s *Store) metaOption(r *http.Request) (words []any) {
	if r != nil && s.meta == nil {
		ip, _, _ := net.SplitHostPort(r.RemoteAddr)
		words = []any{"agent", r.UserAgent(), "ip", ip}
	} else if r != nil {
		for name, value := range s.meta(r) {
			words = append(words, name, value)
		}
	}
	return []any{"META", len(words) / 2, words}
}

func devicesOf(replies []any, current string) (devices []Device) {
	for _, each := range replies {
		reply := named(each)
		device := Device{text(reply["handle"]), reply["handle"] == current, map[string]string{}, timeOf(reply["created"]),
			timeOf(reply["seen"]), timeOf(cmp.Or(reply["ended"], reply["deadline"])), text(reply["reason"]), text(reply["by"])}
		for name, value := range named(reply["meta"]) {
			device.Meta[text(name)] = text(value)
		}
		devices = append(devices, device)
	}
	return devices
}

// Devices lists the user's sessions, the most recently used first.
func (s *Store) Devices(ctx context.Context, user string) ([]Device, error) {
	v := s.visitOf(ctx)
	defer v.base().lock()()
	return s.devices(ctx, user, v.handleOf(user))
}

func (s *Store) devices(ctx context.Context, user, current string) (devices []Device, err error) {
	for cursor, isDone := "0", user == ""; !isDone; isDone = cursor == "0" {
		reply, err := s.call(ctx, "SESSION.LIST", s.namespace, user, "CURSOR", cursor)
		if err != nil {
			return nil, err
		}
		cursor, devices = text(list(reply)[0]), append(devices, devicesOf(list(list(reply)[1]), current)...)
	}
	return devices, nil
}

// EndDevice logs out one of the user's devices, and reports whether it was logged in.
func (s *Store) EndDevice(ctx context.Context, user, handle string) (bool, error) {
	count, err := s.revoke(ctx, user, func(each string) bool { return each == handle }, "HANDLE", 1, handle)
	return count > 0, err
}

// EndOtherDevices logs out all of the user's devices but the request's own, and returns how many.
func (s *Store) EndOtherDevices(ctx context.Context, user string) (int, error) {
	v := s.visitOf(ctx)
	unlock, own := v.base().lock(), v.handleOf(user)
	if unlock(); ctx.Value(s) == nil {
		return 0, errors.New("cloakroom: EndOtherDevices needs the context of a request")
	} else if own == "" {
		return s.EndAllDevices(ctx, user)
	}
	return s.revoke(ctx, user, func(each string) bool { return each != own }, "ALL", "EXCEPTHANDLE", own)
}

// EndAllDevices logs the user out everywhere, and returns the number of devices. It also refuses
// the logins that other requests have begun. The calling request can still log the user in.
func (s *Store) EndAllDevices(ctx context.Context, user string) (int, error) {
	return s.revoke(ctx, user, func(string) bool { return true }, "ALL")
}

func (s *Store) revoke(ctx context.Context, user string, ends func(string) bool, words ...any) (count int, err error) {
	if user == "" {
		return 0, nil
	}
	v := s.visitOf(ctx)
	defer v.base().lock()()
	err = v.end(ctx, func(own *stored) bool { return own.user == user && ends(own.handle) }, func() error {
		reply, err := s.call(ctx, "SESSION.REVOKE", s.namespace, user, words)
		if count = int(number(reply)); err == nil && words[0] == "ALL" && v.base().revoked != nil {
			v.base().revoked[user] = time.Now()
		}
		return err
	})
	return count, err
}

// UpdateAllDevices sets keys in all of the user's sessions, and returns how many it has reached. The value
// nil removes its key. Running requests do not write the old values back. After an error, repeat the call.
func (s *Store) UpdateAllDevices(ctx context.Context, user string, values map[string]any) (int, error) {
	changes := Fields{}
	for key, value := range values {
		field, err := s.encode(key, value)
		if err != nil {
			return 0, err
		} else if changes[key] = field; value == nil {
			changes[key] = ""
		}
	}
	if user == "" || len(changes) == 0 {
		return 0, nil
	}
	count, failure := s.call(ctx, "SESSION.UPDATE", s.namespace, user, "ALL", changes.options())
	devices, err := s.devices(ctx, user, "")
	for _, each := range devices {
		err = cmp.Or(err, s.closeRenewedIDs(ctx, user, each.Handle))
	}
	return int(number(count)), cmp.Or(failure, err)
}

// closeRenewedIDs keeps Node from showing a renewed id the values from before an update.
func (s *Store) closeRenewedIDs(ctx context.Context, user, handle string) error {
	reply, err := s.call(ctx, "SESSION.READ", s.namespace, user, handle)
	if fields := named(named(reply)["fields"]); fields["__proto__"] != nil && fields[replacedField] == nil {
		// Node's own mark tells it which ids were renewed, so any digest will do.
		_, err = s.call(ctx, "SESSION.UPDATE", s.namespace, user, "HANDLE", handle, "FIELDS", 1, replacedField, digestOf(""))
	}
	return err
}

// WhyEnded returns the ended login of the request's cookie, or nil. The policy must have a history.
func (s *Store) WhyEnded(ctx context.Context) (*Device, error) {
	reply, err := s.call(ctx, "SESSION.WHY", s.visitOf(ctx).base().sent, "NS", s.namespace)
	if reply == nil {
		return nil, err
	}
	return &devicesOf([]any{reply}, "")[0], nil
}

// EndedDevices lists the user's ended logins, the newest first. It needs a history too.
func (s *Store) EndedDevices(ctx context.Context, user string) ([]Device, error) {
	if user == "" {
		return nil, nil
	}
	reply, err := s.call(ctx, "SESSION.ENDED", s.namespace, user)
	return devicesOf(list(reply), ""), err
}

// BeginLogin allows a login after another service's password reset. Never call it after a password check.
func (s *Store) BeginLogin(ctx context.Context) {
	r := s.visitOf(ctx).base()
	defer r.lock()()
	r.began, r.hasBegunLogin = time.Now(), true
}

// TakeOver migrates each session from its plain key on the same server at its next request. It keeps its id.
type TakeOver struct {
	Since time.Time // a constant: when the first new worker has started. Later revocations reach the old keys.
	Keep  bool      // leaves the old keys to workers that still run the old store
	// Key returns an id's old key. The default is that of scs's Redis stores, or of gorilla's redistore.
	Key func(id string) string
	// Decode returns an old session's user and values. Only a [Manager] needs it: see [FromSCS].
	Decode func(old []byte) (user string, values map[string]any, err error)
}

// FromSCS returns the [TakeOver.Decode] for scs. The value of userKey, a string or an integer, becomes the user.
func FromSCS(userKey string) func([]byte) (string, map[string]any, error) {
	return func(old []byte) (string, map[string]any, error) {
		var session struct{ Values map[string]any }
		unreadable := gob.NewDecoder(bytes.NewReader(old)).Decode(&session)
		user, err := userID(session.Values[userKey])
		delete(session.Values, userKey)
		return user, session.Values, cmp.Or(unreadable, err)
	}
}

// userID returns "" for a zero value. A JSON codec turns an integer into a float64 or a json.Number.
func userID(value any) (string, error) {
	v := reflect.ValueOf(value)
	switch {
	case value == nil || v.IsZero() || value == json.Number("0"):
		return "", nil
	case v.Kind() == reflect.String:
		return v.String(), nil
	case v.CanInt() || v.CanUint():
		return fmt.Sprintf("%d", value), nil
	case v.CanFloat() && math.Mod(v.Float(), 1) == 0:
		return fmt.Sprintf("%.0f", v.Float()), nil
	}
	return "", fmt.Errorf("cloakroom: the user must be a string or an integer, not a %T", value)
}

// onOldKey sends a command for an id's old key, if sessions migrate.
func (s *Store) onOldKey(ctx context.Context, command, id string) (any, error) {
	if s.takeOver == nil {
		return nil, nil
	} else if s.takeOver.Key != nil {
		return s.call(ctx, command, s.takeOver.Key(id))
	}
	return s.call(ctx, command, s.oldPrefix+id)
}

// retire sends a command that ends an id or its login. The old key must not outlive that.
func (s *Store) retire(ctx context.Context, command, id string, words ...any) (any, error) {
	if _, err := s.onOldKey(ctx, "DEL", id); err != nil {
		return nil, err
	}
	return s.call(ctx, command, id, words, "NS", s.namespace)
}

// migrate moves an old key with convert's command, unless another request has. Read the session afterwards.
func (s *Store) migrate(ctx context.Context, id string, convert func(old []byte, ttl int64) ([]any, error)) (err error) {
	try := func(reply any, failure error) any { err = cmp.Or(err, failure); return reply }
	old := try(s.onOldKey(ctx, "GET", id))
	if old == nil {
		return err
	}
	// Two markers keep a kept key from migrating twice: a session outlasts FLUSHDB, and a key outlasts eviction.
	hash := hex.EncodeToString(hashOf(s.namespace + " " + id))
	ttl, marker, markerKey := number(try(s.onOldKey(ctx, "TTL", id))), "cloakroom.moved.~"+hash, "cloakroom:moved:"+hash
	mark := cmp.Or(try(s.call(ctx, "GET", markerKey)), try(s.call(ctx, "SESSION.LOAD", s.namespace, marker)))
	if err != nil || mark != nil || ttl == 0 || ttl < -1 {
		return err
	} else if ttl == -1 || ttl > secondsMax {
		ttl = secondsMax
	}
	words, invalid := convert([]byte(text(old)), ttl)
	if invalid != nil { // The key stays, since a setting may be at fault. The error's text may quote its data.
		slog.Warn("cloakroom: an old session is unreadable", "error", fmt.Sprintf("%T", invalid))
		return nil
	}
	if _, err = s.call(ctx, append(words, "NX", "AUTHAT", s.takeOver.Since.UnixMilli())...); hasCode(err, refusals...) {
		slog.Warn("cloakroom: an old session cannot migrate", "error", err)
	} else if err != nil {
		return err
	} else if ttl = min(2*ttl+86400, secondsMax); s.takeOver.Keep { // Old workers can extend the key.
		try(s.call(ctx, "SET", markerKey, 1, "EX", ttl))
		if try(s.call(ctx, "SESSION.PUT", s.namespace, marker, "", "NX", "IDLE", ttl, "ABS", secondsMax)); err == nil {
			return nil
		}
	}
	_, err = s.onOldKey(ctx, "DEL", id)
	return err
}
