package cloakroom

// "Log in as" in a drop-in store. See the rule "an impersonated session stays the impersonator's".
//
// While Sam acts as Ana, the application keeps Ana in UserKey, and Sam in ImpersonatorKey. The
// session's owner on the server is Sam. So entering and leaving change no user: they are a merge
// under the same id, and a renewal under a new one.

import (
	"context"
	"errors"
	"fmt"
	"reflect"
)

var errForeignImpersonator = errors.New("cloakroom: the value of ImpersonatorKey must name the user " +
	"who was logged in when the request began, and be set no later than the save that replaces him")

// identify returns whose session has these fields, and as whom he acts, if anybody.
func (r *dropInRequest[K]) identify(fields Fields) (owner, actingAs string, err error) {
	d := r.store
	user, err := d.UserOf(fields)
	if err != nil || user == "" || !d.hasImpersonatorKey(fields) {
		return user, "", err
	}
	impersonator, err := r.impersonatorOf(fields)
	if err != nil || impersonator == "" || impersonator == user {
		return user, "", err
	}
	return impersonator, user, nil
}

func (d *DropIn[K]) hasImpersonatorKey(fields Fields) bool {
	key := d.options.ImpersonatorKey
	return key != "" && fields[key] != ""
}

// impersonatorOf returns whom ImpersonatorKey names, or "". Without ImpersonatorID, its value is an
// id, or has the same type as that of UserKey.
func (r *dropInRequest[K]) impersonatorOf(fields Fields) (string, error) {
	d := r.store
	key := d.options.ImpersonatorKey
	value, err := d.valueOf(fields, key)
	if value == nil {
		return "", err
	}
	if d.options.ImpersonatorID != nil {
		return r.convertImpersonator(fields, value)
	}
	user, _ := d.valueOf(fields, d.options.UserKey)
	if d.options.UserID != nil && reflect.TypeOf(value) == reflect.TypeOf(user) {
		return d.options.UserID(value), nil
	}
	return exactUserID(value, fields[key])
}

// convertImpersonator asks ImpersonatorID whom the value of ImpersonatorKey names. A value that the
// session already has is converted only to begin an impersonation. So a token that has expired neither
// makes a running one the customer's login, nor fails the saves of an owner who has returned.
func (r *dropInRequest[K]) convertImpersonator(fields Fields, value any) (id string, err error) {
	d := r.store
	key := d.options.ImpersonatorKey
	if reflect.ValueOf(value).IsZero() {
		return "", nil
	}
	user, _ := d.UserOf(fields)
	holder := r.find(func(session *storedSession) bool {
		keepsOwner := session.isImpersonated() || session.user == user
		return keepsOwner && d.isSameValue(key, session.fields[key], fields[key])
	})
	if holder != nil {
		return holder.user, nil
	}
	defer func() {
		if cause := recover(); cause != nil {
			id, err = "", fmt.Errorf("cloakroom: the option ImpersonatorID has panicked: %v", cause)
		}
	}()
	if id, err = d.options.ImpersonatorID(value); err != nil {
		return "", fmt.Errorf("cloakroom: the option ImpersonatorID has failed: %w", err)
	}
	return id, nil
}

// claimsImpersonation reports whether a save is valid only if it continues its owner's session. A value
// in which ImpersonatorID finds nobody counts too, or the employee would get the customer's own login.
func (r *dropInRequest[K]) claimsImpersonation(save *pendingSave) bool {
	d := r.store
	if save.actingAs != "" || d.options.ImpersonatorID == nil {
		return save.actingAs != ""
	}
	value, _ := d.valueOf(save.fields, d.options.ImpersonatorKey)
	isLoggedIn := func(session *storedSession) bool { return session.user != "" }
	return value != nil && !reflect.ValueOf(value).IsZero() && r.find(isLoggedIn) != nil
}

// withoutWayBack returns the fields without ImpersonatorKey if they have no user. A logout that
// removes only the user would otherwise let the application return to the impersonator's login.
func (d *DropIn[K]) withoutWayBack(fields Fields) Fields {
	if !d.hasImpersonatorKey(fields) {
		return fields
	}
	if user, err := d.UserOf(fields); user != "" || err != nil {
		return fields
	}
	return fields.with(Fields{d.options.ImpersonatorKey: ""})
}

// keepFirstImpersonator returns the fields of a save under id, with the impersonator whom the session
// already has. If Sam goes on from Ana to Bob, the application may name Ana as the impersonator.
// Leaving would then be a login as Ana.
func (r *dropInRequest[K]) keepFirstImpersonator(id string, fields Fields) Fields {
	d := r.store
	if !d.hasImpersonatorKey(fields) {
		return fields
	}
	previous := r.findID(id)
	if previous == nil {
		previous = r.find((*storedSession).isImpersonated)
	}
	impersonator, _ := r.impersonatorOf(fields)
	if previous == nil || !previous.isImpersonated() || impersonator == "" {
		return fields
	}
	key := d.options.ImpersonatorKey
	return fields.with(Fields{key: previous.fields[key]})
}

// ownChanges returns what a save changes in a session that the request has read. Entering or leaving
// writes both keys, so that no merge pairs the user of one request with the impersonator of another.
func (d *DropIn[K]) ownChanges(session *knownSession, save *pendingSave) Fields {
	changes := d.diff(session.fields, save.fields)
	if save.actingAs != session.actingAs {
		for _, key := range []string{d.options.UserKey, d.options.ImpersonatorKey} {
			changes[key] = save.fields[key]
		}
	}
	return changes
}

// checkImpersonation completes a session that has just been read, and whose fields have
// ImpersonatorKey. If they name no valid users, the next save reports that.
func (r *dropInRequest[K]) checkImpersonation(ctx context.Context, session storedSession) (storedSession, error) {
	d := r.store
	if d.options.ImpersonatorID != nil && session.user != "" {
		if shown, _ := d.UserOf(session.fields); shown != "" && shown != session.user {
			session.actingAs = shown // The impersonation is running: see convertImpersonator.
			return session, nil
		}
	}
	owner, actingAs, _ := r.identify(session.fields)
	session.actingAs = actingAs
	if actingAs == "" || owner == session.user {
		return session, nil
	}
	if err := r.handToImpersonator(ctx, session, owner); err != nil {
		return storedSession{}, err
	}
	session, err := d.read(ctx, session.id)
	_, session.actingAs, _ = r.identify(session.fields)
	return session, err
}

// handToImpersonator gives an impersonated session to its owner. A worker without ImpersonatorKey
// has stored it as the customer's login. The session ends instead if the impersonator is blocked, or
// has been logged out everywhere since that login.
func (r *dropInRequest[K]) handToImpersonator(ctx context.Context, session storedSession, owner string) error {
	d := r.store
	reply, err := d.call(ctx, "SESSION.GET", session.id, "NODATA", "NOTOUCH", "NS", d.namespace)
	if err != nil || reply == nil {
		return err
	}
	details := asMap(reply)
	since := max(asInt(details["auth_at"]), asInt(details["created"]))
	idle := max(1, (asInt(details["deadline"])-asInt(details["seen"]))/1000)
	meta := []any{actingAsMeta, session.actingAs}
	_, err = d.call(ctx, "SESSION.SAVE", d.namespace, session.id, "IFHANDLE", session.handle, "IDLE", idle,
		"REPLACE", "RESTART", r.userOption(owner, meta), "AUTHAT", since, session.fields.options())
	if isRefusal(err) {
		_, err = d.sendDestroy(ctx, session.id)
	}
	return err
}
