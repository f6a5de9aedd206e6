package gorillastore_test

// Most applications for gorilla/sessions keep the id, which the contract's application does not.

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"cloakroom.example/cloakroom.git/client/go/cloakroomtest"
	"cloakroom.example/cloakroom.git/client/go/gorillastore"
)

type office struct {
	*gorillastore.Store
	earlier *gorillastore.Store // a worker without ImpersonatorKey
	server  *cloakroomtest.Server
	t       *testing.T
}

func startOffice(t *testing.T) office {
	earlier, server := start(t)
	options := gorillastore.Options{Namespace: "shop", UserKey: "user", ImpersonatorKey: "by", LabelKey: "email"}
	return office{gorillastore.New(server.Client, options, []byte("key")), earlier, server, t}
}

// become saves both keys. nil removes one.
func (v openSession) become(user, impersonator any) string {
	for key, value := range map[string]any{"user": user, "by": impersonator} {
		if v.Values[key] = value; value == nil {
			delete(v.Values, key)
		}
	}
	return v.save("cart", 3)
}

// check compares a cookie's user and impersonator, and whom each device of Sam and of Ana acts as.
func (o office) check(cookie, want string) {
	o.t.Helper()
	values := open(o.Store, cookie).Values
	got := fmt.Sprint(values["user"], " by ", values["by"])
	for _, user := range []string{"sam", "ana"} {
		devices, _ := o.Devices(o.t.Context(), user)
		for _, device := range devices {
			got += fmt.Sprintf(", %s:%s", user, device.ActingAs)
		}
	}
	if got != want {
		o.t.Errorf("got %q, want %q", got, want)
	}
}

func (o office) acting() string {
	return open(o.Store, open(o.Store, "").become("sam", nil)).become("ana", "sam")
}

func TestImpersonationUnderTheSameID(t *testing.T) {
	for want, next := range map[string][]any{
		"sam by <nil>, sam:":  {"sam", nil},
		"bob by sam, sam:bob": {"bob", "ana"}, // nested
		"ana by <nil>, ana:":  {"ana", nil},   // her login
		"<nil> by <nil>":      {nil, "sam"},   // a logout
	} {
		o := startOffice(t)
		cookie := o.acting()
		o.check(cookie, "ana by sam, sam:ana")
		o.check(open(o.Store, cookie).become(next[0], next[1]), want)
	}
}

func TestCustomersLoginIsNotReportedAsLeavingAnImpersonation(t *testing.T) {
	o := startOffice(t)
	cookie := o.acting()
	channel := o.server.Client.Subscribe(t.Context(), "__sessions__:shop")
	defer channel.Close()
	if _, err := channel.Receive(t.Context()); err != nil {
		t.Fatal(err)
	}
	open(o.Store, cookie).become("ana", nil)
	open(o.Store, "").become("last", nil)
	for message := range channel.Channel() {
		if strings.Contains(message.Payload, `"last"`) {
			return
		}
		if strings.Contains(message.Payload, `"impersonation"`) {
			t.Error(message.Payload)
		}
	}
}

func TestSlowSwitchDoesNotMergeWithLeaving(t *testing.T) {
	o := startOffice(t)
	cookie := o.acting()
	slow := open(o.Store, cookie)
	open(o.Store, cookie).become("sam", nil)
	o.check(slow.become("bob", "sam"), "bob by sam, sam:bob")
}

func TestOnlyTheImpersonatorsOwnLiveSessionCanEnter(t *testing.T) {
	o := startOffice(t)
	for _, cookie := range []string{"", open(o.Store, "").become("bob", nil)} {
		if open(o.Store, cookie).become("ana", "sam") != "" {
			t.Error("the save has no error")
		}
	}
	slow := open(o.Store, open(o.Store, "").become("sam", nil))
	o.EndAllDevices(t.Context(), "sam")
	o.server.Advance(time.Second)
	o.BeginLogin(slow.r.Context())
	o.Renew(slow.r, slow.Session)
	o.check(slow.become("ana", "sam"), "<nil> by <nil>")
}

func TestImpersonationOfAnEarlierWorkerBecomesHisDeviceOrEnds(t *testing.T) {
	for want, command := range map[string][]any{
		"ana by sam, sam:ana": {"PING"},
		"<nil> by <nil>":      {"SESSION.REVOKE", "shop", "sam", "ALL"},
	} {
		o := startOffice(t)
		cookie := open(o.earlier, "").become("ana", "sam")
		o.server.Advance(time.Second)
		o.server.Client.Do(t.Context(), command...)
		o.server.Advance(time.Second)
		o.check(cookie, want)
	}
}

// withTokens gives the office an ImpersonatorID, for which "token:sam" names Sam until *expired is set.
func (o office) withTokens(expired *bool) office {
	options := gorillastore.Options{Namespace: "shop", UserKey: "user", ImpersonatorKey: "by"}
	options.ImpersonatorID = func(value any) (string, error) {
		id, isToken := strings.CutPrefix(value.(string), "token:")
		if !isToken || *expired {
			return "sam", errors.New("invalid token")
		}
		return id, nil
	}
	o.Store = gorillastore.New(o.server.Client, options, []byte("key"))
	return o
}

func TestImpersonationByAFunctionStaysHisAfterItsTokenHasExpired(t *testing.T) {
	for want, next := range map[string][]any{
		"bob by token:sam, sam:bob": {"bob", "token:sam"},
		"sam by <nil>, sam:":        {"sam", nil},
		"ana by , ana:":             {"ana", ""}, // her login
		"<nil> by <nil>":            {nil, "token:sam"},
	} {
		expired := false
		o := startOffice(t).withTokens(&expired)
		cookie := open(o.Store, open(o.Store, "").become("sam", nil)).become("ana", "token:sam")
		expired = true
		v := open(o.Store, cookie)
		o.Renew(v.r, v.Session)
		cookie = v.save("cart", 4)
		o.check(cookie, "ana by token:sam, sam:ana")
		o.check(open(o.Store, cookie).become(next[0], next[1]), want)
	}
}

// The application has left the token in the session, which must not fail each of Sam's later saves.
func TestExpiredTokenInHisOwnSessionFailsOnlyASwitch(t *testing.T) {
	expired := false
	o := startOffice(t).withTokens(&expired)
	cookie := open(o.Store, "").become("sam", nil)
	for _, user := range []string{"ana", "sam"} {
		cookie = open(o.Store, cookie).become(user, "token:sam")
	}
	expired = true
	o.check(open(o.Store, cookie).save("cart", 4), "sam by token:sam, sam:")
	if open(o.Store, cookie).become("ana", "token:sam") != "" {
		t.Error("the switch has no error")
	}
	o.check(cookie, "sam by token:sam, sam:")
}

func TestKeyAfterTheCustomersLoginIsRefusedWithItsCause(t *testing.T) {
	o := startOffice(t).withTokens(new(false))
	v := open(o.Store, open(o.Store, "").become("sam", nil))
	v.become("ana", nil)
	v.Values["by"] = "token:sam"
	if err := v.Save(v.r, httptest.NewRecorder()); !strings.Contains(fmt.Sprint(err), "no later than the save") {
		t.Errorf("the error is %v", err)
	}
}

func TestFunctionThatDoesNotNameTheSessionsUserFailsTheSave(t *testing.T) {
	o := startOffice(t).withTokens(new(false))
	cookie := open(o.Store, "").become("sam", nil)
	for _, value := range []any{"token:", "token:bob", "token:ana", "fails", 42} {
		if open(o.Store, cookie).become("ana", value) != "" {
			t.Errorf("the save of %v has no error", value)
		}
		o.check(cookie, "sam by <nil>, sam:")
	}
	o.check(open(o.Store, cookie).become("sam", "token:"), "sam by token:, sam:")
}

func TestFunctionNeedsItsKey(t *testing.T) {
	defer func() {
		if cause := fmt.Sprint(recover()); !strings.Contains(cause, "ImpersonatorID needs ImpersonatorKey") {
			t.Error(cause)
		}
	}()
	gorillastore.New(startOffice(t).server.Client, gorillastore.Options{Namespace: "shop", UserKey: "user",
		ImpersonatorID: func(any) (string, error) { return "", nil }})
}

func TestLogoutAtAnEarlierWorkerLeavesNoWayBack(t *testing.T) {
	o := startOffice(t)
	o.check(open(o.earlier, o.acting()).become(nil, "sam"), "<nil> by <nil>")
}

func TestLabelStaysTheImpersonatorsUnderNewIDs(t *testing.T) {
	o := startOffice(t)
	v := open(o.Store, "")
	v.Values["email"] = "sam@example.org"
	cookie := v.become("sam", nil)
	for _, next := range [][]any{{"ana", "sam"}, {"sam", nil}, {"sam", nil}} {
		v = open(o.Store, cookie)
		v.Values["email"] = "ana@example.org"
		o.Renew(v.r, v.Session)
		cookie = v.become(next[0], next[1])
		if devices, _ := o.Devices(t.Context(), "sam"); devices[0].Meta["user_label"] != "sam@example.org" {
			t.Errorf("as %v, the meta is %v", next[0], devices[0].Meta)
		}
	}
}

// With redistore, a polling route extends nothing as long as it does not save.
func TestRequestThatDoesNotSaveExtendsNothing(t *testing.T) {
	o := startOffice(t)
	o.SetMaxAge(3600)
	cookie := open(o.Store, "").become("sam", nil)
	for _, want := range []time.Duration{20 * time.Minute, 0} {
		o.server.Advance(40 * time.Minute)
		r := httptest.NewRequest("GET", "/", nil)
		r.Header.Set("Cookie", cookie)
		if left, err := o.EndsIn(r, "session"); left.Round(time.Minute) != want || err != nil {
			t.Errorf("the session ends in %v (%v), want %v", left, err, want)
		}
	}
}
