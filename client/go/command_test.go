package cloakroom_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
	"github.com/redis/go-redis/v9"
)

// interceptor is a connection on which answer may reply to a command in place of the server.
type interceptor struct {
	net.Conn
	answer func(command []byte) string
	mu     sync.Mutex
	reply  bytes.Buffer
}

func (c *interceptor) Write(command []byte) (int, error) {
	reply := c.answer(command)
	if reply == "" {
		return c.Conn.Write(command)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reply.WriteString(reply)
	return len(command), nil
}

func (c *interceptor) Read(b []byte) (int, error) {
	c.mu.Lock()
	count, _ := c.reply.Read(b)
	c.mu.Unlock()
	if count > 0 {
		return count, nil
	}
	return c.Conn.Read(b)
}

// faults stand between a client and the test's server, which also plays the sentinel.
type faults struct {
	address        string
	reply          string       // for every other session command, unless it is ""
	only           string       // unless it is "", commands without this word pass and are not counted
	commands       atomic.Int64 // counts the session commands
	refusedDials   atomic.Int64 // how many of the next connections fail
	unknownPrimary atomic.Int64 // how often the sentinel will know no primary
}

func (f *faults) dial(_ context.Context, network, _ string) (net.Conn, error) {
	if f.refusedDials.Add(-1) >= 0 {
		return nil, &net.OpError{Op: "dial", Net: network, Err: errors.New("connection refused")}
	}
	conn, err := net.Dial(network, f.address)
	return &interceptor{Conn: conn, answer: f.answer}, err
}

func (f *faults) answer(command []byte) string {
	switch {
	case bytes.Contains(command, []byte("SESSION.")):
		if bytes.Contains(command, []byte(f.only)) && f.commands.Add(1)%2 == 1 {
			return f.reply
		}
	case bytes.Contains(command, []byte("get-master-addr-by-name")):
		if f.unknownPrimary.Add(-1) >= 0 {
			return "*-1\r\n"
		}
		host, port, _ := net.SplitHostPort(f.address)
		return fmt.Sprintf("*2\r\n+%s\r\n+%s\r\n", host, port)
	case bytes.Contains(command, []byte("sentinels")):
		return "*0\r\n"
	}
	return ""
}

// behind returns the site with a client of that kind, whose connections have the faults.
func (s site) behind(f *faults, kind string) site {
	f.address = s.server.Client.Options().Addr
	var client redis.UniversalClient
	switch kind {
	case "single":
		client = redis.NewClient(&redis.Options{Dialer: f.dial, DialerRetries: 1})
	case "failover":
		client = redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "main", SentinelAddrs: []string{f.address},
			Dialer: f.dial, DialerRetries: 1})
	case "cluster":
		slots := []redis.ClusterSlot{{End: 16383, Nodes: []redis.ClusterNode{{Addr: f.address}}}}
		client = redis.NewClusterClient(&redis.ClusterOptions{Dialer: f.dial, DialerRetries: 1,
			ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) { return slots, nil }})
	}
	s.t.Cleanup(func() { client.Close() })
	s.Manager = cloakroom.New(client, cloakroom.Options{Namespace: "shop"})
	return s
}

func TestCommandThatHasNotRunIsRepeated(t *testing.T) {
	direct := start(t, cloakroom.Options{})
	for _, kind := range []string{"single", "failover", "cluster"} {
		for _, reply := range []string{"LOADING the data", "CLUSTERDOWN no primary", "MASTERDOWN no link", "BUSY a script",
			"READONLY a replica", "STALE a replica", "NOREPLICAS Not enough good replicas to write.",
			"ERR max number of clients reached"} {
			site := direct.behind(&faults{reply: "-" + reply + "\r\n"}, kind)
			response := site.request(direct.login(nil), func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
				count, counted := s.Increment(ctx, "count", 1)
				devices, ended := site.EndAllDevices(ctx, "ana")
				equal(t, []any{kind, reply, count, devices, errors.Join(counted, ended)}, []any{kind, reply, int64(1), 1, nil})
			})
			equal(t, []any{kind, reply, response.StatusCode}, []any{kind, reply, 200})
			direct.do("TEST.RESET")
		}
	}
}

func TestLogoutEverywhereWaitsForAConnection(t *testing.T) {
	direct := start(t, cloakroom.Options{})
	for _, kind := range []string{"single", "failover", "cluster"} {
		direct.login(nil)
		f := &faults{}
		f.refusedDials.Store(8)
		count, err := direct.behind(f, kind).EndAllDevices(t.Context(), "ana")
		equal(t, []any{kind, count, err}, []any{kind, 1, nil})
		direct.do("TEST.RESET")
	}
}

// go-redis wraps the sentinel's nil reply in its error, where it looks like a missing session.
func TestSentinelThatKnowsNoPrimaryLogsNobodyOut(t *testing.T) {
	direct := start(t, cloakroom.Options{})
	f := &faults{}
	f.unknownPrimary.Store(3)
	equal(t, direct.behind(f, "failover").sees(direct.login(nil)), []string{"ana"})
}

func TestCommandThatMayHaveRunIsRepeatedOnlyIfThatIsSafe(t *testing.T) {
	direct := start(t, cloakroom.Options{})
	for _, reply := range []string{"-UNCERTAIN the primary died\r\n", "-PARTIAL a shard is away\r\n"} {
		site := direct.behind(&faults{reply: reply}, "single")
		_, listed := site.Devices(t.Context(), "ana")
		_, ended := site.EndAllDevices(t.Context(), "ana")
		equal(t, []bool{listed == nil, ended == nil}, []bool{true, false})
	}
}

const needsUpgrade = ". This needs Cloakroom 0.7.0 or later on all nodes"

func TestUnsupportedCommandNamesTheVersionAndIsNotRepeated(t *testing.T) {
	direct := start(t, cloakroom.Options{})
	for _, reply := range []string{
		"ERR unknown option 'WITHTTL', must be one of: NS",
		"ERR unknown command 'SESSION.LIST', with args beginning with: (redacted)",
		"ERR AUTHAGE needs version 0.5.0 on all nodes: upgrade 127.0.0.1:7001",
		"PARTIAL Some shards have answered, but shard 1 replied: ERR unknown option 'REASON'",
	} {
		f := &faults{reply: "-" + reply + "\r\n"}
		_, err := direct.behind(f, "single").Devices(t.Context(), "ana")
		equal(t, []any{fmt.Sprint(err), f.commands.Load()}, []any{"cloakroom: " + reply + needsUpgrade, int64(1)})
	}
}

const proxyHint = ". A proxy that passes only Redis's commands, such as twemproxy, cannot serve this store"

func TestRedisAndItsProxiesAreToldFromCloakroom(t *testing.T) {
	direct := start(t, cloakroom.Options{})
	for _, reply := range []string{
		"ERR unknown command 'SESSION.LIST', with args beginning with: 'shop' 'ana' ",
		"unsupported command 'session.list'",
		"ERR Unsupported command",
	} {
		_, err := direct.behind(&faults{reply: "-" + reply + "\r\n"}, "single").Devices(t.Context(), "ana")
		equal(t, fmt.Sprint(err), "cloakroom: ERR SESSION.LIST is unknown: this is not a Cloakroom server"+proxyHint)
	}
}

// twemproxy closes the connection when it reads a command that it does not know.
func TestOnlyAConnectionThatClosesWithoutAReplyHintsAtAProxy(t *testing.T) {
	for name, peer := range map[string]func(net.Conn){
		"closing": func(conn net.Conn) { conn.Read(make([]byte, 4096)); conn.Close() },
		"silent":  func(conn net.Conn) { io.Copy(io.Discard, conn) },
		"refused": nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			equal(t, err, nil)
			defer listener.Close()
			go func() {
				for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
					go peer(conn)
				}
			}()
			options := &redis.Options{Addr: listener.Addr().String(), DialerRetries: 1}
			switch name {
			case "silent":
				options.ReadTimeout = 50 * time.Millisecond
			case "refused":
				f := &faults{}
				f.refusedDials.Store(math.MaxInt64)
				options.Dialer = f.dial
			}
			client := redis.NewClient(options)
			defer client.Close()
			_, err = cloakroom.New(client, cloakroom.Options{Namespace: "shop"}).EndAllDevices(t.Context(), "ana")
			equal(t, []bool{err != nil, strings.HasSuffix(fmt.Sprint(err), proxyHint)}, []bool{true, name == "closing"})
		})
	}
}

func TestLoginNeedsAServerWithExplainButNoPermissionForIt(t *testing.T) {
	direct := start(t, cloakroom.Options{})
	replaceLogin := func(s site) (err error) {
		s.request(direct.login(nil), func(ctx context.Context, s *cloakroom.Session, _ http.ResponseWriter) {
			err = s.Login(ctx, "bob")
		})
		return err
	}
	denied := &faults{only: "EXPLAIN", reply: "-NOPERM no\r\n"}
	site := direct.behind(denied, "single")
	equal(t, errors.Join(replaceLogin(site), replaceLogin(site)), nil)
	equal(t, denied.commands.Load(), int64(1))

	unknown := &faults{only: "EXPLAIN",
		reply: "-ERR unknown command 'SESSION.EXPLAIN', with args beginning with: (redacted)\r\n"}
	equal(t, strings.HasSuffix(fmt.Sprint(replaceLogin(direct.behind(unknown, "single"))), needsUpgrade), true)
}
