package cloakroom

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/redis/go-redis/v9"
)

// DropInOptions configure the drop-in stores scsstore and gorillastore.
type DropInOptions struct {
	// UserKey names the value that tells who is logged in. It enables the device calls, session
	// limits and blocks. The value must be a string or an integer, unless UserID is set.
	UserKey string
	// UserID returns the id in any other value of UserKey, such as a struct or a UUID.
	UserID    func(value any) string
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

// DropIn is the core of scsstore and gorillastore. It stores sessions whose ids belong to another library.
type DropIn[K comparable] struct {
	*Store
	options      DropInOptions
	host         Library[K] // the library that owns the ids and the cookie
	beginWarning sync.Once
}

// NewDropIn returns a DropIn, and sends no command. It panics if an option is invalid.
func NewDropIn[K comparable](client redis.UniversalClient, o DropInOptions, library Library[K]) *DropIn[K] {
	d := &DropIn[K]{options: o, host: library}
	encode := func(key string, value any) (string, error) {
		if key == o.UserKey || key == library.OwnKey {
			return "", fmt.Errorf("cloakroom: the key %q holds the user, or belongs to the store", key)
		} else if value == nil {
			return "", nil
		}
		fields, err := d.Split(map[K]any{any(key).(K): value})
		return fields[key], err
	}
	d.Store = newStore(Store{client, o.Namespace, o.Meta, o.TakeOver, library.OldPrefix, encode})
	return d
}

// serialized is the field for a key and its value in the library's own encoding.
type serialized struct {
	Data []byte `json:"go"`
	// LongID is the user, if that is an integer that a JSON codec may round when it decodes Data.
	LongID string `json:"id,omitempty"`
}

var longInteger = regexp.MustCompile(`^-?\d{16,}$`)

// longID returns the LongID for a key and its value.
func (d *DropIn[K]) longID(key string, value any) string {
	if d.host.IsGob || key != d.options.UserKey {
		return ""
	}
	_, isRounded := value.(float64)
	user, _ := userID(value)
	if isRounded || !longInteger.MatchString(user) {
		return ""
	}
	return user
}

// longIDOf returns the LongID in a field, if it has one.
func longIDOf(field string) string {
	var own serialized
	if !strings.Contains(field, `"id":`) || json.Unmarshal([]byte(field), &own) != nil {
		return ""
	}
	return own.LongID
}

// Split converts each of a session's values to a field.
func (d *DropIn[K]) Split(values map[K]any) (Fields, error) {
	fields := make(Fields, len(values))
	for key, value := range values {
		name, isString := any(key).(string)
		if !isString {
			name = fmt.Sprintf("\x00%T %#v", key, key)
		}
		kind := reflect.TypeOf(value)
		isPlain := kind == reflect.TypeFor[int]() || kind == reflect.TypeFor[bool]() ||
			kind == reflect.TypeFor[string]() && utf8.ValidString(text(value))
		if !isPlain || !isString || !d.host.IsGob {
			data, err := d.host.Marshal(map[K]any{key: value})
			if err != nil {
				return nil, err
			}
			value = serialized{data, d.longID(name, value)}
		}
		encoded, _ := json.Marshal(value)
		fields[name] = string(encoded)
	}
	return fields, nil
}

// Join reverses Split.
func (d *DropIn[K]) Join(fields Fields) (values map[K]any, err error) {
	values = make(map[K]any, len(fields))
	for name, field := range fields {
		var value any
		if len(field) > 1 && field[0] == '"' && !strings.Contains(field, `\`) {
			value = field[1 : len(field)-1]
		} else if n, invalid := strconv.Atoi(field); invalid == nil {
			value = n
		} else if own := (serialized{}); json.Unmarshal([]byte(field), &own) == nil && own.Data != nil {
			one, invalid := d.host.Unmarshal(own.Data)
			maps.Copy(values, one)
			err = cmp.Or(err, invalid)
			continue
		} else if json.Unmarshal([]byte(field), &value) != nil {
			continue
		}
		values[any(name).(K)] = value
	}
	return values, err
}

// UserOf returns who is logged in according to a session's fields, or "".
func (d *DropIn[K]) UserOf(fields Fields) (string, error) {
	key := d.options.UserKey
	values, err := d.Join(Fields{key: fields[key]})
	value := values[any(key).(K)]
	if value == nil || key == "" {
		return "", err
	}
	if d.options.UserID != nil {
		return d.options.UserID(value), nil
	}
	if _, isRounded := value.(float64); isRounded && longIDOf(fields[key]) != "" {
		return longIDOf(fields[key]), nil
	}
	return userID(value)
}

// withLongID restores the user of a session that the request has read, if the codec has rounded it.
func (d *DropIn[K]) withLongID(v *dropInVisit, fields Fields) Fields {
	key := d.options.UserKey
	if d.host.IsGob || longIDOf(fields[key]) != "" {
		return fields
	}
	for _, r := range v.records {
		read := Fields{key: r.fields[key]}
		if longIDOf(read[key]) != "" && len(d.changes(read, Fields{key: fields[key]})) == 0 {
			return maps.Clone(fields).with(read)
		}
	}
	return fields
}

// changes returns what turns old into next. gob's bytes vary for equal values, so it decodes them.
func (d *DropIn[K]) changes(old, next Fields) Fields {
	changes := Fields{}
	for name := range (Fields{}).with(old).with(next) {
		if old[name] != next[name] {
			a, errA := d.Join(Fields{name: old[name]})
			if b, errB := d.Join(Fields{name: next[name]}); errA != nil || errB != nil || !reflect.DeepEqual(a, b) {
				changes[name] = next[name]
			}
		}
	}
	return changes
}

// record is a session as a request has last read or written it. Without a handle, there was none.
type record struct {
	stored
	isRevoked       bool   // the request itself has ended it
	isLost          bool   // something else has ended it
	missed, updates Fields // what other requests and UpdateAllDevices have changed. A copy gets both.
}

type dropInVisit struct {
	request
	records []*record // the latest of an id comes first
	refresh func(context.Context, *record) error
}

func (v *dropInVisit) find(matches func(*record) bool) *record {
	if at := slices.IndexFunc(v.records, matches); at >= 0 {
		return v.records[at]
	}
	return &record{}
}

func (v *dropInVisit) handleOf(user string) string {
	return v.find(func(r *record) bool { return r.user == user && !r.isRevoked }).handle
}

func (v *dropInVisit) end(ctx context.Context, ends func(*stored) bool, run func() error) error {
	r := v.find(func(r *record) bool { return ends(&r.stored) })
	err := v.refresh(ctx, r)
	if err == nil {
		err = run()
	}
	if err != nil || r.isLost {
		return err
	}
	r.isRevoked = true
	for _, each := range v.records { // The request may have read the session more than once.
		if each.id == r.id && each.id != "" {
			each.isRevoked = true
		}
	}
	return nil
}

// Begin returns a context that remembers what a request has read, unless ctx does. Outside of HTTP, r is nil.
func (d *DropIn[K]) Begin(ctx context.Context, r *http.Request) context.Context {
	if ctx.Value(d.Store) != nil {
		return ctx
	}
	return context.WithValue(ctx, d.Store, &dropInVisit{refresh: d.refresh,
		request: request{from: r, began: time.Now(), revoked: map[string]time.Time{}}})
}

// Load returns a session's fields, which the caller must not change, or nil if there is none.
func (d *DropIn[K]) Load(ctx context.Context, id string) (Fields, error) {
	v := d.Begin(ctx, nil).Value(d.Store).(*dropInVisit)
	defer v.lock()()
	found, err := d.load(ctx, id)
	if v.sent = cmp.Or(v.sent, id); err == nil && found.handle == "" && d.takeOver != nil {
		if err = d.migrate(ctx, id, func(old []byte, ttl int64) ([]any, error) {
			values, unreadable := d.host.Unmarshal(old)
			fields, invalid := d.Split(values)
			user, err := d.UserOf(fields)
			words := []any{"SESSION.SAVE", d.namespace, id, "IDLE", ttl, d.label(v, user), fields.options()}
			return words, cmp.Or(unreadable, invalid, err)
		}); err == nil {
			found, err = d.load(ctx, id)
		}
	}
	if found.handle != "" {
		v.records = slices.Insert(v.records, 0, &record{stored: found})
	}
	return found.fields, err
}

func (d *DropIn[K]) load(ctx context.Context, id string) (stored, error) {
	reply, err := d.call(ctx, "SESSION.LOAD", d.namespace, id, "JOINED", newer{"WITHVERSION"})
	if reply == nil {
		return stored{}, err
	}
	items := joined(reply)
	if len(items)%2 == 1 { // The server is too old for WITHVERSION.
		items = slices.Insert(items, 5, "1")
	}
	return stored{id, items[4], items[3], digits(items[5]), fieldsOf(items[6:])}, nil
}

func (d *DropIn[K]) label(v *dropInVisit, user string) []any {
	if user == "" {
		return []any{"LOGOUT"}
	}
	return []any{"USER", user, d.metaOption(v.from)}
}

// refresh finds out what has happened to a session since the request has read it.
func (d *DropIn[K]) refresh(ctx context.Context, r *record) error {
	if r.handle == "" || r.isRevoked || r.isLost {
		return nil
	}
	latest, err := d.load(ctx, r.id)
	if r.isLost = err == nil && latest.handle != r.handle; r.isLost || err != nil || r.user == "" {
		return err
	}
	reply, err := d.call(ctx, "SESSION.GET", r.id, "NODATA", "NOTOUCH", newer{"SEEN", r.version}, "NS", d.namespace)
	r.missed, r.updates = d.changes(r.fields, latest.fields), Fields{}
	for _, name := range list(named(reply)["updated"]) {
		r.updates[text(name)] = latest.fields[text(name)]
	}
	return err
}

// Destroy ends a session.
func (d *DropIn[K]) Destroy(ctx context.Context, id string) error {
	if id == "" {
		return nil
	}
	v := d.Begin(ctx, nil).Value(d.Store).(*dropInVisit)
	defer v.lock()()
	r := v.find(func(r *record) bool { return r.id == id })
	err := v.end(ctx, func(each *stored) bool { return each.id == id }, func() error {
		count, err := d.retire(ctx, "SESSION.DESTROY", id)
		if count == int64(0) && !r.isRevoked {
			r.isLost = true
		}
		return err
	})
	if err == nil {
		r.id = "" // A save under the same id begins a new session.
	}
	return err
}

// Save stores the fields that differ from those that the request has loaded, and lets the session end
// after ttl. It drops a save that would undo a logout, and returns no error for that.
// If ctx is not from Begin, it replaces the session as a Redis store does.
func (d *DropIn[K]) Save(ctx context.Context, id string, fields Fields, ttl time.Duration) error {
	if ttl <= 0 {
		return d.Destroy(ctx, id)
	}
	if ctx.Value(d.Store) == nil {
		d.beginWarning.Do(func() {
			slog.Warn("cloakroom: a session was saved outside of the store's middleware and of its Begin. " +
				"Such a save can overwrite concurrent changes, and undo a logout")
		})
		ctx = d.Begin(ctx, nil)
		if _, err := d.Load(ctx, id); err != nil {
			return err
		}
	}
	v := ctx.Value(d.Store).(*dropInVisit)
	defer v.lock()()
	fields = d.withLongID(v, fields)
	user, err := d.UserOf(fields)
	if err != nil {
		return err
	}
	base, sent := v.find(func(r *record) bool { return r.id == id }), fields
	words := []any{"SESSION.SAVE", d.namespace, id, "IDLE", seconds(ttl)}
	if base.handle != "" {
		words = append(words, "IFHANDLE", base.handle)
	} else if sent, err = d.copied(ctx, v, fields, user); sent == nil {
		return err
	}
	changes := d.changes(base.fields, sent)
	_, isChanged := changes[d.options.UserKey]
	if base.user != "" && longIDOf(sent[d.options.UserKey]) != "" {
		isChanged = true // Two long ids can decode to the same float64.
	}
	if !isChanged || user == base.user {
		user, words = base.user, append(words, newer{"SEEN", max(base.version, 1)})
	} else if words = append(words, d.label(v, user), v.loginAge(user)); base.user != "" {
		changes, words = sent, append(words, "REPLACE") // The values of two users never merge.
		if _, err := d.onOldKey(ctx, "DEL", id); err != nil {
			return err
		}
	} else if base.handle != "" && base.version == 0 {
		words = append(words, "RESTART") // No browser has this id yet, so strict-login may accept it.
	}
	reply, err := d.call(ctx, append(words, changes.options())...)
	if errors.Is(err, ErrRevoked) {
		slog.Warn("cloakroom: a login was not saved", "error", err)
		return nil
	} else if reply != nil && base.handle == "" {
		v.records = slices.Insert(v.records, 0, &record{stored: stored{id, user, text(list(reply)[1]), 0, fields}})
	} else if reply != nil {
		base.user, base.handle, base.fields = user, text(list(reply)[1]), fields
	}
	return err
}

// copied returns the fields for a new session, or nil if it would continue a login that something else has ended.
func (d *DropIn[K]) copied(ctx context.Context, v *dropInVisit, own Fields, user string) (Fields, error) {
	fields := Fields{}.with(own)
	for _, r := range v.records {
		continues := r.user != "" && user != ""
		for name := range r.fields { // Without UserKey, any key may hold the login.
			continues = continues || d.options.UserKey == "" && name != d.host.OwnKey && own[name] != ""
		}
		if err := d.refresh(ctx, r); err != nil {
			return nil, err
		} else if r.isLost && continues && !v.hasBegunLogin {
			slog.Warn("cloakroom: a login was not saved, because the request's session had ended. See BeginLogin")
			return nil, nil
		} else if r.user == user && r.missed != nil {
			fields.with(r.missed).with(d.changes(r.fields, own)).with(r.updates)
		}
	}
	return fields, nil
}
