package cloakroom

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// Login logs a user in under a new id, and ends all earlier ids. It keeps the values, unless they
// are another user's, whose login it ends. A refusal is [ErrSessionLimit], [ErrBlocked] or
// [ErrRevoked], and leaves the stored session as it is.
//
// After any other error, the user may be logged in all the same: the server's reply was lost, or a
// step after the login has failed, such as setting its lifetime. The response then still carries
// the new id, even if it is an error page.
//
// A login that is refused or fails discards the unsaved changes, so that the old id never gains
// them. Call [Session.Save] first for those that must stay, such as a count of attempts.
func (s *Session) Login(ctx context.Context, user string) error {
	label := s.manager.labelOf(ctx, user)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.noteRefusal(s.logIn(ctx, &login{user: user, label: label, lifetime: s.manager.defaultLifetime()}))
}

// LoginFor is like [Session.Login] with another lifetime, as for "remember me".
func (s *Session) LoginFor(ctx context.Context, user string, d time.Duration) error {
	if d < time.Second {
		return fmt.Errorf("cloakroom: the lifetime is %v, and must be at least 1s", d)
	}
	label := s.manager.labelOf(ctx, user)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.noteRefusal(s.logIn(ctx, &login{user: user, label: label, lifetime: lifetime{MaxAge: seconds(d), isPersistent: true}}))
}

// Reauth logs the current user in again, and keeps the device, the values and the lifetime. Call it
// after a second factor, and then store the privilege: no old cookie gains it. After a logout, it
// gives [ErrNoSession]. During an impersonation, it only replaces the id.
func (s *Session) Reauth(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.user == "" {
		return ErrNoSession
	}
	if s.isImpersonated() {
		return s.actAs(ctx, s.actingAs) // The impersonator has proved nothing.
	}
	return s.noteRefusal(s.logIn(ctx, &login{user: s.user, label: s.label, lifetime: s.lifetime(), isReauth: true}))
}

// login is a login that is being stored.
type login struct {
	user     string
	label    string
	lifetime lifetime
	isReauth bool

	// logIn fills these in, for whichever step stores the login.
	lifetimeChanges Fields
	deviceMeta      []any

	rotation map[any]any // the reply to SESSION.ROTATE, if rotateSession has stored the login
}

// options returns the options META and IDLE, for a session that has had the previous meta.
func (l *login) options(previous loginMeta) []any {
	options := metaOption(append(previous.changesTo(loginMeta{label: l.label}), l.deviceMeta...))
	return append(options, "IDLE", l.lifetime.cookieSeconds())
}

// purpose is part of the login's derived id.
func (l *login) purpose() string { return strconv.FormatBool(l.isReauth) }

// logIn stores a login, and makes it the request's session.
//
// The new id is chosen here and not by the server, so the command that stores it can be repeated.
// If its reply is lost, [Store.call] repeats it for 3 seconds, and it takes effect once. If no reply
// ever comes, logIn returns the error, and the cookie gets both ids: see keepUnconfirmedID.
func (s *Session) logIn(ctx context.Context, l *login) error {
	if l.user == "" {
		return errors.New("cloakroom: a login needs a user")
	}
	if s.headersSent {
		return ErrNoCookie
	}
	l.lifetimeChanges = s.manager.lifetimeChanges(l.lifetime)
	l.deviceMeta = s.manager.deviceMeta(s.httpRequest)

	if s.isImpersonated() {
		s.deleteStoredValues() // They are the customer's, even if the impersonator logs in.
	}
	if err := s.storeLogin(ctx, l); err != nil {
		s.discardChanges()
		return err
	}
	invariant(s.id != "" && s.mustSendCookie, "a login has an id that the response will send")
	s.user = l.user
	s.loginMeta = loginMeta{label: l.label}
	s.hasLateSession = false
	s.hasLoggedIn = true
	s.manager.noteUser(s.storedSession)
	s.markAnonymousLogin(ctx, l)
	// The user is logged in from here on, and an error does not undo that.
	if s.manager.outlastsCookie(l.rotation, l.lifetime) {
		s.handle = asString(l.rotation["handle"])
		return ctx.Err()
	}
	return s.fitLifetime(ctx, l.lifetime)
}

// storeLogin tries three steps in turn. A step that finds no session to continue returns
// ErrNoSession, and leads to the next. Any other error, such as a lost reply, ends the login.
func (s *Session) storeLogin(ctx context.Context, l *login) error {
	if err := s.findSecret(ctx); err != nil {
		return err
	}
	if s.hasLateSession {
		// The login that has replaced the cookie id may be a duplicate, so joining comes first.
		err := s.joinDuplicateFromLateSession(ctx, l)
		if !errors.Is(err, ErrNoSession) {
			return err
		}
	}
	newID, isDerived := s.chooseID(l.user, l.purpose())

	isOtherUser := s.user != "" && s.user != l.user
	if s.id != "" && !isOtherUser {
		err := s.rotateSession(ctx, l, newID)
		if !errors.Is(err, ErrNoSession) {
			return err
		}
	}
	if isDerived {
		err := s.joinDuplicate(ctx, l.user, newID)
		if !errors.Is(err, ErrNoSession) {
			return err
		}
	}
	return s.startNewSession(ctx, l)
}

// chooseID returns the derived id if there can be a duplicate request, or else a random id.
//
// A double click sends the login form twice with the same cookie id. Both requests compute the same
// new id from it, so the browser is logged in as one device, whichever response it keeps. Nobody
// can compute that id without the secret. See the rule "a form can be sent twice".
func (s *Session) chooseID(user, purpose string) (id string, isDerived bool) {
	hasIssuedID := s.id != "" && s.id != s.cookieID
	if !s.canDeriveID() || hasIssuedID {
		return randomID(user), false
	}
	return s.derivedID(user, purpose), true
}

// findSecret gets the secret for derived ids: the option Secret, or else the server's for the cookie
// id. A server or an account may lack that command, and the new id is then random.
func (s *Session) findSecret(ctx context.Context) error {
	m := s.manager
	if s.cookieID == "" || s.canDeriveID() {
		return nil
	}
	if len(m.options.Secret) > 0 {
		s.secret = m.options.Secret
		return nil
	}
	reply, err := m.call(ctx, "SESSION.SECRET", m.namespace, s.cookieID)
	if _, isReply := errors.AsType[serverError](err); isReply {
		return nil
	}
	s.secret = []byte(asString(reply))
	return err
}

func (s *Session) canDeriveID() bool { return len(s.secret) > 0 }

// derivedID returns the id that all requests with this cookie id and this form compute. The purpose
// keeps the ids of a login, a Reauth and an impersonation apart.
func (s *Session) derivedID(user, purpose string) string {
	form := []string{s.manager.namespace, s.cookieID, user, s.httpRequest.Method, s.httpRequest.URL.Path}
	mac := hmac.New(sha256.New, s.secret)
	fmt.Fprintf(mac, "%q %s", form, purpose)
	return placedID(user, string(mac.Sum(nil)))
}

// rotateSession logs the request's own session in under newID. The old id gets no grace period: see
// the rule "a login ends all earlier ids". The second of two duplicate logins gets ErrNoSession:
// see noReuse.
func (s *Session) rotateSession(ctx context.Context, l *login, newID string) error {
	options := []any{"USER", l.user, l.options(s.loginMeta), noReuse}
	// A password change ends the user's other devices, and then logs in again. If that form is sent
	// twice, the duplicate's revocation may follow this request's, and AUTHAGE would refuse this
	// login. It is not needed then: a revocation from elsewhere would end the session itself.
	_, hasRevokedOthers := s.revokedAt[s.user]
	if !hasRevokedOthers {
		options = append(options, s.authAgeOption(l.user))
	}
	private := Fields{
		lifetimeField:     l.lifetimeChanges[lifetimeField],
		pythonMaxAgeField: "", // These two describe the previous login.
		pythonExpiryField: "",
	}
	reply, err := s.replaceID(ctx, newID, private, options...)
	l.rotation = asMap(reply)
	return err
}

// joinDuplicate continues in the session that a duplicate login has just stored under derivedID.
// It returns ErrNoSession if there is none.
func (s *Session) joinDuplicate(ctx context.Context, user, derivedID string) error {
	m := s.manager
	found, err := m.peek(ctx, derivedID)
	if err != nil {
		return err
	}
	duplicate := found.session
	if duplicate.user != user {
		return ErrNoSession
	}
	// A duplicate follows the first login within seconds. A login that brings a copy of the old
	// cookie long afterwards computes the same id, but must get a session of its own.
	wasJustReplaced, err := s.cookieWasReplaced(ctx)
	if err != nil {
		return err
	}
	if !wasJustReplaced {
		return ErrNoSession
	}

	if s.handleOf(user) != duplicate.handle {
		if err := s.failIfRevoked(ctx, user, derivedID); err != nil {
			return err
		}
	}
	// The unsaved changes rest on this request's own read, so SEEN must still name that version.
	duplicate.version = max(s.version, 1)
	s.storedSession = duplicate
	s.adoptID(derivedID)
	return nil
}

// failIfRevoked returns ErrRevoked if this request may have checked the old password before a
// revocation, and its duplicate the new one after it. A revocation that has followed the duplicate's
// login, and has spared it, is the form's own. A PUT without data only has the server check its time.
func (s *Session) failIfRevoked(ctx context.Context, user, derivedID string) error {
	m := s.manager
	details, err := m.call(ctx, "SESSION.GET", derivedID, "NODATA", "NOTOUCH", "NS", m.namespace)
	if err != nil {
		return err
	}
	if details == nil {
		return ErrNoSession
	}
	_, err = m.call(ctx, "SESSION.PUT", m.namespace, derivedID, user, "XX", "AUTHAT", asMap(details)["auth_at"])
	if errors.Is(err, ErrRevoked) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = m.call(ctx, "SESSION.PUT", m.namespace, derivedID, user, "XX", s.authAgeOption(user))
	return err
}

// previousKind tells what session a request has when its login must begin a new one.
type previousKind int

const (
	previousAnonymous previousKind = iota // none, or one without a user
	previousEnded                         // this user's, but it has ended since the request read it
	previousRenewed                       // this user's, but another request has renewed its id
	previousOtherUser                     // another user's
)

// startNewSession stores the login in a new session, because the request's own cannot be continued.
func (s *Session) startNewSession(ctx context.Context, l *login) error {
	if l.isReauth {
		if err := s.checkStillLoggedIn(ctx); err != nil {
			return err
		}
	}
	kind, latest, err := s.classifyPrevious(ctx, l.user)
	if err != nil {
		return err
	}
	switch kind {
	case previousAnonymous:
		return s.putLogin(ctx, l, s.values())
	case previousRenewed:
		return s.replaceRenewedSession(ctx, l, latest)
	case previousOtherUser:
		return s.replaceOtherUser(ctx, l)
	default:
		invariant(kind == previousEnded, "each kind of previous session has a case")
		// The values that the request has read may have missed an UpdateAllDevices, so only its own
		// changes move. See the rule "an update of all sessions stays".
		return s.putLogin(ctx, l, s.changes)
	}
}

// checkStillLoggedIn returns ErrNoSession if the request's device has been logged out. Reauth has
// checked only a second factor, so it must not undo that with a new session.
func (s *Session) checkStillLoggedIn(ctx context.Context) error {
	devices, err := s.manager.listDevices(ctx, s.user)
	if err != nil {
		return err
	}
	isOwn := func(device Device) bool { return device.Handle == s.handle }
	if !slices.ContainsFunc(devices, isOwn) {
		return ErrNoSession
	}
	return nil
}

// classifyPrevious finds out what has become of the request's session. For previousRenewed, it also
// returns the server's latest description of it.
func (s *Session) classifyPrevious(ctx context.Context, user string) (previousKind, map[any]any, error) {
	if s.user == "" {
		return previousAnonymous, nil, nil
	}
	latest, err := s.followLogin(ctx, "SEEN", s.version)
	hasEnded := errors.Is(err, ErrNoSession)
	switch {
	case err != nil && !hasEnded:
		return 0, nil, err
	case s.user != user:
		return previousOtherUser, nil, nil
	case hasEnded:
		return previousEnded, nil, nil
	default:
		return previousRenewed, latest, nil
	}
}

// replaceRenewedSession logs in a request whose id another request has renewed. The new session gets
// the values that this request knows, but not what the renewal has stored. See the rule "a
// superseded request can finish".
func (s *Session) replaceRenewedSession(ctx context.Context, l *login, latest map[any]any) error {
	values := s.values()
	applyConcurrentChanges(values, latest)
	// The renewed session ends first, because it would count toward the user's session limit.
	err := s.endPreviousSession(ctx, s.id)
	if err != nil && !errors.Is(err, ErrNoSession) {
		return err
	}
	return s.putLogin(ctx, l, values)
}

// applyConcurrentChanges gives values what UpdateAllDevices has changed since the request read
// them. latest is the reply to SESSION.GET with SEEN.
func applyConcurrentChanges(values Fields, latest map[any]any) {
	latestFields := asMap(latest["fields"])
	updates := Fields{}
	for _, key := range asList(latest["updated"]) {
		updates[asString(key)] = asString(latestFields[key])
	}
	values.apply(updates)
}

// replaceOtherUser logs in with only the request's own changes. The other user's session ends last,
// so that a refused login leaves it as it is.
func (s *Session) replaceOtherUser(ctx context.Context, l *login) error {
	previousID := s.id
	if err := s.putLogin(ctx, l, s.changes); err != nil {
		return err
	}
	return s.endPreviousSession(ctx, previousID)
}

// endPreviousSession ends the user's session that the request had before its login.
func (s *Session) endPreviousSession(ctx context.Context, id string) error {
	hasEnded, err := s.manager.destroy(ctx, id)
	if !hasEnded {
		return err
	}
	return s.manager.explainLogout(ctx, id, replacedByLogin)
}

// putLogin creates the login's session under a random id, with a copy of values. With NX, a
// repetition after a lost reply leaves the session of the first attempt as it is.
func (s *Session) putLogin(ctx context.Context, l *login, values Fields) error {
	m := s.manager
	id := randomID(l.user)
	fields := values.with(l.lifetimeChanges)
	_, err := m.call(ctx, "SESSION.PUT", m.namespace, id, l.user, "NX", l.options(loginMeta{}),
		s.authAgeOption(l.user), fields.options())
	if err != nil {
		s.keepUnconfirmedID(id, err)
		return err
	}
	s.storedSession = storedSession{user: l.user, version: 1, fields: fields}
	s.changes = Fields{}
	s.adoptID(id)
	return nil
}
