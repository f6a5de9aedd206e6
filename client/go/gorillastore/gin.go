package gorillastore

import (
	"errors"

	"github.com/gorilla/sessions"
)

// Gin is a Store for gin's middleware. O is the type Options of github.com/gin-contrib/sessions:
//
//	router.Use(sessions.Sessions("session", gorillastore.Gin[sessions.Options]{Store: store}))
type Gin[O interface{ ToGorillaOptions() *sessions.Options }] struct{ *Store }

// Options sets the defaults for each session.
func (g Gin[O]) Options(options O) { g.Store.Options = options.ToGorillaOptions() }

// RenewSession is [Store.Renew] for the result of gin's sessions.Default or sessions.DefaultMany.
func (g Gin[O]) RenewSession(session interface{ ID() string }) error {
	wrapper, ok := session.(interface {
		Session() *sessions.Session
		Delete(key any)
	})
	if !ok {
		return errors.New("gorillastore: RenewSession needs a session of gin's middleware")
	}
	type absentKey struct{}
	wrapper.Delete(absentKey{}) // gin saves only a session that has been written to.
	return g.Renew(nil, wrapper.Session())
}
