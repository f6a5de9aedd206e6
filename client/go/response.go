package cloakroom

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"regexp"
)

// pageHeader matches the headers that describe the handler's page, and do not fit an error page.
var pageHeader = regexp.MustCompile(`^(Content-(Encoding|Length|Type)|Etag|Location|Expires|.*-Control)$`)

// responseWriter saves the session when the handler begins to respond.
type responseWriter struct {
	http.ResponseWriter
	request  *http.Request
	session  *Session
	hasBegun bool
	saveErr  error // why the save has failed. The error page then replaces the handler's output.
}

func (w *responseWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *responseWriter) WriteHeader(status int) {
	isInterim := status < http.StatusOK && status != http.StatusSwitchingProtocols
	if !isInterim {
		if err := w.begin(); err != nil {
			return
		}
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *responseWriter) Write(b []byte) (int, error) {
	if err := w.begin(); err != nil {
		return 0, err
	}
	return w.ResponseWriter.Write(b)
}

func (w *responseWriter) Flush() {
	w.begin() // If that fails, the error page is flushed.
	http.NewResponseController(w.ResponseWriter).Flush()
}

func (w *responseWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	if err := w.begin(); err != nil {
		return nil, nil, err
	}
	return http.NewResponseController(w.ResponseWriter).Hijack()
}

// begin saves the session and adds its cookie, at the first call. If the save fails, it sends the
// error page. It then returns an error at each call, and the handler's output must be dropped.
func (w *responseWriter) begin() error {
	if w.hasBegun {
		return w.saveErr
	}
	w.hasBegun = true
	w.saveErr = w.commit()
	if w.saveErr != nil {
		w.sendErrorPage()
		return w.saveErr
	}
	w.session.addHeaders(w.ResponseWriter)
	return nil
}

// sendErrorPage replaces the handler's page. It carries the cookie too, because a login may have
// replaced the id before the save failed.
func (w *responseWriter) sendErrorPage() {
	dropPageHeaders(w.Header())
	w.session.addHeaders(w.ResponseWriter)
	w.session.manager.options.ErrorFunc(w.ResponseWriter, w.request, w.saveErr)
}

// finish saves what the handler has changed since it began to respond. ctx is for the log.
func (w *responseWriter) finish(ctx context.Context) {
	if err := w.begin(); err != nil {
		return
	}
	w.saveErr = w.commit()
	if w.saveErr != nil {
		slog.ErrorContext(ctx, "cloakroom: changes after the response's headers are lost", "error", w.saveErr)
	}
}

// commit is the automatic save. It runs even if the client has gone.
func (w *responseWriter) commit() error {
	ctx := context.WithoutCancel(w.request.Context())
	s := w.session
	s.mu.Lock()
	defer s.mu.Unlock()

	err := s.endCopies(ctx)
	if err == nil {
		err = s.save(ctx)
	}
	clear(s.changes) // Changes that were not stored now are not tried again.
	if errors.Is(err, ErrNoSession) {
		// Another request has logged the session out, or has replaced its id, since this one read
		// it. The changes are dropped, the page is sent as usual, and the cookie is left alone.
		// See the rule "what has ended stays ended".
		return nil
	}
	if err != nil {
		return err
	}
	if !s.headersSent && !allowsSharedCaching(w.Header()) {
		s.extendCookie(ctx)
	}
	return nil
}
