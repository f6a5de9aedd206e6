package cloakroom

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	suspectAfter  = time.Second      // how long a command waits before its primary becomes a suspect
	suspectPeriod = 15 * time.Second // how long a node stays one
)

// suspects are the nodes that have lately failed to answer. Commands for such a primary take a detour
// through a replica, which forwards them and follows a failover at once. go-redis does not: it waits
// for a silent node until its timeouts, even to learn of its successor.
type suspects struct {
	addresses sync.Map
	count     atomic.Int64
}

func (s *suspects) add(node *redis.Client) {
	address := node.Options().Addr
	if _, isKnown := s.addresses.LoadOrStore(address, true); isKnown {
		return
	}
	s.count.Add(1)
	time.AfterFunc(suspectPeriod, func() {
		s.addresses.Delete(address)
		s.count.Add(-1)
	})
}

func (s *suspects) contain(node *redis.Client) bool {
	if s.count.Load() == 0 {
		return false
	}
	_, isKnown := s.addresses.Load(node.Options().Addr)
	return isKnown
}

// detour returns a replica that is no suspect, or nil.
func (s *suspects) detour(cluster *redis.ClusterClient) *redis.Client {
	// With a canceled context, ForEachSlave uses the nodes that it knows, and asks none.
	canceled, cancel := context.WithCancel(context.Background())
	cancel()
	var found atomic.Pointer[redis.Client]
	cluster.ForEachSlave(canceled, func(_ context.Context, replica *redis.Client) error {
		if !s.contain(replica) {
			found.Store(replica)
		}
		return nil
	})
	return found.Load()
}

// sendInCluster sends a command to its primary, unless that is a suspect. After a failure it makes the
// client reload its map of slots, which go-redis does by itself only for commands that it may resend.
func (s *Store) sendInCluster(ctx context.Context, cluster *redis.ClusterClient, cmd *redis.Cmd) error {
	var err error
	if key, isForwarded := s.routeByKey(cmd); isForwarded {
		err = s.sendAroundSuspects(ctx, cluster, cmd, key)
	} else {
		err = cluster.Process(ctx, sentOnce{Cmd: cmd})
	}
	if err != nil && classifyFailure(err) != failurePermanent {
		cluster.ReloadState(ctx)
	}
	return err
}

// routeByKey tells go-redis where a session command has its token or user, and returns that key. Only
// session commands are forwarded by every node.
func (s *Store) routeByKey(cmd *redis.Cmd) (key string, isForwarded bool) {
	args := cmd.Args()
	if !strings.HasPrefix(args[0].(string), "SESSION.") {
		return "", false
	}
	position := 1
	if args[1] == s.namespace && args[0] != "SESSION.ANON" {
		position = 2
	}
	cmd.SetFirstKeyPos(int8(position))
	key, isForwarded = args[position].(string)
	return key, isForwarded
}

func (s *Store) sendAroundSuspects(ctx context.Context, cluster *redis.ClusterClient, cmd *redis.Cmd, key string) error {
	primary, err := cluster.MasterForKey(ctx, key)
	if err != nil {
		return cluster.Process(ctx, sentOnce{Cmd: cmd}) // It knows no slots yet, and reports why.
	}
	if s.suspects.contain(primary) {
		cluster.ReloadState(ctx)
		if replica := s.suspects.detour(cluster); replica != nil {
			return s.noteAnswer(ctx, replica, replica.Process(ctx, sentOnce{Cmd: cmd}))
		}
	}
	name := cmd.Args()[0].(string)
	attempt, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.AfterFunc(suspectAfter, func() {
		s.suspects.add(primary)
		// This ends only a wait for a connection, so a primary that is busy keeps those that it has.
		if mayRunTwice(name) && s.suspects.detour(cluster) != nil {
			cancel()
		}
	})
	defer timer.Stop()
	return s.noteAnswer(ctx, primary, cluster.Process(attempt, sentOnce{Cmd: cmd}))
}

// noteAnswer suspects a node that has not replied, unless the caller has left. It returns err.
func (s *Store) noteAnswer(ctx context.Context, node *redis.Client, err error) error {
	if err == nil {
		return nil
	}
	if _, isReply := errors.AsType[redis.Error](err); !isReply && !errors.Is(ctx.Err(), context.Canceled) {
		s.suspects.add(node)
	}
	return err
}
