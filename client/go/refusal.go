package cloakroom

import (
	"bufio"
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
)

// noteRefusal remembers whether err is a refused login, and returns err.
func (r *requestState) noteRefusal(err error) error {
	if errors.Is(err, ErrBlocked) || errors.Is(err, ErrSessionLimit) || errors.Is(err, ErrRevoked) {
		r.isRefused.Store(true)
	}
	return err
}

// Refusing wraps the writer of the request whose context [DropIn.Begin] has returned. After a
// refused login, it sends status 403 in place of a response with status 500.
func (d *DropIn[K]) Refusing(ctx context.Context, w http.ResponseWriter) http.ResponseWriter {
	request, _ := d.dropInRequestOf(ctx)
	return &refusalWriter{ResponseWriter: w, request: &request.requestState}
}

// refusalWriter replaces the error page that follows a refused login. An error in Go carries no
// status, so handlers, scs, gin and Echo all answer one that they do not know with 500.
type refusalWriter struct {
	http.ResponseWriter
	request    *requestState
	isReplaced bool
}

func (w *refusalWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *refusalWriter) WriteHeader(status int) {
	switch {
	case w.isReplaced:
	case status == http.StatusInternalServerError && w.request.isRefused.Load():
		w.isReplaced = true
		dropPageHeaders(w.Header())
		http.Error(w.ResponseWriter, "The login was refused", http.StatusForbidden)
	default:
		w.ResponseWriter.WriteHeader(status)
	}
}

func (w *refusalWriter) Write(b []byte) (int, error) { return w.body().Write(b) }

func (w *refusalWriter) ReadFrom(r io.Reader) (int64, error) { return io.Copy(w.body(), r) }

func (w *refusalWriter) body() io.Writer {
	if w.isReplaced {
		return io.Discard
	}
	return w.ResponseWriter
}

// Routers find the next three methods by a type assertion, which does not follow Unwrap.

func (w *refusalWriter) Flush() { http.NewResponseController(w.ResponseWriter).Flush() }

func (w *refusalWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(w.ResponseWriter).Hijack()
}

func (w *refusalWriter) CloseNotify() <-chan bool {
	if notifier, ok := w.ResponseWriter.(interface{ CloseNotify() <-chan bool }); ok {
		return notifier.CloseNotify()
	}
	return nil
}

// dropPageHeaders removes the headers that do not fit an error page.
func dropPageHeaders(header http.Header) {
	maps.DeleteFunc(header, func(name string, _ []string) bool { return pageHeader.MatchString(name) })
}
