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
	[]byte("x"), []string{"a"}, time.Unix(1e9, 0).UTC(), cart{Items: map[string]int{"a": 1, "b": 2, "c": 3}, Note: "x"}}

func init() {
	for _, each := range []any{cart{}, time.Time{}, ownKey(0), []any{}, map[string]any{}} {
		gob.Register(each)
	}
}

// call is one step of the page /calls.
type call struct {
	Name  string
	Key   string
	Value int
}

// calls makes a JSON list of calls, and returns their results in Go's syntax.
func calls(text string, s caller) (any, error) {
	var all []call
	if err := json.Unmarshal([]byte(text), &all); err != nil {
		return nil, err
	}
	results := []string{}
	for _, each := range all {
		result, err := each.run(s)
		if err != nil {
			return nil, err
		}
		results = append(results, fmt.Sprintf("%#v", result))
	}
	return results, nil
}

func (c call) run(s caller) (any, error) {
	value := values[c.Value%len(values)]
	switch c.Name {
	case "get":
		return s.get(c.Key), nil
	case "set":
		return nil, s.set(c.Key, value)
	case "mutate":
		if found, ok := s.get(c.Key).(cart); ok {
			found.Items["a"]++
		}
		return nil, nil
	case "unset":
		s.unset(c.Key)
		return nil, nil
	case "user":
		return nil, s.set("user", c.Key)
	case "login":
		return nil, s.login(c.Key, 0)
	case "renew":
		return nil, s.renew()
	case "logout":
		return nil, s.logout()
	case "hours":
		return s.call(c.Name, "", 1+c.Value)
	default:
		return s.call(c.Name, c.Key, value)
	}
}
