package main

// The pages of ../PROTOCOL.md, for all libraries.

import (
	"context"
	"net/http"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
)

// serve answers a request. Without a Cloakroom store, devices is nil.
func serve(w http.ResponseWriter, r *http.Request, devices *cloakroom.Store, open opener) {
	waitAt(r.FormValue("early"))
	s, ctx, err := open()
	if err != nil {
		fail(w, r, err)
		return
	}
	waitAt(r.FormValue("gate"))
	if r.FormValue("renewed") != "" {
		if err := s.renew(); err != nil {
			fail(w, r, err)
			return
		}
	}
	body, err := pageWithOthers(ctx, r, s, devices)
	if err != nil {
		fail(w, r, err)
		return
	}
	if body == nil {
		body = struct{}{}
	}
	err = s.save()
	respond(w, r, body, err)
}

// pageWithOthers serves a page, and ends the other devices before or after it if the query says so.
func pageWithOthers(ctx context.Context, r *http.Request, s session, devices *cloakroom.Store) (any, error) {
	if r.FormValue("others") == "before" {
		if _, err := devices.EndOtherDevices(ctx, s.user()); err != nil {
			return nil, err
		}
	}
	body, err := page(ctx, r, s, devices)
	if err == nil && r.FormValue("others") == "after" {
		_, err = devices.EndOtherDevices(ctx, s.user())
	}
	return body, err
}

// page serves the pages that every library has, and passes the others on.
func page(ctx context.Context, r *http.Request, s session, devices *cloakroom.Store) (any, error) {
	switch r.URL.Path {
	case "/me":
		return showSession(s), nil
	case "/set":
		return nil, s.set(r.FormValue("key"), r.FormValue("value"))
	case "/unset":
		s.unset(r.FormValue("key"))
		return nil, nil
	case "/login":
		return nil, logIn(ctx, r, s, devices)
	case "/renew":
		return nil, replaceIDAndSet(r, s, s.renew)
	case "/logout":
		return nil, s.logout()
	case "/leave":
		if err := s.leave(); err != nil {
			return nil, err
		}
		return nil, s.set("flash", "bye")
	case "/calls":
		return calls(r.FormValue("calls"), s.(caller))
	case "/impersonate":
		return nil, impersonate(s, r.FormValue("user"))
	case "/unimpersonate":
		return nil, stopImpersonating(s)
	case "/incr", "/reauth":
		return nil, managedPage(ctx, r, s)
	default:
		return devicePage(ctx, r, s, devices)
	}
}

func showSession(s session) map[string]any {
	shown := map[string]any{"user": nullable(s.user())}
	for _, key := range []string{"cart", "lang", "flash", "count", "role", "factor", "sudo"} {
		shown[key] = s.get(key)
	}
	return shown
}

func logIn(ctx context.Context, r *http.Request, s session, devices *cloakroom.Store) error {
	if r.FormValue("begin") != "" {
		devices.BeginLogin(ctx)
	}
	remember := time.Duration(number(r.FormValue("remember"))) * time.Second
	return s.login(r.FormValue("user"), remember)
}

func impersonate(s session, user string) error {
	if m, isManaged := s.(managed); isManaged {
		return m.Impersonate(m.ctx, user)
	}
	s.set("impersonator", s.user())
	s.set("user", user)
	return s.renew()
}

func stopImpersonating(s session) error {
	if m, isManaged := s.(managed); isManaged {
		return m.StopImpersonating(m.ctx)
	}
	impersonator := s.get("impersonator")
	if impersonator == nil {
		return nil
	}
	s.unset("impersonator")
	s.set("user", impersonator)
	return s.renew()
}

// replaceIDAndSet calls replaceID, and then sets the request's key, if it names one.
func replaceIDAndSet(r *http.Request, s session, replaceID func() error) error {
	if err := replaceID(); err != nil {
		return err
	}
	key := r.FormValue("key")
	if key == "" {
		return nil
	}
	return s.set(key, r.FormValue("value"))
}

// managedPage serves the pages that only the managed store has.
func managedPage(ctx context.Context, r *http.Request, s session) error {
	m, isManaged := s.(managed)
	if !isManaged {
		return errNotOffered
	}
	if r.URL.Path == "/incr" {
		_, err := m.Increment(ctx, "count", 1)
		return err
	}
	return replaceIDAndSet(r, s, m.reauth)
}

// devicePage serves the pages that need a Cloakroom store of either kind.
func devicePage(ctx context.Context, r *http.Request, s session, devices *cloakroom.Store) (any, error) {
	if devices == nil {
		return nil, errNotOffered
	}
	ctx = cloakroom.WithReason(ctx, r.FormValue("reason"))
	var err error
	switch r.URL.Path {
	case "/devices":
		return showDevices(ctx, devices, s.user())
	case "/listed":
		return devices.Devices(ctx, s.user())
	case "/ended":
		return devices.EndedDevices(ctx, s.user())
	case "/ends":
		return showEnd(s)
	case "/why":
		return showWhyEnded(ctx, devices)
	case "/reset":
		err = resetPassword(ctx, s, devices, r.FormValue("user"))
	case "/end":
		_, err = devices.EndDevice(ctx, s.user(), r.FormValue("handle"))
	case "/end-others":
		_, err = devices.EndOtherDevices(ctx, s.user())
	case "/end-all":
		err = endAll(ctx, s, devices, r.FormValue("then"))
	case "/update-all":
		values := map[string]any{r.FormValue("key"): nullable(r.FormValue("value"))}
		_, err = devices.UpdateAllDevices(ctx, r.FormValue("user"), values)
	default:
		err = errNotOffered
	}
	return nil, err
}

func endAll(ctx context.Context, s session, devices *cloakroom.Store, then string) error {
	user := s.user()
	if _, err := devices.EndAllDevices(ctx, user); err != nil {
		return err
	}
	switch then {
	case "set-user":
		return s.set("user", user)
	case "logout":
		return s.logout()
	default:
		return nil
	}
}

func resetPassword(ctx context.Context, s session, devices *cloakroom.Store, user string) error {
	if _, err := devices.EndAllDevices(ctx, user); err != nil {
		return err
	}
	return s.login(user, 0)
}

func showDevices(ctx context.Context, devices *cloakroom.Store, user string) (any, error) {
	all, err := devices.Devices(ctx, user)
	if err != nil {
		return nil, err
	}
	shown := []any{}
	for _, each := range all {
		shown = append(shown, map[string]any{
			"handle":    each.Handle,
			"current":   each.Current,
			"agent":     each.Meta["agent"],
			"ip":        each.Meta["ip"],
			"acting_as": nullable(each.ActingAs),
		})
	}
	return shown, nil
}

func showWhyEnded(ctx context.Context, devices *cloakroom.Store) (any, error) {
	ended, err := devices.WhyEnded(ctx)
	if err != nil {
		return nil, err
	}
	if ended == nil {
		return map[string]any{"reason": nil}, nil
	}
	shown := map[string]any{"reason": nullable(ended.Reason)}
	if ended.Detail != "" {
		shown["detail"] = ended.Detail
	}
	return shown, nil
}

func showEnd(s session) (any, error) {
	left, err := s.(interface{ endsIn() (time.Duration, error) }).endsIn()
	if left == 0 {
		return map[string]any{"seconds": nil}, err
	}
	return map[string]any{"seconds": left.Seconds()}, nil
}
