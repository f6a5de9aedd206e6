package cloakroomtest

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// A connection with this name reserves a server. The helpers of the other languages use the same name.
const workerName = "cloakroom-test-worker"

// claimAny reserves one of the servers until the test ends, and empties it. It waits for a free one,
// because go test runs packages in parallel.
func claimAny(t testing.TB, urls []string) *redis.Client {
	t.Helper()
	var clients []*redis.Client
	for _, url := range urls {
		options, err := redis.ParseURL(url)
		if err != nil { // The error would quote the password.
			t.Fatal("CLOAKROOM_TEST_URLS must hold URLs such as redis://127.0.0.1:6379")
		}
		client := redis.NewClient(options)
		t.Cleanup(func() { client.Close() })
		clients = append(clients, client)
	}
	giveUp := time.After(15 * time.Second)
	for {
		for _, client := range clients {
			isClaimed, err := claim(t, client)
			if err != nil {
				t.Fatalf("cannot use the test server %s: %v", client.Options().Addr, err)
			}
			if isClaimed {
				return client
			}
		}
		select {
		case <-time.After(rand.N(50 * time.Millisecond)):
			continue
		case <-giveUp:
		case <-t.Context().Done():
		}
		t.Fatal("tests cannot share a server, and all of CLOAKROOM_TEST_URLS are in use. " +
			"Add URLs, or run go test with -p 1 -parallel 1")
	}
}

// claim reserves a server until the test ends, and empties it. It returns false if the server is in use.
func claim(t testing.TB, client *redis.Client) (bool, error) {
	ctx := context.Background()
	conn := client.Conn()
	release := func() {
		conn.ClientSetName(ctx, "") // The server may be slow to notice a closed connection.
		conn.Close()
	}
	isClaimed, err := reserveAndReset(ctx, conn)
	if !isClaimed {
		release()
		return false, err
	}
	t.Cleanup(release)
	return true, nil
}

// reserveAndReset names the connection, and empties the server if no other has that name.
//
// Two tests may both find the server free, and both name their connections. At least the later one
// then counts two workers and withdraws. If both do, claimAny tries again after a random pause.
func reserveAndReset(ctx context.Context, conn *redis.Conn) (bool, error) {
	info, err := conn.Info(ctx, "server").Result()
	if err != nil {
		return false, err
	}
	if !strings.Contains(info, "\ntest_mode:1") {
		return false, errors.New("it is not in test mode, so tests do not empty it. Start cloakroom-server with --test-mode yes")
	}

	// A named connection would disturb the worker that has the server, so look first.
	workers, err := countWorkers(ctx, conn)
	if err != nil {
		return false, err
	}
	if workers > 0 {
		return false, nil
	}
	if err := conn.ClientSetName(ctx, workerName).Err(); err != nil {
		return false, err
	}
	workers, err = countWorkers(ctx, conn)
	if err != nil {
		return false, err
	}
	if workers > 1 {
		return false, nil
	}

	if err := conn.Do(ctx, "TEST.RESET").Err(); err != nil {
		return false, err
	}
	return true, nil
}

func countWorkers(ctx context.Context, conn *redis.Conn) (int, error) {
	list, err := conn.ClientList(ctx).Result()
	return strings.Count(list, " name="+workerName+" "), err
}
