package cloakroom

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The stored format is the same in all languages. client/FORMAT.md defines it.
const (
	newestField, replacedField = ".newest", "_replaced_tokens"
	lifetimeField              = ".lifetime"
	maxAgeField, expiresField  = "_cookie_max_age", "_cookie_expires"
	secondsMax                 = 315360000
	idLetters                  = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
)

var privateFields = []string{newestField, replacedField, lifetimeField, maxAgeField, expiresField,
	"__proto__", "_valid_until", ".text"}

func isPrivate(key string) bool     { return slices.Contains(privateFields, key) }
func seconds(d time.Duration) int64 { return min(int64((d-1)/time.Second)+1, secondsMax) }
func hashOf(id string) []byte       { sum := sha256.Sum256([]byte(id)); return sum[:] }
func digestOf(id string) string     { return hex.EncodeToString(hashOf(id)[:6]) }
func tagOf(id string) string        { return `"` + id[3:7] + `"` }
func isID(id string) bool {
	return len(id) >= 22 && len(id) <= 128 && strings.Trim(id, idLetters) == ""
}

// Fields are a session's values as JSON, by key. In a set of changes, "" deletes the key.
type Fields map[string]string

func fieldsOf(flat []string) Fields {
	fields := make(Fields, len(flat)/2)
	for pair := range slices.Chunk(flat, 2) {
		fields[pair[0]] = pair[1]
	}
	return fields
}

// with applies changes in place, and returns f.
func (f Fields) with(changes Fields) Fields {
	for name, value := range changes {
		if f[name] = value; value == "" {
			delete(f, name)
		}
	}
	return f
}

// options returns the options DEL and FIELDS that make these changes.
func (f Fields) options() (words []any) {
	var deleted, written []any
	for name, value := range f {
		if value == "" {
			deleted = append(deleted, name)
		} else {
			written = append(written, []any{name, value})
		}
	}
	if deleted != nil {
		words = []any{"DEL", len(deleted), deleted}
	}
	return append(words, "FIELDS", len(written), written)
}

func encodeJSON(key string, value any) (string, error) {
	if isPrivate(key) {
		return "", fmt.Errorf("cloakroom: the key %q is reserved for the store", key)
	}
	encoded, err := json.Marshal(value)
	return string(encoded), err
}

// lifetime describes the cookie. Without MaxAge, the namespace's policy decides for the session.
type lifetime struct {
	MaxAge int64 `json:"maxAge,omitempty"` // seconds
	SentAt int64 `json:"sentAt"`           // Unix milliseconds
}

func (l lifetime) cookieAge() int64 { return cmp.Or(l.MaxAge, 14*86400) }

// lifetime returns false if the cookie ends with the browser. usual is the reader's own MaxAge.
func (f Fields) lifetime(usual int64) (l lifetime, isPersistent bool) {
	if own := f[lifetimeField]; own != "" {
		err := json.Unmarshal([]byte(own), &l)
		return l, err == nil
	}
	expires, _, _ := strings.Cut(f[expiresField], ".")
	l.MaxAge = cmp.Or(digits(f[maxAgeField]), usual)
	l.SentAt = (digits(expires) - l.MaxAge) * 1000
	return l, f[maxAgeField] != "" || expires != ""
}

func crc16(crc uint16, name string) uint16 {
	for i := range len(name) {
		crc ^= uint16(name[i]) << 8
		for range 8 {
			crc = crc<<1 ^ 0x1021*(crc>>15)
		}
	}
	return crc
}

// placedID makes an id of 35 characters from a secret seed, in the cluster slot of home.
func placedID(home, seed string) string {
	_, rest, _ := strings.Cut(home, "{")
	if tag, _, isClosed := strings.Cut(rest, "}"); isClosed && tag != "" {
		home = tag
	}
	for slot := crc16(0, home); ; seed += "+" {
		head := base64.RawURLEncoding.EncodeToString(hashOf(seed))[:33]
		for i, crc := 0, crc16(0, head); i < 64*64; i++ {
			if suffix := string([]byte{idLetters[i/64], idLetters[i%64]}); (crc16(crc, suffix)^slot)&16383 == 0 {
				return head + suffix
			}
		}
	}
}
