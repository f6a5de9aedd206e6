package cloakroom

// Logins that a drop-in store has saved without UserKey, and so as anonymous sessions.

import (
	"context"
	"log/slog"
)

// adopt records the user whom the fields of an anonymous session name, and returns the session as it
// is afterwards. The server ends it instead if she is blocked, or was logged out everywhere since it
// began. After any other refusal, the session goes on anonymously, and its next request tries again.
func (r *dropInRequest[K]) adopt(ctx context.Context, session storedSession) (storedSession, error) {
	d := r.store
	user, actingAs, err := r.identify(session.fields)
	if err != nil || user == "" {
		return session, nil // A save will report the error.
	}
	meta := loginMeta{}.changesTo(d.metaOfLogin(session.fields, user, actingAs))
	_, err = d.call(ctx, "SESSION.SAVE", d.namespace, session.id, "IFHANDLE", session.handle,
		"ADOPT", session.version, r.userOption(user, meta))
	if isUnsupported(err) || hasCode(err, "NOPERM") {
		return session, nil
	}
	if err != nil {
		slog.Warn("cloakroom: a session's user is not recorded yet", "error", err)
	}
	return d.read(ctx, session.id)
}
