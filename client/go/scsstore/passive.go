package scsstore

// When a request extends its session. With an IdleTimeout, scs saves each session that it has loaded
// and sends its cookie again, at the moment when the response begins.

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"time"
)

// EndsIn returns how long the request's session lasts if nobody uses it, or 0 if there is none.
// It does not extend the session.
func (s *Store) EndsIn(ctx context.Context) (time.Duration, error) {
	id := s.manager.Token(ctx)
	if id != "" && s.manager.HashTokenInStore {
		hash := sha256.Sum256([]byte(id))
		id = base64.RawURLEncoding.EncodeToString(hash[:])
	}
	left, err := s.core.EndsIn(ctx, id)
	if left == 0 {
		return 0, err
	}
	return max(0, min(left, time.Until(s.manager.Deadline(ctx)))), nil
}

// extendFirst saves the session before next runs, at most once in the policy's quantum-ms. It could
// otherwise time out during a slow request, whose save would then be dropped.
func (s *Store) extendFirst(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.manager.IdleTimeout > 0 && s.core.IsExtensionDue(r.Context()) {
			if _, _, err := s.manager.Commit(r.Context()); err != nil {
				s.manager.ErrorFunc(w, r, err)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// passiveWriter takes scs's cookie out of the response to a request that has stayed passive.
type passiveWriter struct {
	http.ResponseWriter
	store *Store
	ctx   context.Context
}

func (w passiveWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w passiveWriter) WriteHeader(status int) {
	w.removeCookie()
	w.ResponseWriter.WriteHeader(status)
}

func (w passiveWriter) Write(b []byte) (int, error) {
	w.removeCookie()
	return w.ResponseWriter.Write(b)
}

func (w passiveWriter) removeCookie() {
	cookies := w.Header()["Set-Cookie"]
	if len(cookies) == 0 || !w.store.core.IsPassive(w.ctx) {
		return
	}
	w.Header()["Set-Cookie"] = slices.DeleteFunc(cookies, func(cookie string) bool {
		return strings.HasPrefix(cookie, w.store.manager.Cookie.Name+"=")
	})
}
