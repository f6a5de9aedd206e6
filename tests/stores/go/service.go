package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
)

type object = map[string]json.RawMessage

func parsed[T any](words []json.RawMessage, at int) (value T) {
	if at < len(words) {
		json.Unmarshal(words[at], &value)
	}
	return value
}

// service answers each line of its input, a call of ../sharing_test.py. A request lasts from
// `open` to `commit`.
func service() {
	sessions := cloakroom.New(connect(), cloakroom.Options{Namespace: namespace, Lifetime: lifetime})
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	answer := func(result any, err error) {
		if err != nil {
			output.Encode(map[string]any{"error": err.Error()})
		} else {
			output.Encode(map[string]any{"result": result})
		}
	}
	var words []json.RawMessage
	for isOpening := false; isOpening || input.Decode(&words) == nil; {
		request, response := httptest.NewRequest("GET", "/", nil), httptest.NewRecorder()
		if parsed[string](words, 0) != "open" {
			answer(serviceCall(request, sessions, words))
			continue
		}
		request.Header.Set("Cookie", "session="+parsed[string](words, 1))
		reply := make([]any, 4)
		sessions.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			for answer(nil, nil); input.Decode(&words) == nil; answer(serviceCall(r, sessions, words)) {
				name := parsed[string](words, 0)
				if isOpening = name == "open"; isOpening || name == "commit" {
					break
				}
			}
			s, data := cloakroom.From(r.Context()), object{}
			for _, key := range s.Keys() {
				data[key], _ = cloakroom.Get[json.RawMessage](s, key)
			}
			reply[0], reply[1] = nullable(s.User()), data
		})).ServeHTTP(response, request)
		for _, cookie := range response.Result().Cookies() {
			reply[2], reply[3] = cookie.Value, max(cookie.MaxAge, 0)
		}
		if !isOpening {
			answer(reply, nil)
		}
	}
}

func serviceCall(r *http.Request, sessions *cloakroom.Manager, words []json.RawMessage) (any, error) {
	name := parsed[string](words, 0)
	if name == "update" {
		return sessions.UpdateAllDevices(r.Context(), "ana", parsed[map[string]any](words, 1))
	}
	switch s := managedOf(r); name {
	case "login":
		return nil, s.login(parsed[string](words, 1), parsed[time.Duration](words, 2)*time.Second)
	case "increment":
		return s.Increment(s.ctx, parsed[string](words, 1), 1)
	case "replace":
		s.Delete(s.Keys()...)
		fallthrough
	case "set":
		for key, value := range parsed[object](words, 1) {
			s.Set(key, value) // It refuses a private name, which the other cores leave out.
		}
		return nil, nil
	default:
		return nil, map[string]func() error{"renew": s.renew, "logout": s.logout,
			"reauth": func() error { return s.Reauth(s.ctx) }}[name]()
	}
}
