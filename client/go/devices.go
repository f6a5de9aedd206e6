package cloakroom

import (
	"context"
	"errors"
	"time"
)

// Device is a session of a user.
type Device struct {
	Handle  string            `json:"handle"`  // the session's public name, which is safe to show
	Current bool              `json:"current"` // whether this is the request's own session
	Meta    map[string]string `json:"meta"`    // by default, "agent" and "ip"
	Created time.Time         `json:"created"`
	Seen    time.Time         `json:"seen"`             // its last recorded use
	End     time.Time         `json:"end"`              // when it ends if nobody uses it, or when it has ended
	Reason  string            `json:"reason,omitempty"` // why it has ended, such as "logout" or "cap"
	By      string            `json:"by,omitempty"`     // the account that has revoked or blocked it
}

// parseDevice reads the server's description of a live or ended session.
func parseDevice(reply any) Device {
	details := asMap(reply)
	end := details["ended"]
	if end == nil {
		end = details["deadline"]
	}
	meta := map[string]string{}
	for name, value := range asMap(details["meta"]) {
		meta[asString(name)] = asString(value)
	}
	return Device{
		Handle:  asString(details["handle"]),
		Meta:    meta,
		Created: asTime(details["created"]),
		Seen:    asTime(details["seen"]),
		End:     asTime(end),
		Reason:  asString(details["reason"]),
		By:      asString(details["by"]),
	}
}

// Devices lists the user's sessions, the most recently used first.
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
	if user == "" {
		return nil, nil
	}
	var devices []Device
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
func (s *Store) EndDevice(ctx context.Context, user, handle string) (bool, error) {
	count, err := s.revoke(ctx, revocation{user: user, scope: oneDevice, handle: handle})
	return count > 0, err
}

// EndOtherDevices logs out all of the user's devices but the request's own, and returns how many.
func (s *Store) EndOtherDevices(ctx context.Context, user string) (int, error) {
	if ctx.Value(s) == nil {
		return 0, errors.New("cloakroom: EndOtherDevices needs the context of a request")
	}
	request := s.requestOf(ctx)
	request.state().mu.Lock()
	ownHandle := request.handleOf(user)
	request.state().mu.Unlock()

	if ownHandle == "" {
		return s.EndAllDevices(ctx, user)
	}
	return s.revoke(ctx, revocation{user: user, scope: otherDevices, handle: ownHandle})
}

// EndAllDevices logs the user out everywhere, and returns the number of devices. It also refuses
// the logins that other requests have begun. The calling request can still log the user in.
func (s *Store) EndAllDevices(ctx context.Context, user string) (int, error) {
	return s.revoke(ctx, revocation{user: user, scope: allDevices})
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
func (s *Store) revoke(ctx context.Context, selected revocation) (int, error) {
	if selected.user == "" {
		return 0, nil
	}
	request := s.requestOf(ctx)
	state := request.state()
	state.mu.Lock()
	defer state.mu.Unlock()

	var count int
	err := request.endSessions(ctx, selected.covers, func() error {
		reply, err := s.call(ctx, "SESSION.REVOKE", s.namespace, selected.user, selected.options())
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

// UpdateAllDevices sets keys in all of the user's sessions, and returns how many it has reached.
// The value nil removes its key. Running requests do not write the old values back. After an error,
// repeat the call.
func (s *Store) UpdateAllDevices(ctx context.Context, user string, values map[string]any) (int, error) {
	changes := Fields{}
	for key, value := range values {
		field, err := s.encode(key, value) // It refuses a reserved key, even for a removal.
		if err != nil {
			return 0, err
		}
		if value == nil {
			field = ""
		}
		changes[key] = field
	}
	if user == "" || len(changes) == 0 {
		return 0, nil
	}

	reply, updateErr := s.call(ctx, "SESSION.UPDATE", s.namespace, user, "ALL", changes.options())
	// An update that has failed may still have reached some sessions.
	closeErr := s.closeAllRenewedIDs(ctx, user)
	if updateErr != nil {
		return 0, updateErr
	}
	return int(asInt(reply)), closeErr
}

// closeAllRenewedIDs calls closeRenewedIDs for each of the user's sessions. It goes on after an
// error, and returns the first.
func (s *Store) closeAllRenewedIDs(ctx context.Context, user string) error {
	devices, err := s.listDevices(ctx, user)
	if err != nil {
		return err
	}
	var firstErr error
	for _, device := range devices {
		err := s.closeRenewedIDs(ctx, user, device.Handle)
		if firstErr == nil {
			firstErr = err
		}
	}
	return firstErr
}

// closeRenewedIDs upholds the rule "an update of all sessions stays" for a session that is shared
// with Node.
//
// When Node renews an id, it copies the values that it overwrites, and shows that copy to requests
// with the old id. Those would miss the update. In a session that has replacedField, Node refuses
// old ids instead. It recognizes them by its own mark, so any digest will do.
func (s *Store) closeRenewedIDs(ctx context.Context, user, handle string) error {
	reply, err := s.call(ctx, "SESSION.READ", s.namespace, user, handle)
	if err != nil {
		return err
	}
	fields := asMap(asMap(reply)["fields"])
	if fields[earlierDataField] == nil || fields[replacedField] != nil {
		return nil
	}
	mark := Fields{replacedField: digestOf("")}
	_, err = s.call(ctx, "SESSION.UPDATE", s.namespace, user, "HANDLE", handle, mark.options())
	return err
}

// WhyEnded returns the ended login of the request's cookie, or nil. The policy must have a history.
func (s *Store) WhyEnded(ctx context.Context) (*Device, error) {
	cookieID := s.requestOf(ctx).state().cookieID
	reply, err := s.call(ctx, "SESSION.WHY", cookieID, "NS", s.namespace)
	if err != nil {
		return nil, err
	}
	if reply == nil {
		return nil, nil
	}
	device := parseDevice(reply)
	return &device, nil
}

// EndedDevices lists the user's ended logins, the newest first. It needs a history too.
func (s *Store) EndedDevices(ctx context.Context, user string) ([]Device, error) {
	if user == "" {
		return nil, nil
	}
	reply, err := s.call(ctx, "SESSION.ENDED", s.namespace, user)
	if err != nil {
		return nil, err
	}
	var devices []Device
	for _, each := range asList(reply) {
		devices = append(devices, parseDevice(each))
	}
	return devices, nil
}
