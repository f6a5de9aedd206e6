package scsstore

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
)

// deadlineKey is the field with scs's deadline. Every session of this store has it.
const deadlineKey = ".deadline"

// lengthSize is how many bytes pack uses for a length.
const lengthSize = 4

// adapter is the manager's store and its codec. scs passes a session from its codec to its store as
// bytes. Being both, the adapter can keep the session's fields apart in them: see pack.
type adapter struct {
	core *cloakroom.DropIn[string]
}

// FindCtx loads a session. One without a deadline belongs to another service and may be bound to a
// device, so it counts as missing.
func (a adapter) FindCtx(ctx context.Context, token string) ([]byte, bool, error) {
	fields, err := a.core.Load(ctx, token)
	if err != nil {
		return nil, false, err
	}
	isFound := fields[deadlineKey] != ""
	return pack(fields), isFound, nil
}

// CommitCtx saves a session, even if the client has gone. The core drops a save that would undo
// another request's logout, and returns no error. scs then still sets its cookie with this token.
// If the logout has destroyed the session, the token opens nothing. If it has only removed the user,
// the token opens the anonymous session that is left. Either way, the cookie overwrites that of a
// newer login: see the permitted difference "a late response can replace the cookie".
func (a adapter) CommitCtx(ctx context.Context, token string, b []byte, expiry time.Time) error {
	fields := unpack(b)
	if fields[deadlineKey] == "" { // The bytes do not come from Encode.
		return errors.New("scsstore: set the manager's Codec before you call New")
	}
	return a.core.Save(context.WithoutCancel(ctx), token, fields, time.Until(expiry))
}

// DeleteCtx ends a session. scs calls it from Destroy, and from RenewToken for the old id.
func (a adapter) DeleteCtx(ctx context.Context, token string) error {
	return a.core.Destroy(context.WithoutCancel(ctx), token)
}

// scs never calls Find, Commit and Delete, but applications do, for example to end a session by its
// token.

func (a adapter) Find(token string) ([]byte, bool, error) {
	return a.FindCtx(context.Background(), token)
}

func (a adapter) Commit(token string, b []byte, expiry time.Time) error {
	return a.CommitCtx(context.Background(), token, b, expiry)
}

func (a adapter) Delete(token string) error {
	return a.DeleteCtx(context.Background(), token)
}

func (adapter) All() (map[string][]byte, error) {
	return nil, errors.New("scsstore: Iterate is impossible because the server stores no tokens. " +
		"Use Devices, EndAllDevices or UpdateAllDevices")
}

func (a adapter) Encode(deadline time.Time, values map[string]any) ([]byte, error) {
	fields, err := a.core.Split(values)
	if err != nil {
		return nil, err
	}
	own, err := a.core.Split(withDeadline(nil, deadline))
	if err != nil {
		return nil, err
	}
	maps.Copy(fields, own)
	return pack(fields), nil
}

// Decode returns what it can read, even together with an error.
func (a adapter) Decode(b []byte) (time.Time, map[string]any, error) {
	values, valuesErr := a.core.Join(unpack(b))
	text, _ := values[deadlineKey].(string)
	delete(values, deadlineKey)
	deadline, deadlineErr := time.Parse(time.RFC3339Nano, text)
	if valuesErr != nil {
		return deadline, values, valuesErr
	}
	return deadline, values, deadlineErr
}

// withDeadline returns a copy of values that also has the deadline, unless that is zero.
func withDeadline(values map[string]any, deadline time.Time) map[string]any {
	all := make(map[string]any, len(values)+1)
	maps.Copy(all, values)
	if !deadline.IsZero() {
		all[deadlineKey] = deadline.Format(time.RFC3339Nano)
	}
	return all
}

// pack writes two lengths, the name and the field for each of the fields.
func pack(fields cloakroom.Fields) []byte {
	size := 0
	for name, field := range fields {
		size += 2*lengthSize + len(name) + len(field)
	}
	b := make([]byte, 0, size)
	for name, field := range fields {
		b = binary.LittleEndian.AppendUint32(b, uint32(len(name)))
		b = binary.LittleEndian.AppendUint32(b, uint32(len(field)))
		b = append(append(b, name...), field...)
	}
	return b
}

// unpack reverses pack. It returns nil for any other bytes.
func unpack(b []byte) cloakroom.Fields {
	text := string(b) // All names and fields share this one copy.
	flat := make([]string, 0, 32)
	for at := 0; at < len(b); {
		if len(b)-at < 2*lengthSize {
			return nil
		}
		nameSize := int64(binary.LittleEndian.Uint32(b[at:]))
		fieldSize := int64(binary.LittleEndian.Uint32(b[at+lengthSize:]))
		entry := text[at+2*lengthSize:]
		if nameSize+fieldSize > int64(len(entry)) {
			return nil
		}
		flat = append(flat, entry[:nameSize], entry[nameSize:][:fieldSize])
		at += 2*lengthSize + int(nameSize+fieldSize)
	}
	fields := make(cloakroom.Fields, len(flat)/2)
	for pair := range slices.Chunk(flat, 2) {
		fields[pair[0]] = pair[1]
	}
	return fields
}
