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

// serviceCall is one line of the input: a name, followed by its arguments.
type serviceCall []json.RawMessage

// item returns the item at an index, or the zero value if the call is shorter.
func item[T any](c serviceCall, index int) T {
	var value T
	if index < len(c) {
		json.Unmarshal(c[index], &value)
	}
	return value
}

func (c serviceCall) name() string { return item[string](c, 0) }

// sharingService answers the calls of ../sharing_test.py. A request lasts from `open` to `commit`.
type sharingService struct {
	sessions *cloakroom.Manager
	input    *json.Decoder
	output   *json.Encoder
}

func service() {
	v := sharingService{
		sessions: cloakroom.New(connect(), cloakroom.Options{Namespace: namespace, Lifetime: lifetime}),
		input:    json.NewDecoder(os.Stdin),
		output:   json.NewEncoder(os.Stdout),
	}
	call := v.read()
	for call != nil {
		if call.name() != "open" {
			v.answer(v.run(httptest.NewRequest("GET", "/", nil), call))
			call = v.read()
			continue
		}
		outcome, last := v.serveRequest(item[string](call, 1))
		if last.name() == "open" { // The test has left the request without a commit.
			call = last
			continue
		}
		v.answer(outcome, nil)
		call = v.read()
	}
}

// read returns the next call, or nil at the end of the input.
func (v sharingService) read() serviceCall {
	var call serviceCall
	if err := v.input.Decode(&call); err != nil {
		return nil
	}
	return call
}

func (v sharingService) answer(result any, err error) {
	if err != nil {
		v.output.Encode(map[string]any{"error": err.Error()})
		return
	}
	v.output.Encode(map[string]any{"result": result})
}

// serveRequest answers the calls of one request, and returns the call that has ended it. The outcome
// has the user, the data, and the value and lifetime of the response's cookie.
func (v sharingService) serveRequest(cookieValue string) (outcome []any, last serviceCall) {
	var user, data, newCookieValue, maxAge any
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		v.answer(nil, nil)
		last = v.answerUntilCommit(r)
		s := cloakroom.From(r.Context())
		user = nullable(s.User())
		data = dataOf(s)
	})
	request := httptest.NewRequest("GET", "/", nil)
	request.Header.Set("Cookie", "session="+cookieValue)
	response := httptest.NewRecorder()
	v.sessions.Handler(handler).ServeHTTP(response, request)
	for _, cookie := range response.Result().Cookies() {
		newCookieValue = cookie.Value
		maxAge = max(cookie.MaxAge, 0)
	}
	return []any{user, data, newCookieValue, maxAge}, last
}

// answerUntilCommit returns the first call that does not belong to the request.
func (v sharingService) answerUntilCommit(r *http.Request) serviceCall {
	for {
		call := v.read()
		if call == nil || call.name() == "open" || call.name() == "commit" {
			return call
		}
		v.answer(v.run(r, call))
	}
}

func dataOf(s *cloakroom.Session) object {
	data := object{}
	for _, key := range s.Keys() {
		data[key], _ = cloakroom.Get[json.RawMessage](s, key)
	}
	return data
}

func (v sharingService) run(r *http.Request, call serviceCall) (any, error) {
	if call.name() == "update" {
		return v.sessions.UpdateAllDevices(r.Context(), "ana", item[map[string]any](call, 1))
	}
	s := managedOf(r)
	switch call.name() {
	case "login":
		return nil, s.login(item[string](call, 1), item[time.Duration](call, 2)*time.Second)
	case "increment":
		return s.Increment(s.ctx, item[string](call, 1), 1)
	case "replace":
		s.Delete(s.Keys()...)
		fallthrough
	case "set":
		for key, value := range item[object](call, 1) {
			s.Set(key, value) // It refuses a private name, which the other cores leave out.
		}
		return nil, nil
	case "renew":
		return nil, s.renew()
	case "logout":
		return nil, s.logout()
	case "reauth":
		return nil, s.reauth()
	case "impersonate":
		return nil, s.Impersonate(s.ctx, item[string](call, 1))
	case "stop_impersonating":
		return nil, s.StopImpersonating(s.ctx)
	case "impersonator":
		return nullable(s.Impersonator()), nil
	default:
		panic("unknown call " + call.name())
	}
}
