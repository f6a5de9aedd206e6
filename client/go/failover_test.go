package cloakroom_test

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"github.com/redis/go-redis/v9"
)

// freePort leaves a connection in TIME_WAIT, which keeps the kernel from giving the port to another test.
func freePort(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if client, err := net.Dial("tcp", listener.Addr().String()); err == nil {
		defer client.Close()
		if accepted, err := listener.Accept(); err == nil {
			accepted.Close()
		}
	}
	return strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)
}

func waitFor(t *testing.T, holds func() bool) {
	t.Helper()
	for giveUpAt := time.Now().Add(time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(giveUpAt) {
			t.Fatal("the condition has not come true")
		}
	}
}

// shard is a primary and two replicas.
type shard struct {
	addresses []string // for cluster-aware clients
	primary   *os.Process
	admin     *redis.Client // of the primary
}

func startShard(t *testing.T) (s shard) {
	var join []string
	for range 3 {
		awarePort, linkPort := freePort(t), freePort(t)
		server := exec.CommandContext(t.Context(), cmp.Or(os.Getenv("CLOAKROOM_SERVER"), "cloakroom-server"),
			append([]string{"--bind", "127.0.0.1", "--port", freePort(t), "--dir", t.TempDir(), "--cluster-enabled", "yes",
				"--cluster-port", linkPort, "--cluster-client-port", awarePort}, join...)...)
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { server.Wait() })
		s.addresses = append(s.addresses, "127.0.0.1:"+awarePort)
		if join == nil {
			join = []string{"--cluster-join", "127.0.0.1:" + linkPort}
			s.primary, s.admin = server.Process, redis.NewClient(&redis.Options{Addr: s.addresses[0], PoolSize: 1})
			t.Cleanup(func() { s.admin.Close() })
			waitFor(t, func() bool { return s.admin.Do(t.Context(), "CLUSTER", "CREATE").Err() == nil })
		}
	}
	waitFor(t, func() bool {
		type node struct {
			InSync bool `json:"in_step"`
			Voter  bool
		}
		var status struct{ Nodes []node }
		reply, _ := s.admin.Do(t.Context(), "CLUSTER", "STATUS").Text()
		return json.Unmarshal([]byte(reply), &status) == nil && slices.Equal(status.Nodes, slices.Repeat([]node{{true, true}}, 3))
	})
	return s
}

// readerAfter returns a site with a cluster client, and a user whose primary has just got the signal.
func readerAfter(t *testing.T, signal syscall.Signal, timeout time.Duration) (site, *http.Cookie) {
	shard := startShard(t)
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: shard.addresses, ReadTimeout: timeout})
	t.Cleanup(func() { client.Close() })
	site := site{Manager: cloakroom.New(client, cloakroom.Options{Namespace: "shop"}), t: t}
	cookie := site.login(nil)
	equal(t, shard.admin.Set(t.Context(), "last", "", 0).Err(), nil)
	equal(t, shard.admin.Wait(t.Context(), 2, 0).Err(), nil)
	equal(t, shard.primary.Signal(signal), nil)
	return site, cookie
}

func TestNoReadingPageFailsWhenThePrimaryIsKilled(t *testing.T) {
	t.Parallel()
	site, cookie := readerAfter(t, syscall.SIGKILL, 0)
	equal(t, site.sees(cookie), []string{"ana"})
}

// The first pages wait for the primary until the test ends.
func TestPagesAvoidASilentPrimaryBeforeAnyTimeout(t *testing.T) {
	t.Parallel()
	site, cookie := readerAfter(t, syscall.SIGSTOP, time.Hour)
	var works atomic.Bool
	waitFor(t, func() bool {
		go site.request(cookie, func(_ context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
			works.Store(s.User() == "ana")
		})
		return works.Load()
	})
	equal(t, site.sees(site.login(nil)), []string{"ana"})
}

func TestReadIsNotRepeatedAfterALongTimeout(t *testing.T) {
	t.Parallel()
	direct := start(t, cloakroom.Options{})
	cookie := direct.login(nil)
	var dials atomic.Int64
	silent := redis.NewClient(&redis.Options{ReadTimeout: 3100 * time.Millisecond,
		Dialer: func(context.Context, string, string) (net.Conn, error) {
			dials.Add(1)
			conn, _ := net.Pipe()
			return conn, nil
		}})
	defer silent.Close()
	direct.Manager = cloakroom.New(silent, cloakroom.Options{Namespace: "shop"})
	equal(t, []any{direct.request(cookie, read).StatusCode, dials.Load()}, []any{500, int64(1)})
}

// go-redis dials five times, and each attempt to reach a silent machine takes DialTimeout.
func TestDialsOfASilentMachineDoNotAddUp(t *testing.T) {
	t.Parallel()
	const timeout = 3100 * time.Millisecond
	direct := start(t, cloakroom.Options{})
	cookie := direct.login(nil)
	silent := redis.NewClient(&redis.Options{DialTimeout: timeout, ReadTimeout: timeout,
		Dialer: func(ctx context.Context, network, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, &net.OpError{Op: "dial", Net: network, Err: ctx.Err()}
		}})
	defer silent.Close()
	direct.Manager = cloakroom.New(silent, cloakroom.Options{Namespace: "shop"})
	began := time.Now()
	equal(t, []any{direct.request(cookie, read).StatusCode, time.Since(began) < 3*timeout}, []any{500, true})
}
