package main

import (
	"context"
	"net/http"
	"os"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"cloakroom.example/cloakroom.git/client/go/gorillastore"
	"github.com/boj/redistore"
	ginsessions "github.com/gin-contrib/sessions"
	ginredis "github.com/gin-contrib/sessions/redis"
	"github.com/gin-gonic/gin"
	"github.com/gorilla/sessions"
	echosession "github.com/labstack/echo-contrib/session"
	"github.com/labstack/echo/v4"
)

// The second key encrypts the cookie, so that its value differs at each save, whatever the time.
var (
	keyPair       = [][]byte{secret, secret}
	cookieOptions = ginsessions.Options{Path: "/", MaxAge: int(lifetime.Seconds()), HttpOnly: true}
)

// gorillaStore is gorillastore, or else redistore.
type gorillaStore struct {
	sessions.Store
	ours    *gorillastore.Store
	devices *cloakroom.Store
}

func newGorillaStore() gorillaStore {
	if !isOurs {
		usual, err := redistore.NewRediStore(8, "tcp", address, "", "", keyPair...)
		if err != nil {
			panic(err)
		}
		usual.Options = cookieOptions.ToGorillaOptions()
		return gorillaStore{Store: usual}
	}
	ours := gorillastore.New(connect(), dropInOptions(), keyPair...)
	if os.Getenv("OLD_COOKIES") == "1" {
		ours.SetMaxAge(0) // Signatures never expire, because libfaketime cannot set Go's clock back.
	}
	ours.Options = cookieOptions.ToGorillaOptions()
	return gorillaStore{Store: ours, ours: ours, devices: ours.Store}
}

// rolling saves each request's session first, which is how a site lets its visitors' reads extend it.
func (g gorillaStore) rolling(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if loaded, err := g.Get(r, "session"); err == nil {
			loaded.Save(r, w)
		}
		next.ServeHTTP(w, r)
	})
}

func (g gorillaStore) wrap(application http.Handler) http.Handler {
	if isRolling {
		application = g.rolling(application)
	}
	if g.ours == nil {
		return application
	}
	return g.ours.Handler(application)
}

// gorillaSession saves only after a change. With gin, it reads and writes through gin's session.
type gorillaSession struct {
	*sessions.Session
	store     gorillaStore
	w         http.ResponseWriter
	r         *http.Request
	gin       ginsessions.Session
	isChanged bool
}

func (s *gorillaSession) user() string {
	user, _ := s.get("user").(string)
	return user
}

func (s *gorillaSession) leave() error {
	s.unset("user")
	return nil
}

func (s *gorillaSession) get(key string) any {
	if s.gin != nil {
		return s.gin.Get(key)
	}
	return s.Values[key]
}

func (s *gorillaSession) set(key string, value any) error {
	s.isChanged = true
	if s.gin != nil {
		s.gin.Set(key, value)
	} else {
		s.Values[key] = value
	}
	return nil
}

func (s *gorillaSession) unset(key string) {
	s.isChanged = true
	if s.gin != nil {
		s.gin.Delete(key)
	} else {
		delete(s.Values, key)
	}
}

func (s *gorillaSession) setMaxAge(seconds int) {
	s.isChanged = true
	if s.gin != nil {
		options := cookieOptions
		options.MaxAge = seconds
		s.gin.Options(options)
	} else {
		s.Options.MaxAge = seconds
	}
}

func (s *gorillaSession) renew() error {
	s.setMaxAge(cookieOptions.MaxAge)
	if s.store.ours != nil {
		return s.store.ours.Renew(s.r, s.Session)
	}
	old := sessions.NewSession(s.store, s.Name()) // Its MaxAge is 0, so a save deletes it.
	old.ID = s.ID
	s.ID = ""
	return s.store.Save(s.r, discard{}, old)
}

type discard struct{ http.ResponseWriter }

func (discard) Header() http.Header { return http.Header{} }

func (s *gorillaSession) login(user string, remember time.Duration) error {
	if err := s.renew(); err != nil {
		return err
	}
	if remember > 0 {
		s.setMaxAge(int(remember.Seconds()))
	}
	return setLogin(s, user)
}

func (s *gorillaSession) endsIn() (time.Duration, error) { return s.store.ours.EndsIn(s.r, s.Name()) }

func (s *gorillaSession) logout() error {
	s.setMaxAge(-1)
	return nil
}

func (s *gorillaSession) save() error {
	if s.gin != nil {
		return s.gin.Save()
	}
	if s.isChanged {
		return s.Save(s.r, s.w)
	}
	return nil
}

type ownKey int

func (s *gorillaSession) call(name, key string, value any) (any, error) {
	switch name {
	case "all":
		return s.Values, nil
	case "id", "status":
		return []bool{s.IsNew, s.ID == ""}, nil
	case "pop":
		s.unset(key)
		return s.Flashes(), nil
	case "push":
		s.AddFlash(value)
		s.Values[ownKey(len(s.Values))] = value
		s.unset("")
	case "clear":
		clear(s.Values)
		s.unset("")
	case "save":
		return nil, s.save()
	case "hours":
		s.setMaxAge(3600 * value.(int))
	}
	return nil, nil
}

func gorillaSite() http.Handler {
	store := newGorillaStore()
	return store.wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		serve(w, r, store.devices, func() (session, context.Context, error) {
			loaded, err := store.Get(r, "session")
			return &gorillaSession{Session: loaded, store: store, w: w, r: r}, r.Context(), err
		})
	}))
}

func ginSite() http.Handler {
	gin.SetMode(gin.ReleaseMode)
	store := newGorillaStore()
	router := gin.New()
	var inner ginsessions.Store = gorillastore.Gin[ginsessions.Options]{Store: store.ours}
	if !isOurs {
		inner, _ = ginredis.NewStore(8, "tcp", address, "", "", keyPair...)
	}
	inner.Options(cookieOptions)
	router.Use(ginsessions.Sessions("session", inner))
	router.GET("/:page", func(c *gin.Context) {
		serve(c.Writer, c.Request, store.devices, func() (session, context.Context, error) {
			loaded, err := inner.Get(c.Request, "session") // gin's own session would only log the error.
			return &gorillaSession{Session: loaded, store: store, w: c.Writer, r: c.Request,
				gin: ginsessions.Default(c)}, c.Request.Context(), err
		})
	})
	return store.wrap(router)
}

func echoSite() http.Handler {
	store := newGorillaStore()
	router := echo.New()
	router.Use(echosession.Middleware(store.Store))
	router.GET("/:page", func(c echo.Context) error {
		serve(c.Response(), c.Request(), store.devices, func() (session, context.Context, error) {
			loaded, err := echosession.Get("session", c)
			return &gorillaSession{Session: loaded, store: store, w: c.Response(), r: c.Request()},
				c.Request().Context(), err
		})
		return nil
	})
	return store.wrap(router)
}
