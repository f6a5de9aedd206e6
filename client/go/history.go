package cloakroom

// Why sessions have ended: what the stores tell the server's history, and what they read from it.

import (
	"cmp"
	"context"
	"time"
)

// reasonKey is the context key of WithReason.
type reasonKey struct{}

// WithReason returns a context with which the calls that end devices give this reason, such as
// "password changed". It becomes the [Device.Detail] in the history, and enters the audit log.
// Only its first 200 bytes count.
func WithReason(ctx context.Context, reason string) context.Context {
	return context.WithValue(ctx, reasonKey{}, reason)
}

// reasonOption returns the option REASON, with the context's reason or else the usual one.
func reasonOption(ctx context.Context, usual string) []any {
	given, _ := ctx.Value(reasonKey{}).(string)
	return []any{"REASON", cmp.Or(shortened(given), usual)}
}

// The details of logouts that no user has asked for.
const (
	replacedByRenewal = "session id replaced"
	replacedByLogin   = "replaced by a login"
)

// explainPause is how long an account that may not run SESSION.EXPLAIN goes without trying it.
const explainPause = time.Minute

// explainLogout adds a detail to the history record of the login that has just ended under id.
// It fails only if the server lacks the command. Any other error costs only that detail.
func (s *Store) explainLogout(ctx context.Context, id, detail string) error {
	if deniedAt := s.explainDeniedAt.Load(); deniedAt != nil && time.Since(*deniedAt) < explainPause {
		return nil
	}
	_, err := s.call(ctx, "SESSION.EXPLAIN", id, detail, "NS", s.namespace)
	if isUnsupported(err) {
		return err
	}
	if hasCode(err, "NOPERM") {
		s.explainDeniedAt.Store(new(time.Now()))
	}
	return nil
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
	devices := []Device{}
	if user == "" {
		return devices, nil
	}
	reply, err := s.call(ctx, "SESSION.ENDED", s.namespace, user)
	if err != nil {
		return nil, err
	}
	for _, each := range asList(reply) {
		devices = append(devices, parseDevice(each))
	}
	return devices, nil
}
