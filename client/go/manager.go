// Package cloakroom keeps the sessions of a net/http application in a Cloakroom server.
//
// Concurrent requests keep each other's changes, a logout is final, and a user's devices can be listed and ended.
// Wrap the application in [Manager.Handler], and get a request's [Session] with [From]. Warnings go to log/slog.
package cloakroom

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"regexp"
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
	Secret          []byte        // lets a login form that is sent twice make one device. Workers share it.
	TakeOver        *TakeOver     // migrates sessions from the plain keys of a Redis store
	// Cookie has the cookie's attributes. It is always HttpOnly. The defaults are the name "session",
	// the path "/" and SameSite=Lax. Set Secure in production.
	Cookie http.Cookie
	// Bearer also serves clients that are no browsers. They send "Authorization: Bearer ID", at
	// first with the id "none", and get each new id in the response header Session-Token.
	Bearer bool
	// Meta describes a login's device. The default has "agent", and "ip" from RemoteAddr.
	Meta func(*http.Request) map[string]string
	// ErrorFunc responds if a session cannot be loaded or saved. The default logs, and sends status 500.
	ErrorFunc func(http.ResponseWriter, *http.Request, error)
	// Now is the clock that tells when to extend a cookie. Only tests need to set it.
	Now func() time.Time
}

type sessionKey struct{}

// Manager is the managed store: it owns the ids, the cookie and the lifetime of sessions.
type Manager struct {
	*Store
	options       Options
	idleSeconds   int64
	presetWarning sync.Once
}

// New returns a Manager, and sends no command. It panics if an option is invalid.
func New(client redis.UniversalClient, o Options) *Manager {
	o.Cookie.Name, o.Cookie.Path = cmp.Or(o.Cookie.Name, "session"), cmp.Or(o.Cookie.Path, "/")
	o.Cookie.SameSite, o.Cookie.HttpOnly = cmp.Or(o.Cookie.SameSite, http.SameSiteLaxMode), true
	if err := o.Cookie.Valid(); err != nil {
		panic("cloakroom: the option Cookie: " + err.Error())
	} else if o.Lifetime = cmp.Or(o.Lifetime, 24*time.Hour); o.Lifetime < time.Second {
		panic("cloakroom: Lifetime is " + o.Lifetime.String() + ", and must be at least 1s")
	} else if o.TakeOver != nil && o.TakeOver.Decode == nil {
		panic("cloakroom: TakeOver needs Decode")
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.ErrorFunc == nil {
		o.ErrorFunc = func(w http.ResponseWriter, r *http.Request, err error) {
			slog.ErrorContext(r.Context(), err.Error())
			http.Error(w, "Internal Server Error", http.StatusInternalServerError)
		}
	}
	return &Manager{Store: newStore(Store{client, o.Namespace, o.Meta, o.TakeOver, "scs:session:", encodeJSON}),
		options: o, idleSeconds: seconds(o.Lifetime)}
}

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
		s := &Session{m: m, changes: Fields{}, request: request{from: r, began: time.Now(), revoked: map[string]time.Time{}}}
		if w.Header().Add("Vary", "Cookie"); m.options.Bearer {
			w.Header().Add("Vary", "Authorization")
		}
		s.presented, s.isBearer = m.presented(r)
		if err := s.open(r.Context()); err != nil {
			m.options.ErrorFunc(w, r, err)
			return
		}
		inner := r.WithContext(context.WithValue(context.WithValue(r.Context(), m.Store, s), sessionKey{}, s))
		defer copyResults(r, inner)
		out := &response{ResponseWriter: w, request: inner, session: s}
		defer s.addHeaders(w) // After a panic, the error page must carry a new id too.
		next.ServeHTTP(out, inner)
		if out.begin() && out.commit() != nil {
			slog.ErrorContext(r.Context(), "cloakroom: changes after the response's headers are lost", "error", out.err)
		}
	})
}

// copyResults passes on what net/http has stored in the handler's copy of a request. The server deletes
// the temporary files of an upload only if it finds them in the original, and metrics need the route.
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

var (
	bearerHeader = regexp.MustCompile(`(?i)^Bearer(?: +(?:none|([\w-]{22,128}(?:~[\w-]{22,128})?)))? *$`)
	pageHeader   = regexp.MustCompile(`^(Content-(Encoding|Length|Type)|Etag|Location|Expires|.*-Control)$`)
	// These headers override Cache-Control in a CDN or a reverse proxy.
	cacheOverride = regexp.MustCompile(`(?i)cdn-cache-control$|^surrogate-control$|^x-accel-expires$`)
	allowsSharing = regexp.MustCompile(`(?i)\b(public|s-maxage)\b[^,]*,? *`)
)

// presented returns the id of a bearer request, or else the cookie's value.
func (m *Manager) presented(r *http.Request) (value string, isBearer bool) {
	if m.options.Bearer && !m.isFromBrowser(r) {
		if found := bearerHeader.FindStringSubmatch(r.Header.Get("Authorization")); found != nil {
			return found[1], true
		}
	}
	if cookie, err := r.Cookie(m.options.Cookie.Name); err == nil {
		return cookie.Value, false
	}
	return "", false
}

// isFromBrowser recognizes the requests of a page, which must not get an id that HttpOnly would hide from it.
func (m *Manager) isFromBrowser(r *http.Request) bool {
	isWebSocket := strings.EqualFold(r.Header.Get("Upgrade"), "websocket")
	if r.Header["Sec-Fetch-Site"] != nil || r.Header["Origin"] != nil && !isWebSocket {
		return true
	}
	// Over plain HTTP, a same-origin GET has neither header. A cookie alone proves nothing, because
	// native clients keep cookies too.
	if !strings.HasPrefix(r.UserAgent(), "Mozilla/") {
		return false
	}
	session := m.options.Cookie.Name
	for cookie := range strings.SplitSeq(strings.Join(r.Header["Cookie"], ";"), ";") {
		name, _, _ := strings.Cut(cookie, "=") // Request.Cookie skips a cookie whose value is invalid.
		name = strings.TrimSpace(name)
		if name == session || name == session+".guest" {
			return true
		}
	}
	return false
}

// response saves the session when the handler begins to respond.
type response struct {
	http.ResponseWriter
	request  *http.Request
	session  *Session
	hasBegun bool
	err      error // why the save has failed. The error page then replaces the handler's output.
}

func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }
func (w *response) Flush()                      { w.begin(); http.NewResponseController(w.ResponseWriter).Flush() }

func (w *response) WriteHeader(status int) {
	if status < 200 && status != http.StatusSwitchingProtocols || w.begin() {
		w.ResponseWriter.WriteHeader(status)
	}
}

func (w *response) Write(b []byte) (int, error) {
	if !w.begin() {
		return 0, w.err
	}
	return w.ResponseWriter.Write(b)
}

func (w *response) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	if !w.begin() {
		return nil, nil, w.err
	}
	return http.NewResponseController(w.ResponseWriter).Hijack()
}

// begin reports whether the handler may respond.
func (w *response) begin() bool {
	if !w.hasBegun {
		if w.hasBegun = true; w.commit() != nil {
			maps.DeleteFunc(w.Header(), func(name string, _ []string) bool { return pageHeader.MatchString(name) })
			defer w.session.m.options.ErrorFunc(w.ResponseWriter, w.request, w.err)
		}
		w.session.addHeaders(w.ResponseWriter)
	}
	return w.err == nil
}

// commit saves the changes even if the client has gone, and drops those to an ended session.
func (w *response) commit() error {
	s, ctx := w.session, context.WithoutCancel(w.request.Context())
	defer s.lock()()
	if w.err = s.save(ctx); errors.Is(w.err, ErrNoSession) {
		w.err = nil
	} else if w.err == nil && !s.hasHeaders && !allowsSharing.MatchString(strings.Join(w.Header()["Cache-Control"], ",")) {
		s.extendCookie(ctx)
	}
	clear(s.changes)
	return w.err
}

// addHeaders gives the client its new id, if it has one, and keeps that id out of shared caches.
func (s *Session) addHeaders(w http.ResponseWriter) {
	defer s.lock()()
	isDue := s.owesCookie && !s.hasHeaders
	if s.hasHeaders = true; !isDue {
		return
	}
	header, cookie := w.Header(), s.m.options.Cookie
	maps.DeleteFunc(header, func(name string, _ []string) bool { return cacheOverride.MatchString(name) })
	cookie.Value, cookie.MaxAge, cookie.Expires = strings.Trim(s.unconfirmed+"~"+s.id, "~"), 0, time.Time{}
	if s.isBearer {
		header.Set("Session-Token", cmp.Or(cookie.Value, "none"))
		header.Set("Cache-Control", "no-store")
		return
	} else if l, isPersistent := s.lifetime(); cookie.Value == "" {
		cookie.MaxAge = -1
	} else if isPersistent {
		cookie.MaxAge = int(l.cookieAge())
	}
	http.SetCookie(w, &cookie)
	control := strings.Join(append(header["Cache-Control"], "private"), ", ")
	header.Set("Cache-Control", allowsSharing.ReplaceAllString(control, ""))
}
