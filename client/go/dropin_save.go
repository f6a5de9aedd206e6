package cloakroom

// How a drop-in store saves.
//
// Another request may have logged the session out since this one read it. By the rule "what has
// ended stays ended", the save is then dropped without an error. Under the same id, IFHANDLE sees to
// that: see sendSave. Under a new id, as after a renewal, undoesLogout does.

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"
)

// pendingSave is a save that has yet to be sent.
type pendingSave struct {
	id       string
	ttl      time.Duration
	fields   Fields        // all that the library wants the session to have
	user     string        // the session's owner after the save, or ""
	actingAs string        // whom he impersonates then, or ""
	base     *knownSession // the session as the request knows it, or nil if the id is new to it
	changes  Fields        // what the command sets and deletes
	isStored bool          // whether the server has accepted the command
}

// saveKind tells what a save does to its session.
type saveKind int

const (
	saveCreate   saveKind = iota // the id is new: a first save, or the second half of a renewal or login
	saveMerge                    // the user stays the same, or the session stays anonymous
	saveLogin                    // an anonymous session gets a user
	saveEndLogin                 // the user logs out, or another takes her place
)

// save finds out who is logged in and what has changed, and stores that.
func (r *dropInRequest[K]) save(ctx context.Context, id string, fields Fields, ttl time.Duration) error {
	d := r.store
	fields = d.withoutWayBack(r.keepFirstImpersonator(id, r.restoreLongID(id, fields)))
	user, actingAs, err := r.identify(fields)
	if err != nil {
		return err
	}
	save := &pendingSave{id: id, ttl: ttl, fields: fields, user: user, actingAs: actingAs, base: r.findID(id)}
	if save.base != nil {
		save.changes = d.ownChanges(save.base, save)
	}
	if r.isPassive && !d.changesValues(save) {
		return nil // See the rule "a passive request extends nothing".
	}
	wasPassive := r.isPassive
	r.isPassive = false
	if r.claimsImpersonation(save) && r.predecessorOf(save) == nil {
		return errForeignImpersonator
	}
	kind := d.classifySave(save)
	err = r.send(ctx, save, kind)
	if wasPassive && save.isStored {
		d.warnOfPassiveSave(save, kind)
	}
	return err
}

// warnOfPassiveSave names the values that a passive request has stored, unless it has logged in or out.
func (d *DropIn[K]) warnOfPassiveSave(save *pendingSave, kind saveKind) {
	keys := slices.Collect(maps.Keys(save.changes))
	if kind == saveEndLogin || slices.ContainsFunc(keys, d.holdsUser) {
		return
	}
	d.warnOfPassiveChange(slices.DeleteFunc(keys, func(key string) bool { return key == d.format.OwnKey })...)
}

// changesValues reports whether a save has anything to store, other than the library's own key in a
// new session.
func (d *DropIn[K]) changesValues(save *pendingSave) bool {
	if save.base == nil {
		return len(save.fields.with(Fields{d.format.OwnKey: ""})) > 0
	}
	return len(save.changes) > 0 || d.changesUser(save)
}

// predecessorOf returns the session of the same owner that a save continues, or nil.
func (r *dropInRequest[K]) predecessorOf(save *pendingSave) *knownSession {
	return r.find(func(session *storedSession) bool {
		return save.user != "" && session.user == save.user && (save.base == nil || session.id == save.id)
	})
}

// send runs the step for a kind of save.
func (r *dropInRequest[K]) send(ctx context.Context, save *pendingSave, kind saveKind) error {
	switch kind {
	case saveCreate:
		return r.create(ctx, save)
	case saveLogin:
		return r.logIn(ctx, save)
	case saveEndLogin:
		return r.endLogin(ctx, save)
	default:
		invariant(kind == saveMerge, "each kind of save has a case")
		return r.merge(ctx, save)
	}
}

// classifySave decides what a save does, before anything is sent.
func (d *DropIn[K]) classifySave(save *pendingSave) saveKind {
	switch {
	case save.base == nil:
		return saveCreate
	case !d.changesUser(save):
		return saveMerge
	case save.base.user == "":
		return saveLogin
	default:
		return saveEndLogin
	}
}

// changesUser reports whether the request has given UserKey a value that names another user, or
// none. A stored user that differs from an untouched value is left as it is.
func (d *DropIn[K]) changesUser(save *pendingSave) bool {
	if save.user == save.base.user {
		return false
	}
	for key := range save.changes {
		if d.holdsUser(key) {
			return true
		}
	}
	// Two long ids can decode to the same float64, and diff then sees no change.
	return save.base.user != "" && longIDOf(save.fields[d.options.UserKey]) != ""
}

// merge sends only the changed fields: see the rule "saves merge". With SEEN, the server skips those
// that UpdateAllDevices has set since the request's read: see the rule "an update of all sessions
// stays".
func (r *dropInRequest[K]) merge(ctx context.Context, save *pendingSave) error {
	save.user = save.base.user
	meta := loginMeta{actingAs: save.base.actingAs}.changesTo(loginMeta{actingAs: save.actingAs})
	err := r.sendSave(ctx, save, metaOption(meta), "SEEN", max(save.base.version, 1))
	if isDiskFull(err) && len(save.changes) == 0 {
		return nil // The save would only have extended the session.
	}
	return err
}

// logIn gives an anonymous session its user, and merges the changed fields.
func (r *dropInRequest[K]) logIn(ctx context.Context, save *pendingSave) error {
	invariant(save.user != "", "a login has a user")
	options := []any{r.userOption(save.user, r.store.metaOfSave(save)), r.authAgeOption(save.user)}
	if save.base.version == createdVersion {
		// The policy strict-login refuses a login that keeps its id, which somebody may have
		// planted. No browser has had this id yet, and RESTART tells the server so.
		options = append(options, "RESTART")
	}
	return r.sendSave(ctx, save, options...)
}

// endLogin removes or replaces the session's user. It replaces all fields too, because nothing that
// other requests of the first user have stored may reach whoever uses the browser next.
func (r *dropInRequest[K]) endLogin(ctx context.Context, save *pendingSave) error {
	invariant(save.base.user != "" && save.base.user != save.user, "only a login can end")
	if err := r.store.deleteOldKey(ctx, save.id); err != nil {
		return err
	}
	save.changes = save.fields
	err := r.sendSave(ctx, save, r.userOption(save.user, r.store.metaOfSave(save)),
		r.authAgeOption(save.user), "REPLACE")
	if !save.isStored || save.user == "" {
		return err
	}
	return r.store.explainLogout(ctx, save.id, replacedByLogin)
}

// metaOfSave returns the meta for a save that changes the user under the same id. The server empties
// that of a login which ends.
func (d *DropIn[K]) metaOfSave(save *pendingSave) []any {
	return loginMeta{}.changesTo(d.metaOfLogin(save.fields, save.user, save.actingAs))
}

// create stores a session under an id that the request has not read. If the request has known other
// sessions, the new one may be the library's copy of one of them.
func (r *dropInRequest[K]) create(ctx context.Context, save *pendingSave) error {
	d := r.store
	fields := Fields{}
	fields.apply(save.fields)
	for _, previous := range r.sessions {
		if err := d.refresh(ctx, previous); err != nil {
			return err
		}
		if r.undoesLogout(save, previous) {
			slog.Warn("cloakroom: a login was not saved, because the request's session had ended. See BeginLogin")
			return nil
		}
		d.applyConcurrentChanges(fields, save, previous)
	}

	save.changes = d.diff(Fields{}, fields)
	_, hasUserField := save.changes[d.options.UserKey]
	if !hasUserField || save.user == "" {
		save.user = ""
		return r.sendSave(ctx, save, "SEEN", 1)
	}
	_, save.actingAs, _ = r.identify(fields) // Another request may have entered or left meanwhile.
	err := r.sendSave(ctx, save, r.userOption(save.user, r.metaOfNewSession(save)), r.authAgeOption(save.user))
	if !save.isStored {
		return err
	}
	return r.explainDestroyed(ctx, save.user)
}

// metaOfNewSession returns the meta for a user's save under a new id. A renewal keeps the label, and
// one that leaves an impersonation says so for the audit log.
func (r *dropInRequest[K]) metaOfNewSession(save *pendingSave) []any {
	next := r.store.metaOfLogin(save.fields, save.user, save.actingAs)
	predecessor := r.predecessorOf(save)
	if predecessor == nil {
		return loginMeta{}.changesTo(next)
	}
	if predecessor.isImpersonated() && save.actingAs == "" {
		// LabelKey may still describe the customer.
		return loginMeta{actingAs: predecessor.actingAs}.changesTo(loginMeta{label: predecessor.label})
	}
	next.label = cmp.Or(predecessor.label, next.label)
	return loginMeta{}.changesTo(next)
}

// explainDestroyed tells the history that the logins which the request has destroyed were no
// logouts, now that a new session of this user has taken their place.
func (r *dropInRequest[K]) explainDestroyed(ctx context.Context, user string) error {
	for _, session := range r.sessions {
		if session.destroyedID == "" {
			continue
		}
		detail := replacedByLogin
		if session.user == user {
			detail = replacedByRenewal
		}
		if err := r.store.explainLogout(ctx, session.destroyedID, detail); err != nil {
			return err
		}
		session.destroyedID = ""
	}
	return nil
}

// undoesLogout reports whether a new session would continue a login that something else has ended.
//
// A request reads Ana's session, and another one logs her out. The first request then renews the id,
// so the library saves its copy of the values, with Ana in them, under a new id. The store cannot
// tell that from a login after a password check, unless the application has called BeginLogin.
// An impersonation is never such a login.
func (r *dropInRequest[K]) undoesLogout(save *pendingSave, previous *knownSession) bool {
	isLogin := r.hasBegunLogin && save.actingAs == ""
	if !previous.endedElsewhere || isLogin {
		return false
	}
	d := r.store
	if d.options.UserKey != "" {
		return previous.user != "" && save.user != ""
	}
	// Without UserKey, any key that both sessions have may hold the login.
	for name := range previous.fields {
		if name != d.format.OwnKey && save.fields[name] != "" {
			return true
		}
	}
	return false
}

// applyConcurrentChanges brings the fields of a new session up to date, if they are a copy of the
// same user's previous session. The request's own changes win over those of other requests, and
// UpdateAllDevices wins over both.
func (d *DropIn[K]) applyConcurrentChanges(fields Fields, save *pendingSave, previous *knownSession) {
	if previous.user != save.user || previous.concurrentChanges == nil {
		return
	}
	fields.apply(previous.concurrentChanges)
	fields.apply(d.ownChanges(previous, save))
	fields.apply(previous.updates)
}

// userOption returns the options of SESSION.SAVE that set the user, with the names and values in
// meta. For "", they remove her.
func (r *dropInRequest[K]) userOption(user string, meta []any) []any {
	if user == "" {
		return []any{"LOGOUT"}
	}
	return []any{"USER", user, metaOption(append(meta, r.store.deviceMeta(r.httpRequest)...))}
}

// sendSave sends SESSION.SAVE with the changes, and remembers the result for the next save.
//
// If the reply is lost, [Store.call] repeats the command for 3 seconds. The server makes that safe:
//
//   - A merge or a login sets the same fields and the same user again.
//   - A creation needs no NX. Its repetition finds the session, merges the same fields into it, and
//     gets the same handle. No browser has the id yet, so no other request has written there.
//   - REPLACE with another user or none, and RESTART, change the handle that IFHANDLE checks. The
//     server derives the new handle from the old one, so it recognizes the repetition, and answers
//     as before. If the fields have changed since, it answers nil, and the first attempt stands.
//
// If no reply ever comes, the library gets the error and sets no cookie. A login may be stored all
// the same. If the application has renewed the id, the old one is destroyed and the browser never
// learns the new one, so the user must log in again. If it has kept the id, the browser's cookie
// opens that login, and the user is logged in despite the error.
func (r *dropInRequest[K]) sendSave(ctx context.Context, save *pendingSave, options ...any) error {
	d := r.store
	var condition []any
	if save.base != nil {
		condition = []any{"IFHANDLE", save.base.handle}
	}
	reply, err := d.call(ctx, "SESSION.SAVE", d.namespace, save.id, "IDLE", seconds(save.ttl),
		condition, options, save.changes.options())
	if errors.Is(err, ErrRevoked) && r.predecessorOf(save) != nil {
		// The save only renews the request's own login, which has ended: it is no refused login.
		slog.Warn("cloakroom: a login was not saved", "error", err)
		return nil
	}
	if err != nil {
		return err
	}
	if reply == nil {
		// The session that the request has read is gone, or has a new handle because its login has
		// ended. Or a new id turns out to be another user's. The server has stored nothing, and the
		// save is dropped.
		return nil
	}

	save.isStored = true
	handle := asString(asList(reply)[1])
	if save.base == nil {
		r.remember(storedSession{
			id:       save.id,
			user:     save.user,
			handle:   handle,
			version:  createdVersion,
			fields:   save.fields,
			actingAs: save.actingAs,
		})
		return nil
	}
	save.base.user = save.user
	save.base.actingAs = save.actingAs
	save.base.handle = handle
	save.base.fields = save.fields
	d.noteUser(save.base.storedSession)
	return nil
}
