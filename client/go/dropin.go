package cloakroom

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// DropInOptions configure the drop-in stores scsstore and gorillastore.
type DropInOptions struct {
	// UserKey names the value that tells who is logged in. It enables the device calls, session
	// limits and blocks. The value must be a string or an integer, unless UserID is set.
	UserKey string
	// UserID returns the id in any other value of UserKey, such as a struct or a UUID.
	UserID func(value any) string
	// ImpersonatorKey names the value that tells who acts as that user, as after "log in as". The
	// session then stays his device. It is an id, or has the type of UserKey's value, unless
	// ImpersonatorID is set.
	ImpersonatorKey string
	// ImpersonatorID returns the id in any other value of ImpersonatorKey, such as a signed token. It
	// is not called for a zero value, nor again during an impersonation or after the return. An error
	// or a panic fails the save. So does "", if the save passes the session to another user.
	ImpersonatorID func(value any) (string, error)
	// LabelKey names a string, such as an email, by which the console shows and finds the user. It is
	// read when a login is saved.
	LabelKey string
	// Passive selects the requests that are no activity, such as polling. Their saves neither extend
	// the session nor set its cookie, unless they change a value. The first such change is logged. It
	// is called before the request is routed.
	Passive func(*http.Request) bool

	Namespace string                                // required
	Meta      func(*http.Request) map[string]string // as in Options
	TakeOver  *TakeOver
}

// Library describes a session library, whose keys have the type K, to a [DropIn].
type Library[K comparable] struct {
	Marshal   func(values map[K]any) ([]byte, error)
	Unmarshal func(data []byte) (map[K]any, error)
	IsGob     bool   // strings, ints and bools can then be stored as plain JSON, which is much faster
	OwnKey    string // a key that every session has, if any
	OldPrefix string // of the keys of the library's Redis store
}

// DropIn is the core of scsstore and gorillastore. It stores sessions whose ids and cookie belong to
// another library.
//
// Such a library only loads, saves and destroys. Its login is a Destroy of the old id and a Save
// under a new one, or just a Save in which the value of UserKey has changed.
type DropIn[K comparable] struct {
	*Store
	options      DropInOptions
	format       Library[K]
	beginWarning sync.Once
}

// NewDropIn returns a DropIn, and sends no command. It panics if an option is invalid.
func NewDropIn[K comparable](client redis.UniversalClient, o DropInOptions, library Library[K]) *DropIn[K] {
	d := &DropIn[K]{options: o, format: library}
	d.Store = &Store{
		client:    client,
		namespace: o.Namespace,
		meta:      o.Meta,
		passive:   o.Passive,
		takeOver:  o.TakeOver,
		oldPrefix: library.OldPrefix,
		encode:    d.encodeUpdate,

		knowsNoUsers: o.UserKey == "",
	}
	d.mustBeValid()
	o.mustBeValid()
	return d
}

// mustBeValid panics if an option that only the drop-in stores have is invalid.
func (o *DropInOptions) mustBeValid() {
	if o.UserKey == "" && (o.ImpersonatorKey != "" || o.LabelKey != "") {
		panic("cloakroom: the options ImpersonatorKey and LabelKey need UserKey")
	}
	if o.UserKey != "" && o.ImpersonatorKey == o.UserKey {
		panic("cloakroom: the option ImpersonatorKey must differ from UserKey")
	}
	if o.ImpersonatorID != nil && o.ImpersonatorKey == "" {
		panic("cloakroom: the option ImpersonatorID needs ImpersonatorKey")
	}
}

// encodeUpdate returns the field for a value that UpdateAllDevices sets.
func (d *DropIn[K]) encodeUpdate(key string, value any) (string, error) {
	if d.holdsUser(key) || key == d.format.OwnKey {
		return "", fmt.Errorf("cloakroom: the key %q holds the user, or belongs to the store", key)
	}
	if value == nil {
		return "", nil
	}
	return d.encodeField(any(key).(K), value)
}

// Begin returns a context that remembers what a request has read, unless ctx does. Outside of HTTP,
// r is nil.
func (d *DropIn[K]) Begin(ctx context.Context, r *http.Request) context.Context {
	if ctx.Value(d.Store) != nil {
		return ctx
	}
	return context.WithValue(ctx, d.Store, d.newRequest(r))
}

func (d *DropIn[K]) newRequest(r *http.Request) *dropInRequest[K] {
	return &dropInRequest[K]{requestState: d.newRequestState(r), store: d}
}

// dropInRequestOf returns the request that Begin has put into ctx. For any other context, it returns
// one that knows no session, and false.
func (d *DropIn[K]) dropInRequestOf(ctx context.Context) (request *dropInRequest[K], hasBegun bool) {
	if request, ok := ctx.Value(d.Store).(*dropInRequest[K]); ok {
		return request, true
	}
	return d.newRequest(nil), false
}

// Load returns a session's fields, which the caller must not change, or nil if there is none.
func (d *DropIn[K]) Load(ctx context.Context, id string) (Fields, error) {
	request, _ := d.dropInRequestOf(ctx)
	request.mu.Lock()
	defer request.mu.Unlock()
	return request.load(ctx, id)
}

// Save stores the fields that differ from those that the request has loaded, and lets the session
// end after ttl.
//
// It drops two kinds of save, and returns nil for both: one that would undo a logout, and a login
// whose user was logged out everywhere after the request began. The second is logged as a warning.
//
// If ctx is not from Begin, it replaces the session as a Redis store does.
func (d *DropIn[K]) Save(ctx context.Context, id string, fields Fields, ttl time.Duration) error {
	if ttl <= 0 {
		return d.Destroy(ctx, id)
	}
	request, hasBegun := d.dropInRequestOf(ctx)
	request.mu.Lock()
	defer request.mu.Unlock()
	if !hasBegun {
		// What the caller has read is unknown. Comparing its fields with those that are stored now
		// makes the save replace them all.
		d.beginWarning.Do(d.warnOfMissingBegin)
		if _, err := request.load(ctx, id); err != nil {
			return err
		}
	}
	return request.noteRefusal(request.save(ctx, id, fields, ttl))
}

func (d *DropIn[K]) warnOfMissingBegin() {
	warning := "cloakroom: a session was saved outside of the store's middleware and of its Begin. " +
		"Such a save can overwrite concurrent changes, and undo a logout"
	if d.passive != nil {
		warning += ". It also ignores the option Passive"
	}
	slog.Warn(warning)
}

// Destroy ends a session.
func (d *DropIn[K]) Destroy(ctx context.Context, id string) error {
	request, _ := d.dropInRequestOf(ctx)
	request.mu.Lock()
	defer request.mu.Unlock()
	request.isPassive = false
	if id == "" {
		return nil
	}
	return request.destroy(ctx, id)
}

// IsPassive reports whether the request is passive and has changed no session so far. Its saves have
// then stored nothing, and its response needs no cookie.
func (d *DropIn[K]) IsPassive(ctx context.Context) bool {
	request, _ := d.dropInRequestOf(ctx)
	request.mu.Lock()
	defer request.mu.Unlock()
	return request.isPassive
}

// IsExtensionDue reports whether an ordinary request has just loaded a session that a save would extend.
func (d *DropIn[K]) IsExtensionDue(ctx context.Context) bool {
	request, _ := d.dropInRequestOf(ctx)
	request.mu.Lock()
	defer request.mu.Unlock()
	return !request.isPassive && len(request.sessions) > 0 && request.sessions[0].isExtensionDue
}

// EndsIn returns how long a session lasts if nobody saves it, or 0 if there is none.
func (d *DropIn[K]) EndsIn(ctx context.Context, id string) (time.Duration, error) {
	return d.endsIn(ctx, id)
}
