package cloakroom

// How the id travels between the client and the managed store: in a cookie, or as a bearer token.
// The other files say "cookie" for both.

import (
	"cmp"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"time"
)

// idSeparator stands between the two ids of a cookie that was set after a lost reply.
const idSeparator = "~"

var (
	bearerHeader = regexp.MustCompile(`(?i)^Bearer(?: +(?:none|([\w-]{22,128}(?:~[\w-]{22,128})?)))? *$`)
	// httpsProto and httpsForwarded match X-Forwarded-Proto and Forwarded if the first hop, which is
	// the browser's, has used HTTPS.
	httpsProto     = regexp.MustCompile(`(?i)^https\b`)
	httpsForwarded = regexp.MustCompile(`(?i)^[^,]*\bproto="?https\b`)
	// cacheOverride matches the headers that override Cache-Control in a CDN or a reverse proxy.
	cacheOverride = regexp.MustCompile(`(?i)cdn-cache-control$|^surrogate-control$|^x-accel-expires$`)
	// sharingDirective matches the parts of Cache-Control that let a shared cache keep a response.
	sharingDirective = regexp.MustCompile(`(?i)\b(public|s-maxage)\b[^,]*,? *`)
)

// cookieOrBearerValue returns the token of a bearer request, or else the cookie's value.
func (m *Manager) cookieOrBearerValue(r *http.Request) (value string, isBearer bool) {
	if m.options.Bearer && !m.isFromBrowser(r) {
		if match := bearerHeader.FindStringSubmatch(r.Header.Get("Authorization")); match != nil {
			return match[1], true
		}
	}
	cookie, err := r.Cookie(m.options.Cookie.Name)
	if err != nil {
		return "", false
	}
	return cookie.Value, false
}

// isFromBrowser recognizes the requests of a page, which must not get an id that HttpOnly would
// hide from it.
func (m *Manager) isFromBrowser(r *http.Request) bool {
	if r.Header["Sec-Fetch-Site"] != nil {
		return true
	}
	if r.Header["Origin"] != nil && !isWebSocket(r) {
		return true
	}
	// Over plain HTTP, a same-origin GET has neither header. A cookie alone proves nothing, because
	// native clients keep cookies too.
	return strings.HasPrefix(r.UserAgent(), "Mozilla/") && m.hasSessionCookie(r)
}

// isWebSocket recognizes a WebSocket's handshake. HTTP/2 names the protocol in a pseudo-header.
func isWebSocket(r *http.Request) bool {
	return strings.EqualFold(r.Header.Get("Upgrade"), "websocket") || r.Header.Get(":protocol") == "websocket"
}

// hasSessionCookie reports whether a request has the cookie of a session or of a guest session.
// Unlike Request.Cookie, it also finds one whose value is invalid.
func (m *Manager) hasSessionCookie(r *http.Request) bool {
	sessionName := m.options.Cookie.Name
	for cookie := range strings.SplitSeq(strings.Join(r.Header["Cookie"], ";"), ";") {
		name, _, _ := strings.Cut(cookie, "=")
		name = strings.TrimSpace(name)
		if name == sessionName || name == sessionName+".guest" {
			return true
		}
	}
	return false
}

// addHeaders gives the client its new cookie, if it needs one. Only the first call has an effect.
func (s *Session) addHeaders(w http.ResponseWriter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.headersSent {
		return
	}
	s.headersSent = true
	if !s.mustSendCookie {
		return
	}

	// By the rule "shared caches get no cookie", both kinds of response become private.
	header := w.Header()
	maps.DeleteFunc(header, func(name string, _ []string) bool { return cacheOverride.MatchString(name) })
	if s.isBearer {
		header.Set("Session-Token", cmp.Or(s.newCookieValue(), "none"))
		header.Set("Cache-Control", "no-store")
		return
	}
	http.SetCookie(w, s.newCookie())
	control := strings.Join(append(header["Cache-Control"], "private"), ", ")
	header.Set("Cache-Control", sharingDirective.ReplaceAllString(control, ""))
}

// newCookieValue returns the ids that the client must keep. After a lost reply, these are the
// unconfirmed id and the previous one. [Session.load] tries both, and takes the first that opens a
// session. Other packages may write them in the other order, which client/FORMAT.md allows: after a
// rotation, only one is valid. Both are if the login has begun a new session, and with the
// unconfirmed id first, that login wins.
func (s *Session) newCookieValue() string {
	switch {
	case s.unconfirmedID == "":
		return s.id
	case s.id == "":
		return s.unconfirmedID
	default:
		return s.unconfirmedID + idSeparator + s.id
	}
}

// newCookie returns the response's cookie. Without an id, it deletes the browser's.
func (s *Session) newCookie() *http.Cookie {
	cookie := s.manager.options.Cookie
	cookie.Value = s.newCookieValue()
	cookie.Expires = time.Time{}
	cookie.Secure = cookie.Secure || (!s.manager.options.InsecureCookie && isHTTPS(s.httpRequest))
	l := s.lifetime()
	switch {
	case cookie.Value == "":
		cookie.MaxAge = -1
	case l.isPersistent:
		cookie.MaxAge = int(l.cookieSeconds())
	default:
		cookie.MaxAge = 0
	}
	return &cookie
}

// isHTTPS reports whether the browser has sent a request over HTTPS. It trusts the headers of any
// proxy, because a client that forges them only makes its own cookie Secure. An adapter for a
// serverless platform has no connection, and may name the scheme in the URL.
func isHTTPS(r *http.Request) bool {
	return r.TLS != nil || r.URL.Scheme == "https" ||
		httpsProto.MatchString(r.Header.Get("X-Forwarded-Proto")) ||
		httpsForwarded.MatchString(r.Header.Get("Forwarded"))
}

// allowsSharedCaching reports whether the handler lets shared caches keep its response.
func allowsSharedCaching(header http.Header) bool {
	return sharingDirective.MatchString(strings.Join(header["Cache-Control"], ","))
}
