package main

import (
	"encoding/gob"
	"encoding/json"
	"fmt"
	"time"
)

// caller makes the calls of ../scs/api.py that depend on the library.
type caller interface {
	session
	call(name, key string, value any) (any, error)
}

type cart struct {
	Items map[string]int
	Note  string
}

// values are chosen by their index, since JSON would lose their types.
var values = []any{0, -7, "7", "", "pão \"<\\\n", "\xff\x00", `{"go":"AA=="}`, true, 1.0, int64(3), uint8(4),
	[]byte("x"), []string{"a"}, time.Unix(1e9, 0).UTC(), cart{map[string]int{"a": 1, "b": 2, "c": 3}, "x"}}

func init() {
	for _, each := range []any{cart{}, time.Time{}, ownKey(0), []any{}, map[string]any{}} {
		gob.Register(each)
	}
}

func calls(text string, s caller) (any, error) {
	var all []struct {
		Name, Key string
		Value     int
	}
	err := json.Unmarshal([]byte(text), &all)
	results := []string{}
	for _, each := range all {
		var result any
		switch each.Name {
		case "get":
			result = s.get(each.Key)
		case "set":
			err = s.set(each.Key, values[each.Value%len(values)])
		case "mutate":
			if found, ok := s.get(each.Key).(cart); ok {
				found.Items["a"]++
			}
		case "unset":
			s.unset(each.Key)
		case "user":
			err = s.set("user", each.Key)
		case "login":
			err = s.login(each.Key, 0)
		case "renew":
			err = s.renew()
		case "logout":
			err = s.logout()
		case "hours":
			result, err = s.call(each.Name, "", 1+each.Value)
		default:
			result, err = s.call(each.Name, each.Key, values[each.Value%len(values)])
		}
		if err != nil {
			return nil, err
		}
		results = append(results, fmt.Sprintf("%#v", result))
	}
	return &results, nil
}
