package cloakroom

// The stored format is the same in Node, Python and Go. client/FORMAT.md defines it.

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// The private fields that this package reads or writes.
const (
	newestField       = ".newest"          // Node's tag of the current id
	replacedField     = "_replaced_tokens" // the digests of the last renewed ids
	earlierDataField  = "__proto__"        // Node's copy of what renewals have overwritten
	lifetimeField     = ".lifetime"        // the cookie's lifetime, as Node and Go store it
	pythonMaxAgeField = "_cookie_max_age"
	pythonExpiryField = "_cookie_expires"
)

// privateFields are hidden from the application.
var privateFields = []string{
	newestField, replacedField, earlierDataField, lifetimeField, pythonMaxAgeField, pythonExpiryField,
	"_valid_until", ".text",
}

func isPrivate(key string) bool {
	return slices.Contains(privateFields, key)
}

// Fields are a session's values as JSON, by key. In a set of changes, "" deletes the key.
type Fields map[string]string

// fieldsOf reads a list of names and values.
func fieldsOf(flat []string) Fields {
	fields := make(Fields, len(flat)/2)
	for pair := range slices.Chunk(flat, 2) {
		fields[pair[0]] = pair[1]
	}
	return fields
}

// apply makes the changes in place.
func (f Fields) apply(changes Fields) {
	for name, value := range changes {
		if value == "" {
			delete(f, name)
		} else {
			f[name] = value
		}
	}
}

// with returns a copy of f with the changes.
func (f Fields) with(changes Fields) Fields {
	result := make(Fields, len(f))
	result.apply(f)
	result.apply(changes)
	return result
}

// options returns the options DEL and FIELDS that make these changes.
func (f Fields) options() []any {
	var deleted, written []any
	for name, value := range f {
		if value == "" {
			deleted = append(deleted, name)
		} else {
			written = append(written, name, value)
		}
	}
	if deleted == nil {
		return []any{"FIELDS", len(written) / 2, written}
	}
	return []any{"DEL", len(deleted), deleted, "FIELDS", len(written) / 2, written}
}

// encodeJSON returns the field for a value of the managed store.
func encodeJSON(key string, value any) (string, error) {
	if isPrivate(key) {
		return "", fmt.Errorf("cloakroom: the key %q is reserved for the store", key)
	}
	encoded, err := json.Marshal(value)
	return string(encoded), err
}

// replacedIDsMax is how many digests replacedField keeps.
const replacedIDsMax = 8

// addReplacedID returns the value of replacedField after a renewal of id.
func addReplacedID(field, id string) string {
	digests := append(strings.Fields(field), digestOf(id))
	if len(digests) > replacedIDsMax {
		digests = digests[len(digests)-replacedIDsMax:]
	}
	return strings.Join(digests, " ")
}
