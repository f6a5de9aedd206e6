// Package cloakroomtest gives each test an empty Cloakroom server, whose time it can advance.
package cloakroomtest

import (
	"bufio"
	"cmp"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"github.com/redis/go-redis/v9"
)

// Server is a server in test mode that belongs to one test.
type Server struct {
	Client *redis.Client
	t      testing.TB
	ahead  atomic.Int64
}

// Start returns an empty server for the rest of the test. If CLOAKROOM_TEST_URLS lists servers in
// test mode, it waits up to 15 seconds for a free one. Otherwise it runs the program in
// CLOAKROOM_SERVER, or cloakroom-server.
func Start(t testing.TB) *Server {
	t.Helper()
	urls := strings.Fields(strings.ReplaceAll(os.Getenv("CLOAKROOM_TEST_URLS"), ",", " "))
	if len(urls) > 0 {
		return &Server{Client: claimAny(t, urls), t: t}
	}
	output, err := startProcess(t)
	if err != nil {
		t.Fatalf("install cloakroom-server, or set CLOAKROOM_SERVER or CLOAKROOM_TEST_URLS: %v", err)
	}
	port := waitForPort(t, output)
	go io.Copy(io.Discard, output) // A full pipe would block the server.

	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port})
	t.Cleanup(func() { client.Close() })
	return &Server{Client: client, t: t}
}

// startProcess runs a server on a free port until the test ends, and returns its output.
func startProcess(t testing.TB) (io.Reader, error) {
	program := cmp.Or(os.Getenv("CLOAKROOM_SERVER"), "cloakroom-server")
	server := exec.Command(program,
		"--test-mode", "yes", "--port", "0", "--parent-pid", strconv.Itoa(os.Getpid()))
	output, err := server.StdoutPipe()
	if err != nil {
		return nil, err
	}
	server.Stderr = server.Stdout
	if err := server.Start(); err != nil {
		return nil, err
	}
	t.Cleanup(func() {
		server.Process.Kill()
		server.Wait()
	})
	return output, nil
}

// waitForPort logs a server's output until it is ready, and returns its port.
func waitForPort(t testing.TB, output io.Reader) string {
	t.Helper()
	lines := bufio.NewScanner(output)
	for lines.Scan() {
		_, port, isReady := strings.Cut(lines.Text(), "Ready to accept connections on port ")
		if isReady {
			return port
		}
		t.Log(lines.Text())
	}
	t.Fatal("cloakroom-server has ended")
	return ""
}

// Advance makes all sessions older.
func (s *Server) Advance(d time.Duration) {
	if err := s.Client.Do(s.t.Context(), "TEST.ADVANCE", d.Milliseconds()).Err(); err != nil {
		s.t.Fatal(err)
	}
	s.ahead.Add(int64(d))
}

// Now is a clock that follows Advance. Pass it as [cloakroom.Options.Now] to test cookie extension.
func (s *Server) Now() time.Time { return time.Now().Add(time.Duration(s.ahead.Load())) }

// Login logs a user in on a new device, without the application's login page, and returns the cookie.
func Login(t testing.TB, sessions *cloakroom.Manager, user string, values map[string]any) *http.Cookie {
	loginPage := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		s := cloakroom.From(r.Context())
		if err := s.Login(r.Context(), user); err != nil {
			t.Fatal(err)
		}
		for key, value := range values {
			if err := s.Set(key, value); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Save(r.Context()); err != nil {
			t.Fatal(err)
		}
	})
	response := httptest.NewRecorder()
	sessions.Handler(loginPage).ServeHTTP(response, httptest.NewRequest("POST", "/", nil))
	return response.Result().Cookies()[0]
}
