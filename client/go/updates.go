package cloakroom

import (
	"cmp"
	"context"
	"slices"
)

// UpdateAllDevices sets keys in all of the user's sessions, and returns how many it has reached.
// The value nil removes its key. Running requests do not write the old values back. After an error,
// repeat the call.
//
// A session in which the user acts as another loses all of these keys instead.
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

	devices, err := s.listDevices(ctx, user)
	if err != nil {
		return 0, err
	}
	if slices.ContainsFunc(devices, func(device Device) bool { return device.ActingAs != "" }) {
		return s.updateEach(ctx, user, devices, changes)
	}
	return s.updateAll(ctx, user, changes)
}

// updateAll changes the sessions of a user who impersonates nobody, with one command.
func (s *Store) updateAll(ctx context.Context, user string, changes Fields) (int, error) {
	reply, updateErr := s.call(ctx, "SESSION.UPDATE", s.namespace, user, "ALL", changes.options())
	if isUnsupported(updateErr) {
		return 0, updateErr
	}
	// An update that has failed may still have reached some sessions.
	devices, err := s.listDevices(ctx, user)
	for _, device := range devices {
		if device.ActingAs != "" { // The impersonation has begun during this call.
			_, removalErr := s.updateDevice(ctx, user, device, changes)
			err = cmp.Or(err, removalErr)
		}
		err = cmp.Or(err, s.closeRenewedIDs(ctx, user, device.Handle))
	}
	return int(asInt(reply)), cmp.Or(updateErr, err)
}

// updateEach changes the sessions one by one, so that an impersonated one never has the new values.
// It goes on after an error, unless the server lacks the command, and returns the first.
func (s *Store) updateEach(ctx context.Context, user string, devices []Device, changes Fields) (count int, err error) {
	for _, device := range devices {
		reached, updateErr := s.updateDevice(ctx, user, device, changes)
		if isUnsupported(updateErr) {
			return count, updateErr
		}
		count += reached
		err = cmp.Or(err, updateErr, s.closeRenewedIDs(ctx, user, device.Handle))
	}
	return count, err
}

// updateDevice changes one session, and returns 1 if it still exists. In an impersonated session,
// nothing tells whose a key is. A removal takes the old value away, and grants nothing.
func (s *Store) updateDevice(ctx context.Context, user string, device Device, changes Fields) (int, error) {
	if device.ActingAs != "" {
		removals := Fields{}
		for key := range changes {
			removals[key] = ""
		}
		changes = removals
	}
	reply, err := s.call(ctx, "SESSION.UPDATE", s.namespace, user, "HANDLE", device.Handle, changes.options())
	return int(asInt(reply)), err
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
