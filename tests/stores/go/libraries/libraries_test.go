// These tests run other projects' code, unchanged, on redistore and on gorillastore. ../install_test.py starts them.
package libraries_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"cloakroom.example/cloakroom.git/client/go/cloakroomtest"
	"cloakroom.example/cloakroom.git/client/go/gorillastore"
	abclientstate "github.com/aarondl/authboss-clientstate"
	"github.com/aarondl/authboss/v3"
	_ "github.com/aarondl/authboss/v3/auth"
	"github.com/aarondl/authboss/v3/defaults"
	_ "github.com/aarondl/authboss/v3/logout"
	"github.com/aarondl/authboss/v3/mocks"
	"github.com/boj/redistore"
	ginsessions "github.com/gin-contrib/sessions"
	"github.com/gin-contrib/sessions/tester"
	"github.com/gin-gonic/gin"
	"github.com/gorilla/sessions"
	"github.com/markbates/goth"
	"github.com/markbates/goth/gothic"
	"github.com/markbates/goth/providers/faux"
)

var key = []byte("only for tests")

func newRedistore(t *testing.T, server *cloakroomtest.Server, keyPairs ...[]byte) sessions.Store {
	store, err := redistore.NewRediStore(2, "tcp", server.Client.Options().Addr, "", "", keyPairs...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	return store
}

// withEachStore runs a test with redistore, and with gorillastore inside and outside of its Handler.
func withEachStore(t *testing.T, test func(*testing.T, sessions.Store, func(http.Handler) http.Handler)) {
	server := cloakroomtest.Start(t)
	ours := gorillastore.New(server.Client, gorillastore.Options{Namespace: "shop", UserKey: authboss.SessionKey}, key)
	unwrapped := func(site http.Handler) http.Handler { return site }
	t.Run("redistore", func(t *testing.T) { test(t, newRedistore(t, server, key), unwrapped) })
	t.Run("gorillastore", func(t *testing.T) { test(t, ours, ours.Handler) })
	t.Run("gorillastore without Handler", func(t *testing.T) { test(t, ours, unwrapped) })
}

// browser keeps cookies, and follows no redirect.
type browser struct {
	t      *testing.T
	url    string
	client *http.Client
}

func browse(t *testing.T, site http.Handler) browser {
	server := httptest.NewServer(site)
	t.Cleanup(server.Close)
	client := server.Client()
	client.Jar, _ = cookiejar.New(nil)
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return browser{t, server.URL, client}
}

func (b browser) post(path string, form url.Values) string {
	b.t.Helper()
	response, err := b.client.PostForm(b.url+path, form)
	if err != nil {
		b.t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return strings.TrimSpace(string(body))
}

func (b browser) expect(path, want string) {
	b.t.Helper()
	if got := b.post(path, nil); got != want {
		b.t.Errorf("%s says %q, want %q", path, got, want)
	}
}

// authboss saves its sessions with a nil request.
func TestAuthbossLogsInAndOut(t *testing.T) {
	withEachStore(t, func(t *testing.T, store sessions.Store, wrap func(http.Handler) http.Handler) {
		users := mocks.NewServerStorer()
		boss := authboss.New()
		boss.Storage.Server = users
		boss.Storage.SessionState = abclientstate.NewSessionStorerFromExisting("session", store)
		boss.Core.ViewRenderer = defaults.JSONRenderer{}
		boss.Modules.LogoutMethod = "POST"
		boss.Modules.BCryptCost = 4
		defaults.SetCore(&boss.Config, false, false)
		if err := boss.Init(); err != nil {
			t.Fatal(err)
		}
		hash, _ := boss.Core.Hasher.GenerateHash("example")
		users.Users["ana@example.org"] = &mocks.User{Email: "ana@example.org", Password: hash}
		mux := http.NewServeMux()
		mux.Handle("/", boss.Core.Router)
		mux.HandleFunc("/me", func(w http.ResponseWriter, r *http.Request) {
			user, _ := boss.CurrentUserID(r)
			io.WriteString(w, user)
		})
		b := browse(t, wrap(boss.LoadClientStateMiddleware(mux)))
		form := url.Values{"email": {"ana@example.org"}, "password": {"example"}}
		b.post("/login", form)
		b.expect("/me", "ana@example.org")
		b.post("/logout", nil)
		b.expect("/me", "")
		if ours, ok := store.(*gorillastore.Store); ok {
			b.post("/login", form)
			if count, err := ours.EndAllDevices(t.Context(), "ana@example.org"); count != 1 {
				t.Error(count, err)
			}
			b.expect("/me", "")
		}
	})
}

// goth loads its session with both Get and New, stores binary strings, and deletes it during the login.
func TestGothCompletesALoginOnce(t *testing.T) {
	goth.UseProviders(&faux.Provider{})
	withEachStore(t, func(t *testing.T, store sessions.Store, wrap func(http.Handler) http.Handler) {
		gothic.Store = store
		mux := http.NewServeMux()
		mux.HandleFunc("/begin", gothic.BeginAuthHandler)
		mux.HandleFunc("/callback", func(w http.ResponseWriter, r *http.Request) {
			user, err := gothic.CompleteUserAuth(w, r)
			if err != nil {
				io.WriteString(w, "refused")
				return
			}
			session, _ := store.Get(r, "session")
			session.Values[authboss.SessionKey] = user.UserID
			fmt.Fprint(w, session.Save(r, w))
		})
		mux.HandleFunc("/me", func(w http.ResponseWriter, r *http.Request) {
			session, _ := store.Get(r, "session")
			fmt.Fprint(w, session.Values[authboss.SessionKey])
		})
		b := browse(t, wrap(mux))
		b.post("/begin?provider=faux&state=7", nil)
		b.expect("/callback?provider=faux&state=7", "<nil>")
		b.expect("/me", "id")
		b.expect("/callback?provider=faux&state=7", "refused")
	})
}

func TestGinAcceptsTheStore(t *testing.T) {
	gin.SetMode(gin.TestMode)
	gin.DefaultWriter = io.Discard
	server := cloakroomtest.Start(t)
	newStore := func(*testing.T) ginsessions.Store {
		store := gorillastore.New(server.Client, gorillastore.Options{Namespace: "shop"}, key)
		return gorillastore.Gin[ginsessions.Options]{Store: store}
	}
	tester.GetSet(t, newStore)
	tester.DeleteKey(t, newStore)
	tester.Flashes(t, newStore)
	tester.Clear(t, newStore)
	tester.Options(t, newStore)
	tester.Many(t, newStore)
}

// A cookie gets the new signature when its session is saved, so dropping the old key logs out those who only read.
func TestKeyRotationKeepsWhomRedistoreKeeps(t *testing.T) {
	oldPair := [][]byte{[]byte("old"), []byte("16 bytes, older.")}
	newPair := [][]byte{[]byte("new"), []byte("16 bytes, newer.")}
	stages := [][][]byte{oldPair, append(newPair, oldPair...), newPair}
	for switchAt, name := range []string{"gorillastore", "take-over with both keys", "take-over with the new key", "redistore"} {
		t.Run(name, func(t *testing.T) {
			server := cloakroomtest.Start(t)
			options := gorillastore.Options{Namespace: "shop", UserKey: "user", TakeOver: &cloakroom.TakeOver{Since: time.Now()}}
			cookies := map[string]*http.Cookie{}
			var seen []any
			for stage, keyPairs := range stages {
				store := newRedistore(t, server, keyPairs...)
				if stage >= switchAt {
					store = gorillastore.New(server.Client, options, keyPairs...)
				}
				for _, user := range []string{"writer", "reader"} {
					r := httptest.NewRequest("GET", "/", nil)
					if stage > 0 {
						r.AddCookie(cookies[user])
					}
					session, _ := store.Get(r, "session")
					seen = append(seen, session.Values["user"])
					if stage == 0 {
						session.Values["user"] = user
					}
					if stage == 0 || user == "writer" {
						w := httptest.NewRecorder()
						if err := session.Save(r, w); err != nil {
							t.Fatal(err)
						}
						cookies[user] = w.Result().Cookies()[0]
					}
				}
			}
			if got := fmt.Sprint(seen[2:]); got != "[writer reader writer <nil>]" {
				t.Error(got)
			}
		})
	}
}
