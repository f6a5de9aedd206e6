package cloakroom

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"
)

// Login logs a user in under a new id, and ends all earlier ids. It keeps the values, unless they are another
// user's, whose login it ends. A refusal is [ErrSessionLimit], [ErrBlocked] or [ErrRevoked], and changes nothing.
func (s *Session) Login(ctx context.Context, user string) error {
	defer s.lock()()
	return s.logIn(ctx, login{user, s.m.idleSeconds, s.m.usualCookie(), false})
}

// LoginFor is like [Session.Login] with another lifetime, as for "remember me".
func (s *Session) LoginFor(ctx context.Context, user string, d time.Duration) error {
	if d < time.Second {
		return fmt.Errorf("cloakroom: the lifetime is %v, and must be at least 1s", d)
	}
	defer s.lock()()
	return s.logIn(ctx, login{user, seconds(d), s.m.cookie(lifetime{MaxAge: seconds(d)}, true), false})
}

// Reauth logs the current user in again, and keeps the device, the values and the lifetime. Call it
// after a second factor, and then store the privilege: no old cookie gains it. After a logout, it gives [ErrNoSession].
func (s *Session) Reauth(ctx context.Context) error {
	defer s.lock()()
	if s.user == "" {
		return ErrNoSession
	}
	l, isPersistent := s.lifetime()
	return s.logIn(ctx, login{s.user, l.MaxAge, s.m.cookie(l, isPersistent), true})
}

// Renew replaces the id, unless another request just has. Running requests can still save under a
// user's old id for 10 seconds, but new ones get no session. Grant a privilege with Reauth instead.
func (s *Session) Renew(ctx context.Context) error {
	defer s.lock()()
	if s.id == "" {
		return nil
	} else if s.hasHeaders {
		return ErrNoCookie
	}
	id, private := placedID(cmp.Or(s.user, s.id), rand.Text()+rand.Text()), s.m.cookie(s.lifetime())
	if s.user == "" {
		return s.rotate(ctx, id, private, "GRACE", 0)
	}
	replaced := strings.Fields(s.fields[replacedField] + " " + digestOf(s.id))
	private[replacedField] = strings.Join(replaced[max(0, len(replaced)-8):], " ")
	err := s.rotate(ctx, id, private, "GRACE", grace.Milliseconds())
	if errors.Is(err, ErrNoSession) {
		_, err = s.follow(ctx, "NODATA")
	}
	return err
}

// Logout ends the session with its values, even under a renewed id. A later Set begins a new session.
func (s *Session) Logout(ctx context.Context) error { defer s.lock()(); return s.logOut(ctx) }

// RemoveUser ends the login, but keeps the id and the values.
func (s *Session) RemoveUser(ctx context.Context) error {
	defer s.lock()()
	if s.id == "" && s.isLate {
		return s.logOut(ctx)
	} else if s.user == "" {
		return nil
	} else if _, err := s.m.onOldKey(ctx, "DEL", s.id); err != nil {
		return err
	}
	l, _ := s.lifetime()
	version, err := s.write(ctx, "SESSION.SET", nil, "LOGOUT", "IDLE", l.cookieAge(), "ABS", secondsMax)
	if errors.Is(err, ErrNoSession) {
		var found reading
		if found, err = s.m.peek(ctx, s.id); err == nil && (found.id == "" || found.user != "") {
			return s.logOut(ctx)
		}
		version = found.version // Another request, or an earlier attempt, has removed the user.
	}
	if err == nil {
		s.user, s.version = "", number(version)
	}
	return err
}

func (s *Session) logOut(ctx context.Context) (err error) {
	var count any
	if s.id != "" || s.isLate {
		count, err = s.m.retire(ctx, "SESSION.DESTROY", cmp.Or(s.id, s.sent), "FOLLOW")
	}
	if err == nil { // If nothing has ended, the browser may have a newer cookie, which must stay.
		s.stored, s.changes, s.unconfirmed, s.owesCookie = stored{}, Fields{}, "", s.owesCookie || number(count) > 0
	}
	return err
}

func (s *Session) handleOf(user string) string {
	if user != s.user {
		return ""
	}
	return s.handle
}

func (s *Session) end(_ context.Context, ends func(*stored) bool, run func() error) error {
	err := run()
	if err == nil && ends(&s.stored) {
		s.stored, s.changes, s.unconfirmed, s.owesCookie = stored{}, Fields{}, "", true
	}
	return err
}

// issued notes the outcome of a command that stores a new id. If it is unknown, the client gets both ids.
func (s *Session) issued(id string, err error) error {
	if err == nil {
		s.id, s.unconfirmed, s.owesCookie, s.isLate = id, "", true, false
	} else if !hasCode(err, refusals...) {
		s.unconfirmed, s.owesCookie = id, true
	}
	return err
}

func (s *Session) rotate(ctx context.Context, id string, private Fields, words ...any) error {
	if _, err := s.m.onOldKey(ctx, "DEL", s.id); err != nil {
		return err
	} else if s.fields[newestField] != "" {
		private[newestField] = tagOf(id)
	}
	_, err := s.write(ctx, "SESSION.ROTATE", private, "TO", id, words)
	return s.issued(id, err)
}

// follow returns the full reply for the request's login, even if its id has been renewed.
func (s *Session) follow(ctx context.Context, option any) (map[any]any, error) {
	reply, err := s.m.call(ctx, "SESSION.GET", s.id, "NOTOUCH", "FOLLOW", option, "NS", s.m.namespace)
	if named(reply)["user"] != s.user {
		return nil, cmp.Or(err, ErrNoSession)
	}
	return named(reply), nil
}

type login struct {
	user     string
	idle     int64 // seconds, or 0 for the policy's
	cookie   Fields
	isReauth bool
}

// logIn replaces the session's id. Failing that, it joins the request's twin or starts anew. Twins
// are requests that send the same form with the same id, and derive the same new id from it.
func (s *Session) logIn(ctx context.Context, l login) error {
	if l.user == "" {
		return errors.New("cloakroom: a login needs a user")
	} else if s.hasHeaders {
		return ErrNoCookie
	}
	seed, hasTwins := rand.Text()+rand.Text(), len(s.m.options.Secret) > 0 && s.sent != "" && (s.id == s.sent || s.id == "")
	if hasTwins {
		mac := hmac.New(sha256.New, s.m.options.Secret)
		fmt.Fprintf(mac, "%q %t", []string{s.m.namespace, s.sent, l.user, s.from.Method, s.from.URL.Path}, l.isReauth)
		seed = string(mac.Sum(nil))
	}
	id, terms, err := placedID(l.user, seed), s.m.metaOption(s.from), ErrNoSession
	if l.idle > 0 {
		terms = append(terms, "IDLE", l.idle)
	}
	if s.id != "" && (s.user == "" || s.user == l.user) {
		words := []any{"USER", l.user, terms, newer{"NOREUSE"}}
		if _, isSpared := s.revoked[s.user]; !isSpared { // Otherwise only a twin's revocation could refuse it.
			words = append(words, s.loginAge(l.user))
		}
		err = s.rotate(ctx, id, Fields{lifetimeField: l.cookie[lifetimeField], maxAgeField: "", expiresField: ""}, words)
	}
	if errors.Is(err, ErrNoSession) && hasTwins {
		err = s.join(ctx, l.user, id)
	}
	if errors.Is(err, ErrNoSession) {
		err = s.restart(ctx, l, terms)
	}
	if err != nil {
		return err
	}
	s.user = l.user
	return s.outlastCookie(ctx, l.idle)
}

// join continues in the session that a twin has just logged in, if that still has the twins' id.
func (s *Session) join(ctx context.Context, user, id string) error {
	twin, err := s.m.peek(ctx, id)
	if twin.user != user {
		return cmp.Or(err, ErrNoSession)
	} else if isReplaced, err := s.wasReplaced(ctx); !isReplaced {
		return cmp.Or(err, ErrNoSession)
	}
	if twin.version = max(s.version, 1); s.handleOf(user) != twin.handle {
		// A revocation may have come between this request's start and the twin's login. A PUT checks that.
		if _, err := s.m.call(ctx, "SESSION.PUT", s.m.namespace, id, user, "XX", s.loginAge(user)); err != nil {
			return err
		}
	}
	s.stored = twin.stored
	return s.issued(id, nil)
}

// restart logs in with a new session, because the request's own cannot be continued.
func (s *Session) restart(ctx context.Context, l login, terms []any) error {
	previous, fields := s.stored, s.values()
	if l.isReauth { // It must not undo a logout.
		devices, err := s.m.devices(ctx, s.user, s.handle)
		if !slices.ContainsFunc(devices, func(each Device) bool { return each.Current }) {
			return cmp.Or(err, ErrNoSession)
		}
	}
	if s.user != "" { // Its values move only if the id was just renewed, so that they can miss no update.
		latest, err := s.follow(ctx, newer{"SEEN", s.version})
		for _, key := range list(latest["updated"]) {
			fields.with(Fields{text(key): text(named(latest["fields"])[key])})
		}
		if err != nil || s.user != l.user {
			fields = Fields{}.with(s.changes)
		} else { // The renewed session would otherwise count toward the session limit.
			_, err = s.m.retire(ctx, "SESSION.DESTROY", s.id, "FOLLOW")
		}
		if err != nil && !errors.Is(err, ErrNoSession) {
			return err
		}
	}
	id, data := placedID(l.user, rand.Text()+rand.Text()), fields.with(l.cookie).options()
	_, err := s.m.call(ctx, "SESSION.PUT", s.m.namespace, id, l.user, "NX", terms, s.loginAge(l.user), data)
	if s.issued(id, err) != nil {
		return err
	}
	s.stored, s.changes = stored{id: id, user: l.user, version: 1, fields: fields}, Fields{}
	if previous.user != "" && previous.user != l.user {
		_, err = s.m.retire(ctx, "SESSION.DESTROY", previous.id, "FOLLOW")
	}
	return err
}

// outlastCookie learns a new login's handle, and extends its absolute timeout if the cookie lasts longer.
func (s *Session) outlastCookie(ctx context.Context, idle int64) error {
	for isExtended := false; ; isExtended = true {
		times, err := s.follow(ctx, "NODATA")
		if s.handle = text(times["handle"]); err != nil || number(times["deadline"])-number(times["seen"]) > (idle-1)*1000 {
			return err
		} else if isExtended {
			s.m.presetWarning.Do(func() { slog.Warn("cloakroom: a preset ends sessions before their cookies") })
			return nil
		} else if _, err = s.write(ctx, "SESSION.SET", nil, "ABS", idle); err != nil {
			return err
		}
	}
}
