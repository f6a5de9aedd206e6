package main

// The set-up of the stores for ../PROTOCOL.md.

import (
	"context"
	"maps"
	"net/http"
	"os"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"cloakroom.example/cloakroom.git/client/go/scsstore"
	"github.com/alexedwards/scs/v2"
)

func init() {
	maps.Copy(programs, map[string]func(){
		"go":       serving(managedSite),
		"scs":      serving(scsSite),
		"gorilla":  serving(gorillaSite),
		"gin":      serving(ginSite),
		"echo":     serving(echoSite),
		"bench":    serving(benchSite),
		"versions": versions,
		"service":  service,
	})
}

func isPassive(r *http.Request) bool {
	return r.URL.Path == "/ends" || r.URL.Query().Has("passive")
}

func dropInOptions() cloakroom.DropInOptions {
	if knowsNoUsers {
		return cloakroom.DropInOptions{Namespace: namespace}
	}
	return cloakroom.DropInOptions{
		Namespace:       namespace,
		UserKey:         "user",
		ImpersonatorKey: "impersonator",
		LabelKey:        "email",
		Passive:         isPassive,
		TakeOver:        takeOver(),
	}
}

func (s managed) endsIn() (time.Duration, error) { return s.EndsIn(s.ctx) }

func managedSite() http.Handler {
	if !isOurs {
		return scsSite()
	}
	ownSecret := secret
	if os.Getenv("STORE_NO_SECRET") == "1" {
		ownSecret = nil
	}
	sessions := cloakroom.New(connect(), cloakroom.Options{
		Namespace: namespace,
		Lifetime:  lifetime,
		Secret:    ownSecret,
		Bearer:    os.Getenv("STORE_BEARER") == "1",
		TakeOver:  takeOver(),
		ErrorFunc: fail,
		Passive:   isPassive,
		Label:     func(_ context.Context, user string) (string, error) { return labelOf(user), nil },
	})
	return sessions.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		serve(w, r, sessions.Store, func() (session, context.Context, error) {
			return managedOf(r), r.Context(), nil
		})
	}))
}

func (s scsSession) endsIn() (time.Duration, error) { return s.store.EndsIn(s.ctx) }

// newSCS returns a manager with its middleware, and with its store unless that is the usual one.
func newSCS() (*scs.SessionManager, func(http.Handler) http.Handler, *scsstore.Store) {
	manager := newSCSManager()
	if isRolling {
		manager.IdleTimeout = lifetime
	}
	if !isOurs {
		return manager, manager.LoadAndSave, nil
	}
	store := scsstore.New(manager, connect(), dropInOptions())
	return manager, store.LoadAndSave, store
}

func scsSite() http.Handler {
	manager, middleware, store := newSCS()
	var devices *cloakroom.Store
	if isOurs {
		devices = store.Store
	}
	return middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		serve(w, r, devices, func() (session, context.Context, error) {
			return scsSession{SessionManager: manager, ctx: r.Context(), store: store}, r.Context(), nil
		})
	}))
}
