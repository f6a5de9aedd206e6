package cloakroom

// How a drop-in store converts a library's values to fields, and back.

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"
)

// serialized is the field for a key and its value in the library's own encoding.
type serialized struct {
	Data []byte `json:"go"`
	// LongID is the user, if that is an integer that a JSON codec may round when it decodes Data.
	LongID string `json:"id,omitempty"`
}

// Split converts each of a session's values to a field.
func (d *DropIn[K]) Split(values map[K]any) (Fields, error) {
	fields := make(Fields, len(values))
	for key, value := range values {
		field, err := d.encodeField(key, value)
		if err != nil {
			return nil, err
		}
		fields[fieldName(key)] = field
	}
	return fields, nil
}

// fieldName returns the name of a key's field. A key that is no string gets a name that begins with
// a zero byte.
func fieldName[K comparable](key K) string {
	if name, isString := any(key).(string); isString {
		return name
	}
	return fmt.Sprintf("\x00%T %#v", key, key)
}

// encodeField returns a value as plain JSON if it can, and otherwise as [serialized].
func (d *DropIn[K]) encodeField(key K, value any) (string, error) {
	_, hasStringKey := any(key).(string)
	if d.format.IsGob && hasStringKey && survivesJSON(value) {
		if text, ok := value.(string); ok && needsNoEscapes(text) {
			return `"` + text + `"`, nil
		}
		encoded, _ := json.Marshal(value)
		return string(encoded), nil
	}
	data, err := d.format.Marshal(map[K]any{key: value})
	if err != nil {
		return "", err
	}
	encoded, _ := json.Marshal(serialized{Data: data, LongID: d.longID(fieldName(key), value)})
	return string(encoded), nil
}

// needsNoEscapes reports whether json.Marshal, which is slow, would only put quotes around text.
func needsNoEscapes(text string) bool {
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			return false
		}
	}
	return true
}

// survivesJSON reports whether decodeField restores a value from plain JSON, with its type.
func survivesJSON(value any) bool {
	switch value := value.(type) {
	case int, bool:
		return true
	case string:
		return utf8.ValidString(value)
	default:
		return false
	}
}

// Join reverses Split. If fields do not decode, it returns the other values with the first error.
func (d *DropIn[K]) Join(fields Fields) (values map[K]any, err error) {
	values = make(map[K]any, len(fields))
	var firstErr error
	for name, field := range fields {
		err := d.decodeField(values, name, field)
		if firstErr == nil {
			firstErr = err
		}
	}
	return values, firstErr
}

// decodeField adds a field's key and value to values. It skips a field that is no JSON.
func (d *DropIn[K]) decodeField(values map[K]any, name, field string) error {
	if data := serializedData(field); data != nil {
		decoded, err := d.format.Unmarshal(data)
		maps.Copy(values, decoded)
		return err
	}
	if value, ok := parseStringOrInt(field); ok {
		values[any(name).(K)] = value
		return nil
	}
	var value any
	if err := json.Unmarshal([]byte(field), &value); err == nil {
		values[any(name).(K)] = value
	}
	return nil
}

// serializedData returns the Data of a [serialized] field, or nil for any other. Most have nothing
// but Data, and need no JSON decoder.
func serializedData(field string) []byte {
	if !strings.HasPrefix(field, "{") {
		return nil
	}
	rest, hasPrefix := strings.CutPrefix(field, `{"go":"`)
	if text, hasSuffix := strings.CutSuffix(rest, `"}`); hasPrefix && hasSuffix {
		if data, err := base64.StdEncoding.DecodeString(text); err == nil {
			return data
		}
	}
	var wrapper serialized
	if err := json.Unmarshal([]byte(field), &wrapper); err != nil {
		return nil
	}
	return wrapper.Data
}

// parseStringOrInt reads the most common fields without the JSON decoder, which is slow and would
// turn an int into a float64.
func parseStringOrInt(field string) (value any, ok bool) {
	isSimpleString := len(field) > 1 && field[0] == '"' && !strings.Contains(field, `\`)
	if isSimpleString {
		return field[1 : len(field)-1], true
	}
	number, err := strconv.Atoi(field)
	if err != nil {
		return nil, false
	}
	return number, true
}

// diff returns the changes that turn old into next. It skips a name for which next has "".
func (d *DropIn[K]) diff(old, next Fields) Fields {
	changes := Fields{}
	for name, field := range next {
		if field != "" && !d.isSameValue(name, old[name], field) {
			changes[name] = field
		}
	}
	for name, field := range old {
		if _, isKept := next[name]; !isKept && !d.isSameValue(name, field, "") {
			changes[name] = ""
		}
	}
	return changes
}

// isSameValue compares two fields. gob's bytes vary for equal values, so it decodes those that differ.
func (d *DropIn[K]) isSameValue(name, oldField, nextField string) bool {
	if oldField == nextField {
		return true
	}
	old, oldErr := d.Join(Fields{name: oldField})
	next, nextErr := d.Join(Fields{name: nextField})
	return oldErr == nil && nextErr == nil && reflect.DeepEqual(old, next)
}
