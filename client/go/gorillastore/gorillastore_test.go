package gorillastore_test

import (
	"context"
	"log"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"
	"weak"

	"cloakroom.example/cloakroom.git/client/go/cloakroomtest"
	"cloakroom.example/cloakroom.git/client/go/gorillastore"
	"github.com/gorilla/sessions"
)

type openSession struct {
	*sessions.Session
	r *http.Request
}

func start(t *testing.T) (*gorillastore.Store, *cloakroomtest.Server) {
	server := cloakroomtest.Start(t)
	return gorillastore.New(server.Client, gorillastore.Options{Namespace: "shop", UserKey: "user"}, []byte("key")), server
}

func open(store *gorillastore.Store, cookie string) openSession {
	r := httptest.NewRequest("GET", "/", nil)
	r.Header.Set("Cookie", cookie)
	session, _ := store.Get(r, "session")
	return openSession{session, r}
}

func (v openSession) with(r *http.Request) openSession { return openSession{v.Session, r} }

// save returns the new cookie, or "" after an error.
func (v openSession) save(key, value any) string {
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

func TestSaveWithAnotherRequestOrNoneMergesAndUndoesNoLogout(t *testing.T) {
	for _, r := range []*http.Request{nil, httptest.NewRequest("GET", "/", nil)} {
		store, _ := start(t)
		cookie := open(store, "").with(r).save("user", "ana")
		slow := open(store, cookie).with(r)
		runtime.GC()
		open(store, cookie).save("language", "fr")
		slow.save("cart", 3)
		if values := open(store, cookie).Values; len(values) != 3 {
			t.Errorf("the session has %v", values)
		}
		store.EndAllDevices(t.Context(), "ana")
		if !open(store, slow.save("cart", 4)).IsNew {
			t.Error("the save has undone a logout")
		}
	}
}

func TestStoreKeepsNoSessionAlive(t *testing.T) {
	store, _ := start(t)
	session := weak.Make(open(store, "").Session)
	runtime.GC()
	if session.Value() != nil {
		t.Error("the session is still in memory")
	}
	runtime.KeepAlive(store)
}

func TestSessionThatTheApplicationHasMadeIsSaved(t *testing.T) {
	store, _ := start(t)
	v := openSession{sessions.NewSession(store, "session"), httptest.NewRequest("GET", "/", nil)}
	v.Options.MaxAge = 60
	if open(store, v.save("user", "ana")).Values["user"] != "ana" {
		t.Error("the login is lost")
	}
}

func TestSessionThatWasLoadedTwiceCanBeRenewed(t *testing.T) {
	store, _ := start(t)
	v := open(store, open(store, "").save("user", "ana"))
	store.New(v.r, "session")
	store.Renew(v.r, v.Session)
	if open(store, v.save("cart", 3)).Values["user"] != "ana" {
		t.Error("the renewal has logged the user out")
	}
}

func TestCanceledRequestCanDeleteItsSession(t *testing.T) {
	store, _ := start(t)
	cookie := open(store, "").save("user", "ana")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r := httptest.NewRequestWithContext(ctx, "GET", "/", nil)
	r.Header.Set("Cookie", cookie)
	session, _ := store.Get(r, "session")
	w := httptest.NewRecorder()
	if err := store.Delete(r, w, session); err != nil {
		t.Fatal(err)
	}
	if len(session.Values) > 0 || w.Result().Cookies()[0].MaxAge >= 0 || !open(store, cookie).IsNew {
		t.Error("the values, the cookie or the session remain")
	}
}

// net/http deletes the uploads of the original request, and outer middleware reads its route and its sessions.
func TestHandlerPassesTheOriginalRequestOn(t *testing.T) {
	store, _ := start(t)
	original := httptest.NewRequest("GET", "/", nil)
	store.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r != original {
			t.Error("the handler has a copy")
		}
	})).ServeHTTP(httptest.NewRecorder(), original)
}

func TestRequestThatIsServedAgainLoadsItsSessionAgain(t *testing.T) {
	store, _ := start(t)
	r := httptest.NewRequest("GET", "/", nil)
	r.Header.Set("Cookie", open(store, "").save("user", "ana"))
	var user any
	handler := store.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		session, _ := store.Get(r, "session")
		user = session.Values["user"]
	}))
	for _, want := range []any{"ana", nil} {
		if handler.ServeHTTP(httptest.NewRecorder(), r); user != want {
			t.Errorf("the user is %v, not %v", user, want)
		}
		if _, err := store.EndAllDevices(t.Context(), "ana"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAnyLongMaxAgeKeepsTheSession(t *testing.T) {
	store, _ := start(t)
	for _, maxAge := range []int{9999999999, int(30 * time.Minute), int(24 * time.Hour)} {
		store.Options.MaxAge = maxAge
		if open(store, open(store, "").save("user", "ana")).Values["user"] != "ana" {
			t.Errorf("MaxAge %d has lost the login", maxAge)
		}
	}
}

func TestSessionThatDoesNotDecodeIsNew(t *testing.T) {
	store, server := start(t)
	v := open(store, "")
	cookie := v.save("user", "ana")
	if err := server.Client.Do(t.Context(), "SESSION.SAVE", "shop", v.ID, "IDLE", 60, "FIELDS", 1, "cart", `{"go":"AAAA"}`).Err(); err != nil {
		t.Fatal(err)
	}
	if !open(store, cookie).IsNew {
		t.Error("the session is not new")
	}
}

// ginSession has the methods of gin's session that RenewSession uses.
type ginSession struct {
	session   *sessions.Session
	isWritten bool
}

func (g *ginSession) ID() string                 { return g.session.ID }
func (g *ginSession) Session() *sessions.Session { return g.session }
func (g *ginSession) Delete(any)                 { g.isWritten = true }

func TestRenewSessionMakesGinSave(t *testing.T) {
	store, _ := start(t)
	session := &ginSession{session: open(store, open(store, "").save("user", "ana")).Session}
	gin := gorillastore.Gin[interface{ ToGorillaOptions() *sessions.Options }]{Store: store}
	if err := gin.RenewSession(session); err != nil || !session.isWritten {
		t.Errorf("gin would not save the renewed session: %v", err)
	}
}

func TestMaxAgeZeroEndsTheSessionAndReportsALostLogin(t *testing.T) {
	type values = map[any]any
	lost := gorillastore.ErrMaxAgeZero
	server := cloakroomtest.Start(t)
	for name, each := range map[string]struct {
		stored, saved values
		want          error
	}{
		"logout that leaves the user":   {values{"user": "ana"}, values{"user": "ana"}, nil},
		"logout that clears the values": {values{"user": "ana"}, values{}, nil},
		"logout that resets values":     {values{"user": "ana"}, values{"user": "", "admin": false}, nil},
		"logout with a flash":           {values{"user": "ana"}, values{"user": "ana", "_flash": []any{"Bye"}}, nil},
		"logout of a visitor":           {nil, values{}, nil},
		"first login":                   {nil, values{"user": "ana"}, lost},
		"login of a visitor":            {values{"cart": 3}, values{"cart": 3, "user": "ana"}, lost},
		"login after a reset":           {values{"user": ""}, values{"user": "ana"}, lost},
		"first cart":                    {nil, values{"cart": 3}, lost},
	} {
		for _, userKey := range []string{"user", ""} {
			store := gorillastore.New(server.Client, gorillastore.Options{Namespace: "shop", UserKey: userKey}, []byte("key"))
			cookie := ""
			for key, value := range each.stored {
				cookie = open(store, cookie).save(key, value)
			}
			v := open(store, cookie)
			v.Options.MaxAge = 0
			v.Values = each.saved
			for range 2 { // A middleware may save again after the handler.
				w := httptest.NewRecorder()
				err := v.Save(v.r, w)
				if err != each.want || w.Result().Cookies()[0].Value != "" || !open(store, cookie).IsNew {
					t.Errorf("%s, UserKey %q: error %v, cookie %v", name, userKey, err, w.Result().Cookies())
				}
			}
		}
	}
}

func TestMaxAgeZeroReportsALoginOverAnother(t *testing.T) {
	store, _ := start(t)
	other := open(store, open(store, "").save("user", "ana"))
	renewed := open(store, open(store, "").save("user", "bob"))
	store.Renew(renewed.r, renewed.Session)
	for _, v := range []openSession{other, renewed} {
		v.Options.MaxAge = 0
		if v.save("user", "bob") != "" {
			t.Error("the login is dropped without an error")
		}
	}
}

func TestMaxAgeZeroWarnsOnceWhereALoginLooksLikeALogout(t *testing.T) {
	store, _ := start(t)
	var warnings strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&warnings)
	for range 2 {
		v := open(store, open(store, "").save("user", "ana"))
		v.Options.MaxAge = 0
		v.save("user", "ana")
	}
	if strings.Count(warnings.String(), "BrowserMaxAge") != 1 {
		t.Errorf("the log has %q", warnings.String())
	}
}

func TestBrowserMaxAgeKeepsASessionWithMaxAgeZero(t *testing.T) {
	store, server := start(t)
	store.SetMaxAge(0)
	store.BrowserMaxAge = 1200
	v := open(store, "")
	v.Values["user"] = "ana"
	w := httptest.NewRecorder()
	if err := v.Save(v.r, w); err != nil || w.Result().Cookies()[0].MaxAge != 0 {
		t.Fatal(err, w.Header())
	}
	cookie := "session=" + w.Result().Cookies()[0].Value
	for _, minutes := range []time.Duration{19, 19, 21} {
		server.Advance(minutes * time.Minute)
		v = open(store, cookie)
		if v.IsNew != (minutes > 20) {
			t.Errorf("after %d minutes, the session has %v", minutes, v.Values)
		}
		v.save("cart", 3)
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

// Both ids round to the same float64. gob keeps them exact.
func TestUsersWithLongIDsLogOutAndStayApart(t *testing.T) {
	const first, second = "1234567890123456789", "1234567890123456790"
	for _, ids := range [][2]any{
		{1234567890123456789, 1234567890123456790},
		{int64(1234567890123456789), int64(1234567890123456790)},
	} {
		store, _ := start(t)
		expect := func(step string, wantFirst, wantSecond int) {
			firsts, _ := store.Devices(t.Context(), first)
			seconds, _ := store.Devices(t.Context(), second)
			if len(firsts) != wantFirst || len(seconds) != wantSecond {
				t.Errorf("%T: after %s, the users have %d and %d devices", ids[0], step, len(firsts), len(seconds))
			}
		}
		cookie := open(store, open(store, "").save("user", ids[0])).save("cart", 3)
		expect("a login", 1, 0)
		cookie = open(store, cookie).save("user", ids[1])
		expect("another user's login", 0, 1)

		session := open(store, cookie)
		delete(session.Values, "user")
		cookie = session.save("flash", "bye")
		expect("a removal", 0, 0)

		session = open(store, open(store, cookie).save("user", ids[0]))
		store.Delete(session.r, httptest.NewRecorder(), session.Session)
		session.save("flash", "bye")
		expect("Delete", 0, 0)
	}
}
