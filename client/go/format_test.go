package cloakroom

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

func TestPrivateFieldsAreThoseOfTheFormat(t *testing.T) {
	page, err := os.ReadFile("../FORMAT.md")
	if os.IsNotExist(err) {
		t.Skip("only the repository has client/FORMAT.md")
	}
	var listed []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\|").FindAllSubmatch(page, -1) {
		listed = append(listed, string(row[1]))
	}
	if slices.Sort(listed); !slices.Equal(listed, slices.Sorted(slices.Values(privateFields))) {
		t.Errorf("the format lists %q", listed)
	}
}

// The slots are those that CLUSTER KEYSLOT gives.
func TestIDIsInItsUsersSlot(t *testing.T) {
	for user, slot := range map[string]uint16{"123456789": 12739, "a{123456789}b": 12739, "{}": 15257} {
		if id := placedID(user, "seed"); crc16(0, id)&16383 != slot || !isID(id) || len(id) != 35 {
			t.Errorf("%q gets the id %q", user, id)
		}
	}
}
