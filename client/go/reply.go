package cloakroom

// These functions read parts of a reply in RESP2 or RESP3. A nil reply gives the zero value.

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

func asString(reply any) string {
	text, _ := reply.(string)
	return text
}

func asList(reply any) []any {
	list, _ := reply.([]any)
	return list
}

// asInt reads an integer, or a string of digits.
func asInt(reply any) int64 {
	if number, ok := reply.(int64); ok {
		return number
	}
	return parseInt(asString(reply))
}

// asTime reads a Unix time in milliseconds.
func asTime(reply any) time.Time {
	if reply == nil {
		return time.Time{}
	}
	return time.UnixMilli(asInt(reply))
}

// asMap reads a map, which RESP2 sends as a list of names and values.
func asMap(reply any) map[any]any {
	if pairs, ok := reply.(map[any]any); ok {
		return pairs
	}
	pairs := map[any]any{}
	for pair := range slices.Chunk(asList(reply), 2) {
		pairs[pair[0]] = pair[1]
	}
	return pairs
}

// splitJoined reads the reply to a command with the option JOINED. That is either one string whose
// first byte separates the items, or a list.
func splitJoined(reply any) []string {
	if joined := asString(reply); joined != "" {
		separator := joined[:1]
		return strings.Split(joined[1:], separator)
	}
	var items []string
	for _, item := range asList(reply) {
		items = append(items, asString(item))
	}
	return items
}

// parseInt returns 0 if text is no integer.
func parseInt(text string) int64 {
	number, _ := strconv.ParseInt(text, 10, 64)
	return number
}
