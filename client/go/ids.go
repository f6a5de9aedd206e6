package cloakroom

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"strings"
	"sync"
)

const (
	idLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	slotCount = 16384 // of a cluster
)

// isID reports whether text has the form of a session id.
func isID(text string) bool {
	return len(text) >= 22 && len(text) <= 128 && strings.Trim(text, idLetters) == ""
}

// randomID returns a new id in the same cluster slot as slotKey.
func randomID(slotKey string) string {
	return placedID(slotKey, rand.Text()+rand.Text())
}

// placedID computes an id of 35 characters from a secret seed. The first 33 are a hash of the seed,
// and the last two place the id in the same cluster slot as slotKey.
func placedID(slotKey, seed string) string {
	slot := crc16(0, hashTagOf(slotKey)) % slotCount
	for {
		head := base64.RawURLEncoding.EncodeToString(hashOf(seed))[:33]
		if suffix, ok := suffixForSlot(head, slot); ok {
			return head + suffix
		}
		seed += "+" // Two letters do not reach every slot, so try another head.
	}
}

// suffixForSlot returns two letters with which head belongs to the slot, if there are any.
func suffixForSlot(head string, slot uint16) (suffix string, ok bool) {
	letters := suffixes()[crc16(0, head+"\x00\x00")%slotCount^slot]
	return string(letters[:]), letters[0] != 0
}

// suffixes has the first two letters that flip the given bits of an id's slot. The checksum is
// linear, so they flip the same bits after every head.
var suffixes = sync.OnceValue(func() *[slotCount][2]byte {
	var table [slotCount][2]byte
	for _, first := range []byte(idLetters) {
		for _, second := range []byte(idLetters) {
			letters := [2]byte{first, second}
			if entry := &table[crc16(0, string(letters[:]))%slotCount]; entry[0] == 0 {
				*entry = letters
			}
		}
	}
	return &table
})

// hashTagOf returns the part of a key that decides its slot: that in braces, or else all of it.
func hashTagOf(key string) string {
	_, rest, _ := strings.Cut(key, "{")
	tag, _, isClosed := strings.Cut(rest, "}")
	if !isClosed || tag == "" {
		return key
	}
	return tag
}

// crc16 continues the checksum from which a cluster computes slots.
func crc16(crc uint16, text string) uint16 {
	for i := range len(text) {
		crc ^= uint16(text[i]) << 8
		for range 8 {
			crc = (crc << 1) ^ (0x1021 * (crc >> 15))
		}
	}
	return crc
}

func hashOf(text string) []byte {
	sum := sha256.Sum256([]byte(text))
	return sum[:]
}

// digestOf returns what stands for an id in replacedField.
func digestOf(id string) string {
	return hex.EncodeToString(hashOf(id)[:6])
}

// tagOf returns what stands for an id in newestField.
func tagOf(id string) string {
	return `"` + id[3:7] + `"`
}
