package gorillastore_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"cloakroom.example/cloakroom.git/client/go/cloakroomtest"
	"cloakroom.example/cloakroom.git/client/go/gorillastore"
	"github.com/gorilla/sessions"
)

type visit struct {
	*sessions.Session
	r *http.Request
}

func start(t *testing.T) (*gorillastore.Store, *cloakroomtest.Server) {
	server := cloakroomtest.Start(t)
	return gorillastore.New(server.Client, gorillastore.Options{Namespace: "shop", UserKey: "user"}, []byte("key")), server
}

func open(store *gorillastore.Store, cookie string) visit {
	r := httptest.NewRequest("GET", "/", nil)
	r.Header.Set("Cookie", cookie)
	session, _ := store.Get(r, "session")
	return visit{session, r}
}

// save returns the new cookie, or "" after an error.
func (v visit) save(key, value any) string {
	w := httptest.NewRecorder()
	if v.Values[key] = value; v.Save(v.r, w) != nil {
		return ""
	}
	return "session=" + w.Result().Cookies()[0].Value
}

// Most applications for gorilla/sessions never replace the id.
func TestLoginUnderTheSameIDIsADeviceWhoseEndIsFinal(t *testing.T) {
	store, _ := start(t)
	cookie := open(store, "").save(42, "a key that is no string")
	open(store, cookie).save("user", 7)
	slow, slowCopy := open(store, cookie), open(store, cookie)
	if count, err := store.EndAllDevices(t.Context(), "7"); count != 1 || len(slow.Values) != 2 || slow.Values[42] == nil {
		t.Fatal(count, err, slow.Values)
	}
	slowCopy.ID = ""
	for _, each := range []string{slow.save("cart", 3), slowCopy.save("cart", 3)} {
		if values := open(store, each).Values; len(values) > 0 {
			t.Errorf("a slow request has saved %v", values)
		}
	}
	if next := open(store, cookie).save("user", 7); open(store, next).IsNew || !open(store, cookie).IsNew {
		t.Error("the next login must have another id")
	}
}

func TestSaveWithAnotherRequestIsRefused(t *testing.T) {
	store, _ := start(t)
	v := open(store, open(store, "").save("user", "ana"))
	if v.r = httptest.NewRequest("GET", "/", nil); v.save("cart", 3) != "" {
		t.Error("the store cannot know what that request has read")
	}
}

// gin only logs the error of a load, and lets the handler go on.
func TestSaveAfterAFailedLoadKeepsTheCookie(t *testing.T) {
	store, server := start(t)
	cookie := open(store, "").save("user", "ana")
	server.Client.Do(t.Context(), "ACL", "SETUSER", "default", "-session.load")
	if open(store, cookie).save("flash", "Please log in") != "" {
		t.Error("a new session has replaced the login")
	}
	logout := open(store, cookie)
	clear(logout.Values)
	logout.Options.MaxAge = -1
	if logout.save("flash", "Goodbye") != "" {
		t.Error("a logout has succeeded without ending the session")
	}
}

func TestLoginAfterALogoutInOneRequestGetsANewID(t *testing.T) {
	store, _ := start(t)
	cookie := open(store, "").save("user", "ana")
	v := open(store, cookie)
	v.Options.MaxAge = -1
	v.save("user", "")
	v.Options.MaxAge = 60
	next := v.save("user", "bob")
	if open(store, next).Values["user"] != "bob" || !open(store, cookie).IsNew {
		t.Error("only the new cookie may open the new login")
	}
}
