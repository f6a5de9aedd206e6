// tests/stores runs the contract of all stores. These tests are for what only Go has.
package cloakroom_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"cloakroom.example/cloakroom.git/client/go/cloakroomtest"
	"github.com/redis/go-redis/v9"
)

func TestValuesAreTyped(t *testing.T) {
	type cart struct{ Items []string }
	site := start(t, cloakroom.Options{})
	cookie := site.login(map[string]any{"cart": cart{[]string{"tea"}}, "id": int64(1<<63 - 1), "flash": "hi"})
	site.request(cookie, func(_ context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		equal(t, fmt.Sprint(cloakroom.Get[cart](s, "cart")), "{[tea]} true")
		equal(t, fmt.Sprint(cloakroom.Get[int64](s, "id")), "9223372036854775807 true")
		equal(t, fmt.Sprint(cloakroom.Get[int](s, "cart")), "0 false")
		equal(t, fmt.Sprint(cloakroom.Get[any](s, ".lifetime")), "<nil> false")
		equal(t, fmt.Sprintln(cloakroom.Pop[string](s, "flash")), "hi true\n")
		equal(t, s.Set("channel", make(chan int)) != nil && s.Set(".newest", 1) != nil, true)
	})
	equal(t, site.sees(cookie), []string{"ana", "cart", "id"})
}

func TestGoroutinesShareASessionAndRequestsLoseNoChange(t *testing.T) {
	site := start(t, cloakroom.Options{})
	cookie := site.login(nil)
	var requests sync.WaitGroup
	for i := range 4 {
		requests.Go(func() {
			site.request(cookie, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
				var helpers sync.WaitGroup
				for j := range 4 {
					helpers.Go(func() {
						_, err := s.Increment(ctx, "count", 1)
						_, listed := site.Devices(ctx, s.User())
						equal(t, errors.Join(err, listed, s.Set(fmt.Sprint(i, j), true)), nil)
					})
				}
				helpers.Wait()
			})
		})
	}
	requests.Wait()
	site.request(cookie, func(_ context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		equal(t, fmt.Sprint(cloakroom.Get[int](s, "count")), "16 true")
		equal(t, len(s.Keys()), 17)
	})
}

func TestRefusalsMatchTheirErrors(t *testing.T) {
	for want, command := range map[error][]any{
		cloakroom.ErrSessionLimit: {"SESSION.POLICY", "shop", "SET", "max", 1, "on-limit", "reject"},
		cloakroom.ErrBlocked:      {"SESSION.BLOCK", "shop", "ana"},
	} {
		site := start(t, cloakroom.Options{})
		site.login(nil)
		site.do(command...)
		site.request(nil, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
			equal(t, []any{errors.Is(s.Login(ctx, "ana"), want), s.User()}, []any{true, ""})
		})
	}
}

func TestEndedSessionStaysEnded(t *testing.T) {
	site := start(t, cloakroom.Options{})
	cookie := site.login(nil)
	site.do("SESSION.POLICY", "shop", "SET", "history", 60)
	response := site.request(cookie, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		site.EndAllDevices(context.Background(), "ana")
		s.Set("cart", 1)
		for _, call := range []func(context.Context) error{s.Save, s.Renew, s.Reauth} {
			equal(t, errors.Is(call(ctx), cloakroom.ErrNoSession), true)
		}
	})
	equal(t, []any{response.StatusCode, len(response.Cookies()), site.sees(cookie)}, []any{200, 0, []string{""}})
	ended, _ := site.EndedDevices(t.Context(), "ana")
	equal(t, []any{len(ended), ended[0].Reason, ended[0].Meta["ip"]}, []any{1, "revoked", "192.0.2.1"})
}

func TestCookieIsExtendedButNotInASharedResponse(t *testing.T) {
	site := start(t, cloakroom.Options{Lifetime: time.Hour, Cookie: http.Cookie{Name: "sid", Secure: true}})
	cookie := site.login(nil)
	equal(t, cookie.Raw, "sid="+cookie.Value+"; Path=/; Max-Age=3600; HttpOnly; Secure; SameSite=Lax")
	site.server.Advance(40 * time.Minute)
	shared := func(_ context.Context, _ *cloakroom.Session, w http.ResponseWriter) {
		w.Header().Set("Cache-Control", "public, s-maxage=60, max-age=5")
	}
	equal(t, site.request(cookie, shared).Header.Get("Set-Cookie"), "")
	equal(t, site.request(cookie, read).Header.Get("Set-Cookie"), cookie.Raw)
	equal(t, site.request(cookie, read).Header.Get("Set-Cookie"), "")
	renewed := site.request(cookie, func(ctx context.Context, s *cloakroom.Session, w http.ResponseWriter) {
		shared(ctx, s, w)
		w.Header().Set("CDN-Cache-Control", "max-age=60")
		s.Renew(ctx)
	})
	equal(t, []string{renewed.Header.Get("Cache-Control"), renewed.Header.Get("CDN-Cache-Control")},
		[]string{"max-age=5, private", ""})
	site.server.Advance(time.Hour)
	equal(t, site.sees(renewed.Cookies()[0]), []string{""})
}

func TestOnlyARememberedLoginOutlastsTheBrowser(t *testing.T) {
	site := start(t, cloakroom.Options{EndsWithBrowser: true})
	cookie := site.login(nil)
	equal(t, cookie.MaxAge, 0)
	equal(t, site.request(cookie, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		equal(t, errors.Join(s.LoginFor(ctx, "ana", time.Hour), s.Reauth(ctx), s.Renew(ctx)), nil)
	}).Cookies()[0].MaxAge, 3600)
}

func TestStreamSavesLateChangesButGetsNoNewID(t *testing.T) {
	site := start(t, cloakroom.Options{})
	cookie := site.login(nil)
	site.request(cookie, func(ctx context.Context, s *cloakroom.Session, w http.ResponseWriter) {
		equal(t, http.NewResponseController(w).Flush(), nil)
		equal(t, []error{s.Set("late", 1), s.Login(ctx, "bob"), s.Renew(ctx)},
			[]error{nil, cloakroom.ErrNoCookie, cloakroom.ErrNoCookie})
	})
	equal(t, site.sees(cookie), []string{"ana", "late"})
	site.request(nil, func(_ context.Context, s *cloakroom.Session, w http.ResponseWriter) {
		io.WriteString(w, "page")
		equal(t, s.Set("late", 1), cloakroom.ErrNoCookie)
	})
}

func TestFailedSaveReplacesThePage(t *testing.T) {
	site := start(t, cloakroom.Options{})
	site.do("SESSION.POLICY", "shop", "SET", "max-bytes", 200)
	response := site.request(site.login(nil), func(_ context.Context, s *cloakroom.Session, w http.ResponseWriter) {
		s.Set("large", make([]byte, 200))
		w.Header().Set("Cache-Control", "public")
		io.WriteString(w, "saved")
	})
	body, _ := io.ReadAll(response.Body)
	equal(t, []any{response.StatusCode, string(body), response.Header.Get("Cache-Control")},
		[]any{500, "Internal Server Error\n", ""})
}

func TestErrorPageOfAPanicCarriesTheNewID(t *testing.T) {
	site, w := start(t, cloakroom.Options{}), httptest.NewRecorder()
	defer func() { equal(t, []any{recover(), site.sees(w.Result().Cookies()[0])}, []any{"late", []string{"ana"}}) }()
	site.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		cloakroom.From(r.Context()).Login(r.Context(), "ana")
		panic("late")
	})).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
}

func TestCanceledContextStopsACallButNotTheSave(t *testing.T) {
	site := start(t, cloakroom.Options{})
	cookie := site.login(nil)
	ctx, cancel := context.WithCancel(t.Context())
	r := httptest.NewRequestWithContext(ctx, "GET", "/", nil)
	r.AddCookie(cookie)
	site.serve(r, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		cancel()
		_, err := site.Devices(ctx, "ana")
		equal(t, []any{errors.Is(err, context.Canceled), s.Set("cart", 1)}, []any{true, nil})
	})
	equal(t, site.sees(cookie), []string{"ana", "cart"})
}

func TestBearerIDIsOnlyForClientsThatAreNoBrowsers(t *testing.T) {
	site := start(t, cloakroom.Options{Bearer: true})
	const browser, app = "Mozilla/5.0", "okhttp/4.12"
	for _, each := range []struct {
		agent, header, value string
		isBearer             bool
	}{
		{app, "X-Phone", "1", true},
		{app, "Cookie", "session=x", true},
		{app, "Cookie", "session.guest=x", true},
		{app, "Origin", "null", false},
		{app, "Sec-Fetch-Site", "none", false},
		{browser, "Cookie", "theme=dark", true},
		{browser, "Cookie", "session=x", false},
		{browser, "Cookie", "session=", false},
		{browser, "Cookie", `theme=dark; session="`, false},
		{browser, "Cookie", "session.guest=x", false},
	} {
		r := httptest.NewRequest("POST", "/", nil)
		r.Header = http.Header{"Authorization": {"Bearer none"}, "User-Agent": {each.agent}, each.header: {each.value}}
		response := site.serve(r, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
			equal(t, []any{each, s.IsBearer(), s.Login(ctx, "ana")}, []any{each, each.isBearer, nil})
		})
		equal(t, []bool{response.Header.Get("Session-Token") != "", len(response.Cookies()) == 0},
			[]bool{each.isBearer, each.isBearer})
	}
}

func TestBearerRequestLeavesTheCookieInItsJarAlone(t *testing.T) {
	site := start(t, cloakroom.Options{Bearer: true})
	cookie := site.login(map[string]any{"cart": 1})
	bobs := cloakroomtest.Login(t, site.Manager, "bob", nil).Value
	for token, user := range map[string]string{"none": "", strings.Repeat("x", 35): "", bobs: "bob"} {
		r := httptest.NewRequest("POST", "/", nil)
		r.Header.Set("Authorization", "Bearer "+token)
		r.AddCookie(cookie)
		response := site.serve(r, func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
			equal(t, []any{s.User(), len(s.Keys())}, []any{user, 0})
			equal(t, errors.Join(s.Logout(ctx), s.Set("language", "fr")), nil)
		})
		equal(t, len(response.Cookies()), 0)
	}
	equal(t, site.sees(cookie), []string{"ana", "cart"})
}

// net/http deletes the files of the original request's MultipartForm.
func TestOuterMiddlewareSeesTheRouteAndTheUploadEvenAfterAPanic(t *testing.T) {
	site := start(t, cloakroom.Options{})
	mux := http.NewServeMux()
	mux.HandleFunc("POST /albums/{album}/{path...}", func(_ http.ResponseWriter, r *http.Request) {
		equal(t, r.ParseMultipartForm(0), nil)
		panic("late")
	})
	form := "--edge\r\nContent-Disposition: form-data; name=photo; filename=a.jpg\r\n\r\ndata\r\n--edge--\r\n"
	r := httptest.NewRequest("POST", "/albums/7/a/b?size=2", strings.NewReader(form))
	r.Header.Set("Content-Type", "multipart/form-data; boundary=edge")
	defer func() {
		equal(t, recover(), "late")
		equal(t, []string{r.Pattern, r.PathValue("album"), r.PathValue("path"), r.Form.Get("size")},
			[]string{"POST /albums/{album}/{path...}", "7", "a/b", "2"})
		if r.MultipartForm == nil {
			t.Fatal("the upload stays on disk")
		}
		equal(t, r.MultipartForm.RemoveAll(), nil)
	}()
	site.Handler(mux).ServeHTTP(httptest.NewRecorder(), r)
}

func TestChangingTheSecretLogsNobodyOut(t *testing.T) {
	site := start(t, cloakroom.Options{Secret: []byte("old")})
	logIn := func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		equal(t, s.Login(ctx, "ana"), nil)
	}
	anonymous := site.request(nil, func(_ context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
		s.Set("cart", 1)
	}).Cookies()[0]
	cookie := site.request(anonymous, logIn).Cookies()[0]
	for _, secret := range []string{"new", ""} {
		site.Manager = cloakroom.New(site.server.Client, cloakroom.Options{Namespace: "shop", Secret: []byte(secret)})
		repeated := site.request(anonymous, logIn).Cookies()[0] // The same form reaches a worker with this secret.
		equal(t, site.sees(repeated)[0], "ana")
		equal(t, site.sees(cookie), []string{"ana", "cart"})
		cookie = site.request(cookie, logIn).Cookies()[0]
		equal(t, site.sees(cookie), []string{"ana", "cart"})
	}
}

func TestInvalidOptionsPanic(t *testing.T) {
	client := redis.NewClient(&redis.Options{}) // It never connects.
	defer client.Close()
	for _, options := range []cloakroom.Options{{}, {Namespace: "shop", Lifetime: 1800},
		{Namespace: "shop", Cookie: http.Cookie{Name: "a b"}},
		{Namespace: "shop", TakeOver: &cloakroom.TakeOver{Since: time.Now()}},
		{Namespace: "shop", TakeOver: &cloakroom.TakeOver{Since: time.Now().Add(time.Hour), Decode: cloakroom.FromSCS("user")}},
		{Namespace: "shop", TakeOver: &cloakroom.TakeOver{Decode: cloakroom.FromSCS("user")}}} {
		func() {
			defer func() { equal(t, recover() != nil, true) }()
			cloakroom.New(client, options)
		}()
	}
}

func TestClusterClientFindsTheNewPrimary(t *testing.T) {
	s := start(t, cloakroom.Options{})
	cookie := s.login(nil)
	var hasFailedOver atomic.Bool
	client := redis.NewClusterClient(&redis.ClusterOptions{
		ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) {
			node := redis.ClusterNode{Addr: "127.0.0.1:0"}
			if hasFailedOver.Load() {
				node.Addr = s.server.Client.Options().Addr
			}
			return []redis.ClusterSlot{{End: 16383, Nodes: []redis.ClusterNode{node}}}, nil
		},
	})
	defer client.Close()
	client.ForEachMaster(t.Context(), func(context.Context, *redis.Client) error { return nil })
	hasFailedOver.Store(true)
	s.Manager = cloakroom.New(client, cloakroom.Options{Namespace: "shop"})
	for pages := 1; s.sees(cookie) == nil; pages++ {
		if pages == 5 {
			t.Fatal("the store still dials the old primary")
		}
	}
}
