// Package scsstore is a drop-in store for scs. Unchanged handlers gain merged writes, final logouts and devices.
package scsstore

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"github.com/alexedwards/scs/v2"
	"github.com/redis/go-redis/v9"
)

// Options configure a [Store].
type Options = cloakroom.DropInOptions

// Store keeps the sessions of one scs.SessionManager.
type Store struct {
	*cloakroom.Store
	core    *cloakroom.DropIn[string]
	manager *scs.SessionManager
}

const deadlineKey = ".deadline"

// New sets the manager's Store and wraps its Codec, so set your own Codec first. It panics if an option is invalid.
func New(manager *scs.SessionManager, client redis.UniversalClient, options Options) *Store {
	codec := manager.Codec
	_, isGob := codec.(scs.GobCodec)
	core := cloakroom.NewDropIn(client, options, cloakroom.Library[string]{
		IsGob: isGob, OwnKey: deadlineKey, OldPrefix: "scs:session:",
		Marshal: func(values map[string]any) ([]byte, error) { return codec.Encode(time.Time{}, values) },
		Unmarshal: func(data []byte) (map[string]any, error) {
			deadline, values, err := codec.Decode(data)
			if deadline.Unix() <= 0 { // A codec may not preserve the zero time that Marshal gives it.
				return values, err
			}
			return withDeadline(values, deadline), err
		},
	})
	manager.Store, manager.Codec = adapter{core}, adapter{core}
	return &Store{core.Store, core, manager}
}

// LoadAndSave replaces the manager's middleware of that name.
func (s *Store) LoadAndSave(next http.Handler) http.Handler {
	next = s.manager.LoadAndSave(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(s.Begin(r.Context(), r)))
	})
}

// Begin returns the context for code that calls the manager's Load itself. Outside of HTTP, r is nil.
// Without it, a commit replaces the whole session as a Redis store does, and can undo a logout.
func (s *Store) Begin(ctx context.Context, r *http.Request) context.Context {
	return s.core.Begin(ctx, r)
}

func withDeadline(values map[string]any, deadline time.Time) map[string]any {
	all := make(map[string]any, len(values)+1)
	if maps.Copy(all, values); !deadline.IsZero() {
		all[deadlineKey] = deadline.Format(time.RFC3339Nano)
	}
	return all
}

// adapter is the manager's store and its codec.
type adapter struct{ core *cloakroom.DropIn[string] }

// scs never calls Find, Commit and Delete, but applications do, for example to end a session by its token.

func (a adapter) Find(token string) ([]byte, bool, error) {
	return a.FindCtx(context.Background(), token)
}
func (a adapter) Delete(token string) error { return a.DeleteCtx(context.Background(), token) }

func (a adapter) Commit(token string, b []byte, expiry time.Time) error {
	return a.CommitCtx(context.Background(), token, b, expiry)
}

func (adapter) All() (map[string][]byte, error) {
	return nil, errors.New("scsstore: Iterate is impossible because the server stores no tokens. " +
		"Use Devices, EndAllDevices or UpdateAllDevices")
}

func (a adapter) DeleteCtx(ctx context.Context, token string) error {
	return a.core.Destroy(context.WithoutCancel(ctx), token)
}

func (a adapter) FindCtx(ctx context.Context, token string) ([]byte, bool, error) {
	fields, err := a.core.Load(ctx, token)
	return pack(fields), fields[deadlineKey] != "", err // Any other session is another service's, and may be bound.
}

func (a adapter) CommitCtx(ctx context.Context, token string, b []byte, expiry time.Time) error {
	if fields := unpack(b); fields[deadlineKey] != "" {
		return a.core.Save(context.WithoutCancel(ctx), token, fields, time.Until(expiry))
	}
	return errors.New("scsstore: set the manager's Codec before you call New")
}

func (a adapter) Encode(deadline time.Time, values map[string]any) ([]byte, error) {
	fields, err := a.core.Split(withDeadline(values, deadline))
	return pack(fields), err
}

func (a adapter) Decode(b []byte) (time.Time, map[string]any, error) {
	values, unreadable := a.core.Join(unpack(b))
	text, _ := values[deadlineKey].(string)
	deadline, err := time.Parse(time.RFC3339Nano, text)
	delete(values, deadlineKey)
	return deadline, values, cmp.Or(unreadable, err)
}

// pack writes each quoted name, its field, and a zero byte, which JSON never has.
func pack(fields cloakroom.Fields) (b []byte) {
	for name, field := range fields {
		b = append(append(strconv.AppendQuote(b, name), field...), 0)
	}
	return b
}

func unpack(b []byte) cloakroom.Fields {
	fields := make(cloakroom.Fields, 16)
	for entry := range strings.FieldsFuncSeq(string(b), func(r rune) bool { return r == 0 }) {
		quoted, _ := strconv.QuotedPrefix(entry)
		name, _ := strconv.Unquote(quoted)
		fields[name] = entry[len(quoted):]
	}
	return fields
}
