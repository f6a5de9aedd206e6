package cloakroom

import (
	"context"
	"maps"
	"slices"
)

// dropInRequest is the request state of a drop-in store. It remembers each session that the request
// has read or written, so that a save can send only the changes and can notice a logout.
type dropInRequest[K comparable] struct {
	requestState
	store    *DropIn[K]
	sessions []*knownSession // the latest first. An id that was loaded twice appears twice.
}

// knownSession is a session that a request has read or written. Its id is "" once the request has
// destroyed it.
type knownSession struct {
	storedSession
	endedByRequest bool   // this request has destroyed or revoked it
	endedElsewhere bool   // something else had ended it, such as another request's logout
	destroyedID    string // the id under which the request has ended its login, until the history knows why

	// refresh sets these for a user's session. If the request saves that session under a new id,
	// the copy gets both.
	concurrentChanges Fields // what others have changed since the request read it
	updates           Fields // those of the changes that come from UpdateAllDevices
}

// createdVersion is the version of a session that the request has created, and so has never read.
const createdVersion = 0

func (r *dropInRequest[K]) remember(session storedSession) {
	invariant(session.handle != "", "a stored session has a handle")
	r.sessions = slices.Insert(r.sessions, 0, &knownSession{storedSession: r.store.noteUser(session)})
}

// find returns the latest session that matches, or nil.
func (r *dropInRequest[K]) find(matches func(*storedSession) bool) *knownSession {
	for _, session := range r.sessions {
		if matches(&session.storedSession) {
			return session
		}
	}
	return nil
}

// findID returns the latest session with this id, or nil.
func (r *dropInRequest[K]) findID(id string) *knownSession {
	return r.find(func(session *storedSession) bool { return session.id == id })
}

// load reads a session and remembers it. It returns nil if there is none.
func (r *dropInRequest[K]) load(ctx context.Context, id string) (Fields, error) {
	if r.cookieID == "" {
		r.cookieID = id
	}
	session, err := r.readOrMigrate(ctx, id)
	if err == nil && session.user == "" && session.fields[r.store.options.UserKey] != "" {
		session, err = r.adopt(ctx, session)
	}
	if err == nil && r.store.hasImpersonatorKey(session.fields) {
		session, err = r.checkImpersonation(ctx, session)
	}
	if err != nil {
		return nil, err
	}
	if session.handle == "" {
		return nil, nil
	}
	r.remember(session)
	return r.store.withoutWayBack(session.fields), nil
}

// readOrMigrate reads a session. An unknown id may still have a plain key.
func (r *dropInRequest[K]) readOrMigrate(ctx context.Context, id string) (storedSession, error) {
	d := r.store
	session, err := d.read(ctx, id)
	if err != nil {
		return storedSession{}, err
	}
	if session.handle != "" || d.takeOver == nil {
		return session, nil
	}
	if err := d.migrate(ctx, id, r.migrationCommand); err != nil {
		return storedSession{}, err
	}
	return d.read(ctx, id)
}

// The positions of the items in the reply to SESSION.LOAD.
const (
	loadedQuiet   = 2
	loadedHandle  = 3
	loadedUser    = 4
	loadedVersion = 5
	loadedFields  = 6
)

// read returns the session with this id. If there is none, the result has no handle.
func (d *DropIn[K]) read(ctx context.Context, id string) (storedSession, error) {
	reply, err := d.call(ctx, "SESSION.LOAD", d.namespace, id, "JOINED", "WITHVERSION")
	if err != nil {
		return storedSession{}, err
	}
	if reply == nil {
		return storedSession{}, nil
	}
	items := splitJoined(reply)
	return storedSession{
		id:      id,
		user:    items[loadedUser],
		handle:  items[loadedHandle],
		version: parseInt(items[loadedVersion]),
		fields:  fieldsOf(items[loadedFields:]),

		isExtensionDue: items[loadedQuiet] == "0",
	}, nil
}

// refresh finds out what has happened to a session since the request read it: whether something
// else has ended it, and otherwise what others have changed.
func (d *DropIn[K]) refresh(ctx context.Context, session *knownSession) error {
	if session.endedByRequest || session.endedElsewhere {
		return nil
	}
	details, err := d.readDetails(ctx, session)
	latest := session.storedSession
	isUnchanged := details["handle"] == session.handle && asInt(details["version"]) == session.version
	if err == nil && !isUnchanged {
		latest, err = d.read(ctx, session.id)
	}
	if err != nil {
		return err
	}
	// A logout that keeps the id gives the session a new handle.
	session.endedElsewhere = latest.handle != session.handle
	if session.endedElsewhere || session.user == "" {
		return nil
	}
	session.concurrentChanges = d.diff(session.fields, latest.fields)
	session.label = asString(asMap(details["meta"])[labelMeta])
	session.updates = Fields{}
	for _, item := range asList(details["updated"]) {
		name := asString(item)
		session.updates[name] = latest.fields[name]
	}
	return nil
}

// readDetails returns what SESSION.LOAD does not tell about a user's session: its meta, and which
// fields UpdateAllDevices has set or removed since the request read it. The result is empty for an
// anonymous session, and for an id that SESSION.GET does not accept.
func (d *DropIn[K]) readDetails(ctx context.Context, session *knownSession) (map[any]any, error) {
	if session.user == "" {
		return nil, nil
	}
	// NODATA would leave out the meta too, so this asks for one field.
	reply, err := d.call(ctx, "SESSION.GET", session.id, "FIELDS", 1, d.options.UserKey, "NOTOUCH",
		noReuse, "SEEN", session.version, "NS", d.namespace)
	if hasCode(err, "REPLACED") {
		return nil, nil
	}
	return asMap(reply), err
}

// destroy ends a session. That is a logout, or the first half of a renewal or login.
func (r *dropInRequest[K]) destroy(ctx context.Context, id string) error {
	d := r.store
	session := r.findID(id)
	if session == nil {
		_, err := d.sendDestroy(ctx, id)
		return err
	}

	// A save under a new id may follow. It must know whether the session was still alive until now,
	// and what others had stored in it, unless the session is known to hold no login.
	if session.user != "" || d.knowsNoUsers {
		if err := d.refresh(ctx, session); err != nil {
			return err
		}
	}
	wasAlive, err := d.sendDestroy(ctx, id)
	if err != nil {
		return err
	}
	if !wasAlive && !session.endedByRequest {
		session.endedElsewhere = true // Another request's logout came between the two commands.
	}
	if wasAlive && !session.endedElsewhere && session.user != "" {
		session.destroyedID = id
	}
	r.markEndedByRequest(session)
	session.id = "" // A save under the same id begins a new session.
	return nil
}

// sendDestroy ends the session with this id, and reports whether there was one.
func (d *DropIn[K]) sendDestroy(ctx context.Context, id string) (bool, error) {
	if err := d.deleteOldKey(ctx, id); err != nil {
		return false, err
	}
	count, err := d.call(ctx, "SESSION.DESTROY", id, "NS", d.namespace)
	if err != nil {
		return false, err
	}
	return asInt(count) > 0, nil
}

// markEndedByRequest records that the request has ended a session, unless something else was first.
// A login that the request has ended itself can go on under a new id.
func (r *dropInRequest[K]) markEndedByRequest(session *knownSession) {
	if session.endedElsewhere {
		return
	}
	session.endedByRequest = true
	if session.id == "" {
		return
	}
	for _, each := range r.sessions { // The request may have read the session more than once.
		if each.id == session.id {
			each.endedByRequest = true
		}
	}
}

// handleOf implements [activeRequest].
func (r *dropInRequest[K]) handleOf(user string) string {
	for _, session := range r.sessions {
		if session.user == user && !session.endedByRequest {
			return session.handle
		}
	}
	return ""
}

// mayHideLogin implements [activeRequest].
func (r *dropInRequest[K]) mayHideLogin(ctx context.Context, mayNameUser func(string) bool) (bool, error) {
	// With gorilla/sessions, a request may have several sessions, of which one holds the login.
	login := r.find(func(session *storedSession) bool { return session.user != "" })
	session := r.find(func(session *storedSession) bool {
		values := session.fields.with(Fields{r.store.format.OwnKey: ""})
		return slices.ContainsFunc(slices.Collect(maps.Values(values)), mayNameUser)
	})
	if login != nil || session == nil {
		return false, nil
	}
	err := r.store.refresh(ctx, session)
	return !session.endedByRequest && !session.endedElsewhere, err
}

// endSessions implements [activeRequest]. Like destroy, it prepares for a save under a new id.
func (r *dropInRequest[K]) endSessions(ctx context.Context, covers func(*storedSession) bool, send func() error) error {
	session := r.find(covers)
	if session == nil {
		return send()
	}
	if err := r.store.refresh(ctx, session); err != nil {
		return err
	}
	if err := send(); err != nil {
		return err
	}
	r.markEndedByRequest(session)
	return nil
}
