// Package cloakroom keeps the sessions of a net/http application in a Cloakroom server.
//
// Concurrent requests keep each other's changes, a logout is final, and a user's devices can be
// listed and ended. Wrap the application in [Manager.Handler], and get a request's [Session] with
// [From]. Warnings go to log/slog.
//
// Comments quote rules by name, such as "saves merge". The repository's
// docs/frameworks/store-rules.md states them, and its CONTRIBUTING.md defines terms such as "late
// request" and "derived id".
package cloakroom

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// Options configure a [Manager]. Only Namespace is required.
type Options struct {
	Namespace       string        // keeps the application's sessions apart from those of others
	Lifetime        time.Duration // of an unused session and its cookie. The default is 24 hours.
	EndsWithBrowser bool          // leaves the lifetime out of the cookie, except after LoginFor
	Secret          []byte        // replaces the server's secret for login forms that are sent twice
	TakeOver        *TakeOver     // migrates sessions from the plain keys of a Redis store
	// Cookie has the cookie's attributes. It is always HttpOnly. The defaults are the name "session",
	// the path "/" and SameSite=Lax. It is Secure if the request has come over HTTPS, which a proxy can
	// report in X-Forwarded-Proto or Forwarded. With Cookie.Secure, it always is.
	Cookie http.Cookie
	// InsecureCookie leaves Secure to Cookie.Secure alone, for a site whose sessions must also work on
	// its pages without HTTPS.
	InsecureCookie bool
	// Bearer also serves clients that are no browsers. They send "Authorization: Bearer ID", at
	// first with the id "none", and get each new id in the response header Session-Token.
	Bearer bool
	// Meta describes a login's device. The default has "agent", and "ip" from RemoteAddr.
	Meta func(*http.Request) map[string]string
	// Label returns the text by which the console shows and finds a user, such as her email. It is
	// called at a login. If it fails, that is logged, and the login has no label.
	Label func(ctx context.Context, user string) (string, error)
	// Passive selects the requests that are no activity, such as polling. They see the session, but
	// extend neither it nor its cookie, unless they change it. The first such change is logged. It is
	// called before the session is read, and before the request is routed.
	Passive func(*http.Request) bool
	// ErrorFunc responds if a session cannot be loaded or saved. The default logs, and sends status 500.
	ErrorFunc func(http.ResponseWriter, *http.Request, error)
	// Now is the clock that tells when to extend a cookie. Only tests need to set it.
	Now func() time.Time
}

func (o *Options) setDefaults() {
	o.Lifetime = cmp.Or(o.Lifetime, 24*time.Hour)
	o.Cookie.Name = cmp.Or(o.Cookie.Name, "session")
	o.Cookie.Path = cmp.Or(o.Cookie.Path, "/")
	o.Cookie.SameSite = cmp.Or(o.Cookie.SameSite, http.SameSiteLaxMode)
	o.Cookie.HttpOnly = true
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.ErrorFunc == nil {
		o.ErrorFunc = defaultErrorFunc
	}
}

func defaultErrorFunc(w http.ResponseWriter, r *http.Request, err error) {
	slog.ErrorContext(r.Context(), err.Error())
	http.Error(w, "Internal Server Error", http.StatusInternalServerError)
}

// mustBeValid panics if an option that only the managed store has is invalid.
func (o *Options) mustBeValid() {
	if err := o.Cookie.Valid(); err != nil {
		panic("cloakroom: the option Cookie: " + err.Error())
	}
	if o.Lifetime < time.Second {
		panic("cloakroom: Lifetime is " + o.Lifetime.String() + ", and must be at least 1s")
	}
	if o.TakeOver != nil && o.TakeOver.Decode == nil {
		panic("cloakroom: TakeOver needs Decode")
	}
}

// Manager is the managed store: it owns the ids, the cookie and the lifetime of sessions.
type Manager struct {
	*Store
	options       Options
	idleSeconds   int64 // Options.Lifetime
	presetWarning sync.Once
}

// New returns a Manager, and sends no command. It panics if an option is invalid.
func New(client redis.UniversalClient, o Options) *Manager {
	o.setDefaults()
	o.mustBeValid()
	store := &Store{
		client:    client,
		namespace: o.Namespace,
		meta:      o.Meta,
		passive:   o.Passive,
		takeOver:  o.TakeOver,
		oldPrefix: "scs:session:",
		encode:    encodeJSON,
	}
	store.mustBeValid()
	return &Manager{Store: store, options: o, idleSeconds: seconds(o.Lifetime)}
}

// sessionKey is the context key under which From finds the session.
type sessionKey struct{}

// From returns the session of a request's context. It panics outside of [Manager.Handler].
func From(ctx context.Context) *Session {
	if s, ok := ctx.Value(sessionKey{}).(*Session); ok {
		return s
	}
	panic("cloakroom: the context has no session: wrap the handler in Manager.Handler")
}

// Handler loads the session before it calls next. It saves the changes and sets the cookie before
// the response's headers are sent. Later changes are saved when next returns.
func (m *Manager) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		session := &Session{requestState: m.newRequestState(r), manager: m, changes: Fields{}}
		w = &refusalWriter{ResponseWriter: w, request: &session.requestState}
		w.Header().Add("Vary", "Cookie")
		if m.options.Bearer {
			w.Header().Add("Vary", "Authorization")
		}
		session.cookieValue, session.isBearer = m.cookieOrBearerValue(r)
		if err := session.load(r.Context()); err != nil {
			m.options.ErrorFunc(w, r, err)
			return
		}

		ctx := context.WithValue(r.Context(), m.Store, session)
		ctx = context.WithValue(ctx, sessionKey{}, session)
		inner := r.WithContext(ctx)
		defer copyResults(r, inner)
		defer session.addHeaders(w) // After a panic, the error page must carry a new id too.

		writer := &responseWriter{ResponseWriter: w, request: inner, session: session}
		next.ServeHTTP(writer, inner)
		writer.finish(r.Context())
	})
}

// copyResults passes on what net/http has stored in the handler's copy of a request. The server
// deletes the temporary files of an upload only if it finds them in the original, and metrics need
// the route.
func copyResults(original, inner *http.Request) {
	if inner.Form != nil || inner.MultipartForm != nil {
		original.Form = inner.Form
		original.PostForm = inner.PostForm
		original.MultipartForm = inner.MultipartForm
	}
	if inner.Pattern != original.Pattern {
		original.Pattern = inner.Pattern
		for _, afterBrace := range strings.Split(inner.Pattern, "{")[1:] {
			wildcard, _, _ := strings.Cut(afterBrace, "}")
			name := strings.TrimSuffix(wildcard, "...")
			original.SetPathValue(name, inner.PathValue(name))
		}
	}
}
