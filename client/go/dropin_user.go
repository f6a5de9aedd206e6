package cloakroom

// How a drop-in store finds the user among a session's values.
//
// A JSON codec decodes each integer as a float64, which rounds an id of 16 or more digits, and could
// make it another user's. The field of such a long id therefore also has its exact digits.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"strings"
)

// UserOf returns who is logged in according to a session's fields, or "".
func (d *DropIn[K]) UserOf(fields Fields) (string, error) {
	key := d.options.UserKey
	value, err := d.valueOf(fields, key)
	if value == nil {
		return "", err
	}
	if d.options.UserID != nil {
		return d.options.UserID(value), nil
	}
	return exactUserID(value, fields[key])
}

// valueOf decodes the value of a key that an option names. Without that option, it returns nil.
func (d *DropIn[K]) valueOf(fields Fields, key string) (any, error) {
	if key == "" {
		return nil, nil
	}
	values, err := d.Join(Fields{key: fields[key]})
	return values[any(key).(K)], err
}

// holdsUser reports whether a key is UserKey or ImpersonatorKey.
func (d *DropIn[K]) holdsUser(key string) bool {
	return key != "" && (key == d.options.UserKey || key == d.options.ImpersonatorKey)
}

// exactUserID is userID for the value of a field that may have a long id.
func exactUserID(value any, field string) (string, error) {
	if _, mayBeRounded := value.(float64); mayBeRounded {
		if exact := longIDOf(field); exact != "" {
			return exact, nil
		}
	}
	return userID(value)
}

// userID converts a string or an integer to a user, and a zero value to "". An integer may arrive
// from a JSON codec as a float64 or a json.Number. See the rule "the user is never guessed".
func userID(value any) (string, error) {
	v := reflect.ValueOf(value)
	isZero := value == nil || v.IsZero() || value == json.Number("0")
	switch {
	case isZero:
		return "", nil
	case v.Kind() == reflect.String:
		return v.String(), nil
	case v.CanInt() || v.CanUint():
		return fmt.Sprintf("%d", value), nil
	case v.CanFloat() && math.Mod(v.Float(), 1) == 0:
		return fmt.Sprintf("%.0f", v.Float()), nil
	default:
		return "", fmt.Errorf("cloakroom: the user must be a string or an integer, not a %T", value)
	}
}

var longInteger = regexp.MustCompile(`^-?\d{16,}$`)

// longID returns the LongID for a key and its value, or "" if they need none.
func (d *DropIn[K]) longID(key string, value any) string {
	if d.format.IsGob || !d.holdsUser(key) {
		return ""
	}
	if _, mayBeRounded := value.(float64); mayBeRounded {
		return ""
	}
	user, _ := userID(value)
	if !longInteger.MatchString(user) {
		return ""
	}
	return user
}

// longIDOf returns the LongID in a field, or "".
func longIDOf(field string) string {
	if !strings.Contains(field, `"id":`) {
		return ""
	}
	var wrapper serialized
	if err := json.Unmarshal([]byte(field), &wrapper); err != nil {
		return ""
	}
	return wrapper.LongID
}

// restoreLongID returns the fields of a save under id, with the exact user.
//
// The request has read a long id, the codec has rounded it, and the library now saves the rounded
// value. If that is still the value that was read, the field that was read takes its place.
func (r *dropInRequest[K]) restoreLongID(id string, fields Fields) Fields {
	d := r.store
	key := d.options.UserKey
	field := fields[key]
	isLoggedOut := field == ""
	isExact := d.format.IsGob || longIDOf(field) != ""
	if isLoggedOut || isExact {
		return fields
	}
	read := r.userFieldAsRead(id, field)
	if longIDOf(read) == "" {
		return fields
	}
	return fields.with(Fields{key: read})
}

// userFieldAsRead returns the field from which the library has decoded the user that it now saves
// as field under id, or "" if the request has read no such user.
//
// A request may have read the sessions of two users whose ids round to the same value, and must not
// give one user's session to the other. So the session with this id decides. Failing that, one that
// the request has ended does, because a renewal ends a session before it saves the copy.
func (r *dropInRequest[K]) userFieldAsRead(id, field string) string {
	d := r.store
	key := d.options.UserKey
	var ofEnded, ofAny string
	for _, session := range r.sessions {
		read := session.fields[key]
		if !d.isSameValue(key, read, field) {
			continue
		}
		if session.id == id {
			return read
		}
		if session.endedByRequest {
			ofEnded = cmp.Or(ofEnded, read)
		}
		ofAny = cmp.Or(ofAny, read)
	}
	return cmp.Or(ofEnded, ofAny)
}
