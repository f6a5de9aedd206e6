package cloakroom

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"
)

// Device is a session of a user.
type Device struct {
	Handle   string            `json:"handle"`              // the session's public name, which is safe to show
	Name     string            `json:"name"`                // such as "Chrome on macOS"
	Current  bool              `json:"current"`             // whether this is the request's own session
	Meta     map[string]string `json:"meta"`                // by default, "agent" and "ip"
	ActingAs string            `json:"acting_as,omitempty"` // whom the user impersonates in it
	Bound    bool              `json:"bound"`               // whether another service has bound it to its device
	// Addresses tells when it was last used from each recent address, if another service records them.
	Addresses map[string]time.Time `json:"addresses"`

	Created  time.Time `json:"created"`
	Seen     time.Time `json:"seen"`              // its last recorded use
	Deadline time.Time `json:"deadline,omitzero"` // when it ends if nobody uses it. Zero once it has ended.
	Ended    time.Time `json:"ended,omitzero"`    // when it has ended
	End      time.Time `json:"end"`               // whichever of these two it has

	Reason string `json:"reason,omitempty"` // why it has ended, such as "logout" or "cap"
	By     string `json:"by,omitempty"`     // the account that has revoked or blocked it
	Detail string `json:"detail,omitempty"` // more about the reason, such as the text of WithReason
}

// parseDevice reads the server's description of a live or ended session.
func parseDevice(reply any) Device {
	details := asMap(reply)
	meta := map[string]string{}
	for name, value := range asMap(details["meta"]) {
		meta[asShown(name)] = asShown(value)
	}
	addresses := map[string]time.Time{}
	for address, seen := range asMap(details["addresses"]) {
		addresses[asString(address)] = asTime(seen)
	}
	return Device{
		Handle:    asString(details["handle"]),
		Name:      cmp.Or(asString(details["name"]), meta["agent"]), // A node of 0.7.0 sends none.
		Meta:      meta,
		ActingAs:  meta[actingAsMeta],
		Bound:     asInt(details["bound"]) != 0,
		Addresses: addresses,
		Created:   asTime(details["created"]),
		Seen:      asTime(details["seen"]),
		Deadline:  asTime(details["deadline"]),
		Ended:     asTime(details["ended"]),
		End:       asTime(cmp.Or(details["ended"], details["deadline"])),
		Reason:    asString(details["reason"]),
		By:        asShown(details["by"]),
		Detail:    asShown(details["detail"]),
	}
}

// asShown reads a text that pages show. Some JSON encoders fail on invalid UTF-8, or pass it on.
func asShown(reply any) string {
	return strings.ToValidUTF8(asString(reply), "\uFFFD")
}

// Devices lists the user's sessions, the most recently used first. An empty list is not nil, so
// its JSON is [].
func (s *Store) Devices(ctx context.Context, user string) ([]Device, error) {
	request := s.requestOf(ctx)
	request.state().mu.Lock()
	defer request.state().mu.Unlock()

	devices, err := s.listDevices(ctx, user)
	if err != nil {
		return nil, err
	}
	ownHandle := request.handleOf(user)
	for i := range devices {
		devices[i].Current = devices[i].Handle == ownHandle
	}
	return devices, nil
}

// listDevices reads all pages of the user's sessions. It marks none as current.
func (s *Store) listDevices(ctx context.Context, user string) ([]Device, error) {
	devices := []Device{}
	if user == "" {
		return devices, nil
	}
	cursor := "0"
	for {
		reply, err := s.call(ctx, "SESSION.LIST", s.namespace, user, "CURSOR", cursor)
		if err != nil {
			return nil, err
		}
		page := asList(reply)
		for _, each := range asList(page[1]) {
			devices = append(devices, parseDevice(each))
		}
		cursor = asString(page[0])
		if cursor == "0" {
			return devices, nil
		}
	}
}

// EndDevice logs out one of the user's devices, and reports whether it was logged in.
// Like the next two calls, it takes a reason from [WithReason].
func (s *Store) EndDevice(ctx context.Context, user, handle string) (bool, error) {
	count, err := s.revoke(ctx, revocation{user: user, scope: oneDevice, handle: handle}, "device logged out")
	return count > 0, err
}

// EndOtherDevices logs out all of the user's devices but the request's own, and returns how many.
// It returns [ErrNoLogin] if the request's stored session has values but no user.
func (s *Store) EndOtherDevices(ctx context.Context, user string) (int, error) {
	if ctx.Value(s) == nil {
		return 0, errors.New("cloakroom: EndOtherDevices needs the context of a request")
	}
	request := s.requestOf(ctx)
	request.state().mu.Lock()
	ownHandle := request.handleOf(user)
	if session, isManaged := request.(*Session); isManaged && ownHandle != "" {
		session.hasEndedOthers = true
	}
	request.state().mu.Unlock()

	selected := revocation{user: user, scope: otherDevices, handle: ownHandle}
	if ownHandle == "" {
		selected.scope = allDevices
	}
	count, err := s.revoke(ctx, selected, "other devices logged out")
	if err != nil {
		return count, err
	}
	return count, s.checkLoginIsKnown(ctx, anyField)
}

// EndAllDevices logs the user out everywhere, and returns the number of devices. It also refuses
// the logins that other requests have begun. The calling request can still log the user in.
//
// A visitor's request may name a user, as for a password reset. The call returns [ErrNoLogin] as
// [Store.EndOtherDevices] does if the user is "", or a drop-in store has no UserKey. It also does if it
// has ended nothing, the store has never seen a login, and the request's session has the user as a value.
func (s *Store) EndAllDevices(ctx context.Context, user string) (int, error) {
	count, err := s.revoke(ctx, revocation{user: user, scope: allDevices}, "logged out everywhere")
	switch {
	case err != nil:
		return count, err
	case user == "" || s.knowsNoUsers:
		return count, s.checkLoginIsKnown(ctx, anyField)
	case count == 0 && !s.hasSeenUser.Load():
		asJSON, _ := encodeJSON("", user)
		return 0, s.checkLoginIsKnown(ctx, func(field string) bool { return field == user || field == asJSON })
	default:
		return count, nil
	}
}

func anyField(string) bool { return true }

// checkLoginIsKnown returns ErrNoLogin if a revocation may have missed the request's own login, and
// with it those of the other devices.
func (s *Store) checkLoginIsKnown(ctx context.Context, mayNameUser func(field string) bool) error {
	request := s.requestOf(ctx)
	request.state().mu.Lock()
	defer request.state().mu.Unlock()
	mayHideLogin, err := request.mayHideLogin(ctx, mayNameUser)
	if err == nil && mayHideLogin {
		return ErrNoLogin
	}
	return err
}

// revocation selects sessions of one user.
type revocation struct {
	user   string
	scope  revocationScope
	handle string
}

type revocationScope int

const (
	oneDevice    revocationScope = iota // the session with the handle
	otherDevices                        // all but that one
	allDevices
)

// options returns the options of SESSION.REVOKE.
func (r revocation) options() []any {
	switch r.scope {
	case oneDevice:
		return []any{"HANDLE", 1, r.handle}
	case otherDevices:
		return []any{"ALL", "EXCEPTHANDLE", r.handle}
	default:
		return []any{"ALL"}
	}
}

// covers reports whether the revocation ends a session.
func (r revocation) covers(session *storedSession) bool {
	if session.user != r.user {
		return false
	}
	switch r.scope {
	case oneDevice:
		return session.handle == r.handle
	case otherDevices:
		return session.handle != r.handle
	default:
		return true
	}
}

// revoke ends the selected sessions, and returns how many there were.
func (s *Store) revoke(ctx context.Context, selected revocation, usualReason string) (int, error) {
	if selected.user == "" {
		return 0, nil
	}
	request := s.requestOf(ctx)
	state := request.state()
	state.mu.Lock()
	defer state.mu.Unlock()

	var count int
	err := request.endSessions(ctx, selected.covers, func() error {
		reply, err := s.call(ctx, "SESSION.REVOKE", s.namespace, selected.user, selected.options(),
			reasonOption(ctx, usualReason))
		if err != nil {
			return err
		}
		count = int(asInt(reply))
		if selected.scope != oneDevice {
			// The server now refuses logins that began earlier. See authAgeOption.
			state.revokedAt[selected.user] = time.Now()
		}
		return nil
	})
	return count, err
}
