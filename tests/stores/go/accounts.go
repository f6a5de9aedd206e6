package main

// The site of ../walks/README.md. The usual store is scs with its Redis store.

import (
	"cmp"
	"context"
	"encoding/gob"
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
	gob.Register(map[string]any{})
	manager := newSCSManager()
	return manager.LoadAndSave(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s := scsSession{SessionManager: manager, ctx: r.Context()}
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
	sessions := cloakroom.New(connect(), cloakroom.Options{
		Namespace: namespace,
		Lifetime:  shortLifetime,
		Secret:    secret,
		Now:       falseNow,
		ErrorFunc: fail,
	})
	return sessions.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		accountPage(w, r, managedOf(r), sessions.Store, func() {})
	}))
}

func accountPage(w http.ResponseWriter, r *http.Request, s session, devices *cloakroom.Store, finish func()) {
	name := r.FormValue("username")
	now := number(r.Header.Get("X-Time"))
	path := r.URL.Path
	if path == "/signup" || path == "/update" {
		var err error
		if path == "/update" {
			_, err = devices.UpdateAllDevices(r.Context(), name, map[string]any{"profile": map[string]any{"since": now}})
		}
		respond(w, r, map[string]any{"user": name}, err)
		return
	}
	isPublic := slices.Contains([]string{"/view", "/save", "/login", "/reset", "/logout"}, path)
	if !isPublic && s.user() == "" {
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

func act(r *http.Request, s session, devices *cloakroom.Store, now int) error {
	ctx := r.Context()
	switch r.URL.Path {
	case "/save":
		profile, _ := s.get("profile").(map[string]any)
		return s.set("profile", map[string]any{"since": cmp.Or(profile["since"], any(now)), "seen": now})
	case "/login", "/reset":
		return logInToAccount(r, s, devices)
	case "/logout":
		return s.logout()
	case "/renew":
		return s.renew()
	case "/factor":
		if err := reauth(s); err != nil {
			return err
		}
		return s.set("factor", true)
	case "/password":
		if err := reauth(s); err != nil {
			return err
		}
		return endDevices(ctx, devices.EndOtherDevices, s.user())
	case "/end-others":
		return endDevices(ctx, devices.EndOtherDevices, s.user())
	case "/end-all":
		return endDevices(ctx, devices.EndAllDevices, s.user())
	default:
		return nil
	}
}

func logInToAccount(r *http.Request, s session, devices *cloakroom.Store) error {
	if r.URL.Path == "/reset" && isOurs {
		devices.BeginLogin(r.Context())
	}
	var remember time.Duration
	if r.FormValue("remember") == "on" {
		remember = lifetime
	}
	return s.login(r.FormValue("username"), remember)
}

// reauth follows a second check of the user. The usual store can only renew the id.
func reauth(s session) error {
	if m, isManaged := s.(managed); isManaged {
		return m.reauth()
	}
	return s.renew()
}

// endDevices makes a device call, unless the site runs on the usual store, which has none.
func endDevices(ctx context.Context, end func(context.Context, string) (int, error), user string) error {
	if !isOurs {
		return nil
	}
	_, err := end(ctx, user)
	return err
}
