package cloakroomtest_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"cloakroom.example/cloakroom.git/client/go/cloakroomtest"
)

// listServers starts servers, and leaves CLOAKROOM_TEST_URLS as the only way to get one.
func listServers(t *testing.T, count int) (servers []*cloakroomtest.Server) {
	t.Setenv("CLOAKROOM_TEST_URLS", "")
	var urls []string
	for range count {
		server := cloakroomtest.Start(t)
		servers = append(servers, server)
		urls = append(urls, "redis://"+server.Client.Options().Addr)
	}
	t.Setenv("CLOAKROOM_TEST_URLS", strings.Join(urls, ", "))
	t.Setenv("CLOAKROOM_SERVER", "/no/such/program")
	return servers
}

// impatient is a test that does not wait for a server, and only records its failure.
type impatient struct {
	testing.TB
	failure chan string
}

func (i impatient) Fatal(args ...any)                 { i.failure <- fmt.Sprint(args...); runtime.Goexit() }
func (i impatient) Fatalf(format string, args ...any) { i.Fatal(fmt.Sprintf(format, args...)) }

func (impatient) Context() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func failureOfStart(t *testing.T) string {
	test := impatient{t, make(chan string)}
	go func() {
		cloakroomtest.Start(test)
		test.failure <- ""
	}()
	return <-test.failure
}

func TestParallelTestsTakeTurnsOnEmptyServers(t *testing.T) {
	listServers(t, 2)
	done := make(chan bool)
	for range 6 {
		go func() {
			done <- t.Run("", func(t *testing.T) {
				client := cloakroomtest.Start(t).Client
				for want := range int64(20) {
					if count, err := client.Incr(t.Context(), "count").Result(); count != want+1 {
						t.Fatal("the server is shared, or was not emptied:", count, err)
					}
				}
			})
		}()
	}
	for range 6 {
		<-done
	}
}

func TestServerOfAnotherWorkerIsNotEmptied(t *testing.T) {
	other := listServers(t, 1)[0].Client.Conn()
	defer other.Close()
	other.ClientSetName(t.Context(), "cloakroom-test-worker")
	other.Set(t.Context(), "cart", "tea", 0)
	failure := failureOfStart(t)
	if !strings.Contains(failure, "in use") || other.Get(t.Context(), "cart").Val() != "tea" {
		t.Errorf("the failure is %q", failure)
	}
}

func TestURLCanHaveAPasswordThatNoFailureShows(t *testing.T) {
	client := listServers(t, 1)[0].Client
	client.Do(t.Context(), "ACL", "SETUSER", "tests", "on", ">hidden", "~*", "+@all")
	for start, works := range map[string]bool{"redis://tests:hidden@": true, "redis://other:hidden@": false, "redis://tests:hidden%@": false} {
		t.Setenv("CLOAKROOM_TEST_URLS", start+client.Options().Addr)
		failure := failureOfStart(t)
		if (failure == "") != works || strings.Contains(failure, "hidden") {
			t.Errorf("with %s, the failure is %q", start, failure)
		}
	}
}
