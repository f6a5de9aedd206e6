package cloakroom

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"time"
)

const (
	secondsPerDay = 86400
	secondsMax    = 3650 * secondsPerDay // the longest timeout that the server accepts
)

// seconds rounds a positive duration up to a timeout that the server accepts.
func seconds(d time.Duration) int64 {
	return min(int64((d-1)/time.Second)+1, secondsMax)
}

// lifetime describes a session's cookie. Its JSON is the value of lifetimeField.
type lifetime struct {
	// MaxAge is the session's idle timeout in seconds, or 0 for the default of Node's package.
	MaxAge int64 `json:"maxAge,omitempty"`
	// SentAt tells when the cookie was last sent, in Unix milliseconds.
	SentAt int64 `json:"sentAt"`
	// isPersistent is false for a cookie that ends with the browser. Then nothing is stored.
	isPersistent bool
}

// cookieSeconds returns the session's idle timeout, which is the Max-Age of a persistent cookie.
func (l lifetime) cookieSeconds() int64 {
	if l.MaxAge == 0 {
		return 14 * secondsPerDay
	}
	return l.MaxAge
}

// resendMillis returns the age after which a persistent cookie is sent again: a twentieth of its
// lifetime, but at most a minute.
func (l lifetime) resendMillis() int64 {
	if l.MaxAge == 0 {
		return time.Hour.Milliseconds()
	}
	return min(l.MaxAge*(1000/20), time.Minute.Milliseconds())
}

// defaultLifetime returns the lifetime that the options give a session.
func (m *Manager) defaultLifetime() lifetime {
	return lifetime{MaxAge: m.idleSeconds, isPersistent: !m.options.EndsWithBrowser}
}

// lifetimeChanges returns the changes to private fields for a cookie that is sent now.
func (m *Manager) lifetimeChanges(l lifetime) Fields {
	if !l.isPersistent {
		return Fields{lifetimeField: ""}
	}
	encoded, _ := json.Marshal(lifetime{MaxAge: l.MaxAge, SentAt: m.options.Now().UnixMilli()})
	return Fields{lifetimeField: string(encoded)}
}

// lifetime returns the lifetime that the session's private fields describe.
func (s *Session) lifetime() lifetime {
	field := s.fields[lifetimeField]
	if field == "" {
		return pythonLifetime(s.fields, s.manager.idleSeconds)
	}
	var stored lifetime
	err := json.Unmarshal([]byte(field), &stored)
	stored.isPersistent = err == nil
	return stored
}

// pythonLifetime reads the fields in which the Python package stores a lifetime. Without them,
// the cookie ends with the browser.
func pythonLifetime(fields Fields, defaultMaxAge int64) lifetime {
	maxAge := parseInt(fields[pythonMaxAgeField])
	if maxAge == 0 {
		maxAge = defaultMaxAge
	}
	expirySeconds, _, _ := strings.Cut(fields[pythonExpiryField], ".")
	return lifetime{
		MaxAge:       maxAge,
		SentAt:       (parseInt(expirySeconds) - maxAge) * 1000,
		isPersistent: fields[pythonMaxAgeField] != "" || expirySeconds != "",
	}
}

// outlastsCookie reports whether the reply to a login shows that it needs no fitLifetime: its idle
// timeout ends before the absolute one, and no preset has shortened it. Only the latter, which leads
// to a warning, depends on this machine's clock.
func (m *Manager) outlastsCookie(reply map[any]any, l lifetime) bool {
	deadline := asInt(reply["deadline"])
	cookieEnd := m.options.Now().UnixMilli() + (l.cookieSeconds()-1)*1000
	return deadline > cookieEnd && deadline < asInt(reply["abs"])
}

// fitLifetime extends the absolute timeout of a new login if its cookie would outlast it.
func (s *Session) fitLifetime(ctx context.Context, l lifetime) error {
	neededMillis := (l.cookieSeconds() - 1) * 1000 // A second's tolerance covers the time since the login.
	leftMillis, absoluteMillis, err := s.readBackLogin(ctx)
	if err != nil {
		return err
	}
	if absoluteMillis <= neededMillis {
		if _, err := s.writeChanges(ctx, "ABS", l.cookieSeconds()); err != nil {
			return err
		}
		if leftMillis, _, err = s.readBackLogin(ctx); err != nil {
			return err
		}
	}
	if leftMillis <= neededMillis {
		s.manager.presetWarning.Do(func() {
			slog.Warn("cloakroom: a preset ends sessions before their cookies")
		})
	}
	return nil
}

// readBackLogin learns the handle of a new login. It returns how long the login lasts if nobody
// uses it, and how long it lasts at most.
func (s *Session) readBackLogin(ctx context.Context) (leftMillis, absoluteMillis int64, err error) {
	reply, err := s.followLogin(ctx, "NODATA")
	s.handle = asString(reply["handle"]) // After an error, the earlier handle must not stay either.
	seen := asInt(reply["seen"])
	return asInt(reply["deadline"]) - seen, asInt(reply["abs"]) - seen, err
}

// EndsIn returns how long the session lasts if nobody uses it, or 0 if there is none. It does not
// extend the session, so a request of [Options.Passive] can warn of the logout.
func (s *Session) EndsIn(ctx context.Context) (time.Duration, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	left, err := s.manager.endsIn(ctx, s.id)
	l := s.lifetime()
	willExtendCookie := !s.isPassive && s.isCookieStale(l)
	if !l.isPersistent || s.isBearer || willExtendCookie {
		return left, err
	}
	// The cookie can end first. If it should have ended already, this client does not let it.
	cookieEnd := time.UnixMilli(l.SentAt + l.cookieSeconds()*1000)
	if cookieLeft := cookieEnd.Sub(s.manager.options.Now()); cookieLeft > 0 {
		return min(left, cookieLeft), err
	}
	return left, err
}

// endsIn asks the server when the session with this id times out. It returns 0 if there is none.
func (s *Store) endsIn(ctx context.Context, id string) (time.Duration, error) {
	if id == "" {
		return 0, nil
	}
	reply, err := s.call(ctx, "SESSION.GET", id, "NODATA", "NOTOUCH", noReuse, "WITHTTL", "NS", s.namespace)
	if hasCode(err, "REPLACED") {
		return 0, nil
	}
	if reply == nil {
		return 0, err
	}
	return time.Duration(asInt(asMap(reply)["ttl"])) * time.Millisecond, nil
}

// extendCookie lets the response send the cookie again, if that is due. It ignores a failure,
// because the next request tries again.
func (s *Session) extendCookie(ctx context.Context) {
	if s.id == "" || s.mustSendCookie || s.isPassive {
		return
	}
	l := s.lifetime()
	if !s.isCookieStale(l) {
		return
	}
	if _, err := s.write(ctx, "SESSION.SET", s.manager.lifetimeChanges(l)); err != nil {
		return
	}
	// Another request may have renewed the id while this one ran. The write has then succeeded
	// under the old id, but a cookie with that id would overwrite the browser's new one.
	// See the rule "a late response keeps the newer cookie".
	s.mustSendCookie = s.hasCurrentID(ctx)
}

// isCookieStale reports whether the cookie still has two ids, or would end well before its session,
// which each read extends.
func (s *Session) isCookieStale(l lifetime) bool {
	if s.cookieValue != s.id {
		return true
	}
	if !l.isPersistent || s.isBearer {
		return false
	}
	ageMillis := s.manager.options.Now().UnixMilli() - l.SentAt
	return ageMillis > l.resendMillis()
}
