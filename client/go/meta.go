package cloakroom

// A session's meta: its device, its owner's label, and whom he acts as.

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"strings"
)

// The meta that has a meaning for the server. An empty value counts as none.
const (
	actingAsMeta = "acting_as"
	labelMeta    = "user_label"
	// reconnectMeta makes the session's sockets reconnect whenever it changes.
	reconnectMeta = "_reconnect"
)

// loginMeta is the meta that ends with a login.
type loginMeta struct {
	actingAs string // the user whom the application sees in place of the session's owner
	label    string
}

// changesTo returns the names and values that turn this meta into next.
func (m loginMeta) changesTo(next loginMeta) []any {
	var pairs []any
	if next.actingAs != m.actingAs {
		pairs = append(pairs, actingAsMeta, next.actingAs)
	}
	if next.label != m.label {
		pairs = append(pairs, labelMeta, next.label)
	}
	return pairs
}

// metaOption returns the option META for names and values, or nothing if there are none.
func metaOption(pairs []any) []any {
	if len(pairs) == 0 {
		return nil
	}
	return []any{"META", len(pairs) / 2, pairs}
}

// deviceMeta returns the names and values that describe the device of a login. r may be nil.
func (s *Store) deviceMeta(r *http.Request) []any {
	if r == nil {
		return nil
	}
	if s.meta == nil {
		ip, _, _ := net.SplitHostPort(r.RemoteAddr)
		return []any{"agent", r.UserAgent(), "ip", ip}
	}
	var pairs []any
	for name, value := range s.meta(r) {
		pairs = append(pairs, name, value)
	}
	return pairs
}

// labelOf asks [Options.Label]. That may use the session, so the caller must not hold its lock.
// A failure costs only the label.
func (m *Manager) labelOf(ctx context.Context, user string) string {
	if m.options.Label == nil || user == "" {
		return ""
	}
	const warning = "cloakroom: a login has no label, because the option Label has failed"
	defer func() {
		if cause := recover(); cause != nil {
			slog.WarnContext(ctx, warning, "panic", cause)
		}
	}()
	label, err := m.options.Label(ctx, user)
	if err != nil {
		slog.WarnContext(ctx, warning, "error", err)
		return ""
	}
	return shortened(label)
}

// metaOfLogin returns the meta for the login that a drop-in store finds in these fields. During an
// impersonation, LabelKey may describe the customer.
func (d *DropIn[K]) metaOfLogin(fields Fields, owner, actingAs string) loginMeta {
	if owner == "" || actingAs != "" {
		return loginMeta{actingAs: actingAs}
	}
	return loginMeta{label: d.labelIn(fields)}
}

// labelIn returns the value of [DropInOptions.LabelKey] among a session's fields, or "".
func (d *DropIn[K]) labelIn(fields Fields) string {
	value, err := d.valueOf(fields, d.options.LabelKey)
	label, labelErr := userID(value)
	if err != nil || labelErr != nil {
		slog.Warn("cloakroom: a login has no label, because the value of LabelKey is no string")
	}
	return shortened(label)
}

// shortened cuts a label or a reason to the 200 bytes that the server accepts, between characters.
func shortened(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), 200)], "")
}
