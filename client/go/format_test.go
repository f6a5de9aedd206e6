package cloakroom

import (
	"encoding/json"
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

// Workers of all versions must derive the same id, so the table must choose the first letters that fit.
func TestSuffixIsTheFirstThatFits(t *testing.T) {
	const head = "any head"
	first := map[uint16]string{}
	for _, a := range idLetters {
		for _, b := range idLetters {
			suffix := string(a) + string(b)
			if slot := crc16(0, head+suffix) % slotCount; first[slot] == "" {
				first[slot] = suffix
			}
		}
	}
	for slot := range uint16(slotCount) {
		if suffix, ok := suffixForSlot(head, slot); ok != (first[slot] != "") || ok && suffix != first[slot] {
			t.Fatalf("the slot %d gets %q, not %q", slot, suffix, first[slot])
		}
	}
}

func TestDropInEncodesStringsAsJSONDoes(t *testing.T) {
	d := &DropIn[string]{format: Library[string]{IsGob: true}}
	for c := range rune(300) {
		text := "a" + string(c)
		wanted, _ := json.Marshal(text)
		if field, _ := d.encodeField("key", text); field != string(wanted) {
			t.Errorf("%q becomes %s", text, field)
		}
	}
}

func TestSerializedDataIsFoundInAnySpelling(t *testing.T) {
	for field, wanted := range map[string]string{
		`{"go":"YT8/"}`: "a??", `{"go":"YT8\/"}`: "a??", `{"go": "YT8/"}`: "a??", `{"go":"YT8/","id":"7"}`: "a??",
		`{"go":"!"}`: "", `{"go":"}`: "", `"YT8/"`: "",
	} {
		if data := serializedData(field); string(data) != wanted {
			t.Errorf("%s has %q", field, data)
		}
	}
}
