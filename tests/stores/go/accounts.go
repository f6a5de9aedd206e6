package main

// The site of ../walks/README.md. The usual store is scs with its Redis store.

import (
	"cmp"
	"net/http"
	"os"
	"slices"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
)

const shortLifetime = 30 * time.Minute

// falseNow follows libfaketime's offset. Go asks the kernel for the time, past that library.
func falseNow() time.Time {
	offset, _ := os.ReadFile(os.Getenv("FAKETIME_TIMESTAMP_FILE"))
	return time.Now().Add(time.Duration(number(string(offset))) * time.Second)
}

// usualAccounts gives scs a lifetime that counts from the last use, and differs between sessions.
func usualAccounts() http.Handler {
	manager, middleware, _ := newSCS()
	return middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s := scsSession{manager, r.Context()}
		accountPage(w, r, s, nil, func() {
			if r.URL.Path == "/login" {
				s.set("remember", r.FormValue("remember") != "")
			}
			if s.GetBool(s.ctx, "remember") {
				s.SetDeadline(s.ctx, time.Now().Add(lifetime))
			} else if len(s.Keys(s.ctx)) > 0 {
				s.SetDeadline(s.ctx, time.Now().Add(shortLifetime))
			}
		})
	}))
}

func accountsSite() http.Handler {
	if !isOurs {
		return usualAccounts()
	}
	sessions := cloakroom.New(connect(), cloakroom.Options{Namespace: namespace,
		Lifetime: shortLifetime, Secret: secret, Now: falseNow, ErrorFunc: fail})
	return sessions.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		accountPage(w, r, managedOf(r), sessions.Store, func() {})
	}))
}

func accountPage(w http.ResponseWriter, r *http.Request, s session, devices *cloakroom.Store, finish func()) {
	name, now, path := r.FormValue("username"), number(r.Header.Get("X-Time")), r.URL.Path
	if path == "/signup" || path == "/update" {
		var err error
		if path == "/update" {
			_, err = devices.UpdateAllDevices(r.Context(), name, map[string]any{"profile": map[string]any{"since": now}})
		}
		respond(w, r, map[string]any{"user": name}, err)
		return
	}
	if !slices.Contains([]string{"/view", "/save", "/login", "/reset", "/logout"}, path) && s.user() == "" {
		s.set("returnTo", path)
		finish()
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	waitAt(r.Header.Get("X-Gate"))
	err := act(r, s, devices, now)
	finish()
	respond(w, r, map[string]any{"user": nullable(s.user()), "factor": s.get("factor"), "profile": s.get("profile")}, err)
}

func act(r *http.Request, s session, devices *cloakroom.Store, now int) (err error) {
	ctx, path := r.Context(), r.URL.Path
	switch path {
	case "/save":
		profile, _ := s.get("profile").(map[string]any)
		return s.set("profile", map[string]any{"since": cmp.Or(profile["since"], any(now)), "seen": now})
	case "/login", "/reset":
		if path == "/reset" && isOurs {
			devices.BeginLogin(ctx)
		}
		return s.login(r.FormValue("username"), map[string]time.Duration{"on": lifetime}[r.FormValue("remember")])
	case "/logout":
		return s.logout()
	case "/renew":
		return s.renew()
	case "/factor", "/password":
		if isOurs {
			err = cloakroom.From(ctx).Reauth(ctx)
		} else {
			err = s.renew()
		}
	}
	if err == nil && path == "/factor" {
		err = s.set("factor", true)
	} else if err == nil && isOurs && (path == "/password" || path == "/end-others") {
		_, err = devices.EndOtherDevices(ctx, s.user())
	} else if isOurs && path == "/end-all" {
		_, err = devices.EndAllDevices(ctx, s.user())
	}
	return err
}
