package cloakroom

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	retryPeriod = 3 * time.Second // for how long a command that fails is sent again
	retryPause  = 20 * time.Millisecond
)

// call runs a command, and repeats it after a failure where that is safe. A nil reply is no error.
// An argument can be a nested []any, or an [optional].
func (s *Store) call(ctx context.Context, args ...any) (any, error) {
	return s.callAfter(ctx, nil, args...)
}

// callAfter is like call, but begins each attempt with the command first, unless that is nil. The
// result is good only for its error. If first fails, the other command may still run.
func (s *Store) callAfter(ctx context.Context, first []any, args ...any) (any, error) {
	attempts := retryState{command: args[0].(string), began: time.Now()}
	for {
		cmd := redis.NewCmd(ctx, flatten(make([]any, 0, 16), args, attempts.omitsOptional)...)
		var err error
		if first == nil {
			err = s.sendOnce(ctx, cmd)
		} else {
			err = s.sendBoth(ctx, redis.NewCmd(ctx, first...), cmd)
		}
		if err == nil {
			return attempts.result(cmd.Val()), nil
		}
		if isNilReply(err) {
			return nil, nil
		}

		failure := classifyFailure(err)
		attempts.recordFailure(failure, isBrokenConnection(err))
		if !attempts.mayRepeat(failure) || ctx.Err() != nil {
			return nil, commandError(attempts.command, err)
		}
		time.Sleep(retryPause)
	}
}

// sendOnce makes one attempt.
func (s *Store) sendOnce(ctx context.Context, cmd *redis.Cmd) error {
	ctx, cancel := s.withTimeout(ctx)
	defer cancel()
	if cluster, ok := s.client.(*redis.ClusterClient); ok {
		return s.sendInCluster(ctx, cluster, cmd)
	}
	return s.client.Process(ctx, sentOnce{Cmd: cmd})
}

// sendBoth makes one attempt of two commands. They share a round trip, except with a cluster client,
// whose pipelines take no detour around a silent primary.
func (s *Store) sendBoth(ctx context.Context, first, second *redis.Cmd) error {
	client, isPlain := s.client.(*redis.Client)
	if !isPlain {
		if err := s.sendOnce(ctx, first); err != nil && !isNilReply(err) {
			return err
		}
		return s.sendOnce(ctx, second)
	}
	ctx, cancel := s.withTimeout(ctx)
	defer cancel()
	pipeline := client.Pipeline()
	pipeline.Process(ctx, sentOnce{Cmd: first})
	pipeline.Process(ctx, sentOnce{Cmd: second})
	_, err := pipeline.Exec(ctx)
	return err
}

// withTimeout limits an attempt's wait for a connection to one of the client's timeouts. go-redis
// would dial a silent machine five times. The deadline also ends the wait for the reply only if the
// client has ContextTimeoutEnabled.
func (s *Store) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if timeout := timeoutOf(s.client); timeout > 0 {
		return context.WithTimeout(ctx, timeout)
	}
	return ctx, func() {}
}

// timeoutOf returns the longer of a client's timeouts for dialing and reading, or 0 if it lacks one.
func timeoutOf(client redis.UniversalClient) time.Duration {
	var dial, read time.Duration
	switch client := client.(type) {
	case *redis.Client:
		dial, read = client.Options().DialTimeout, client.Options().ReadTimeout
	case *redis.ClusterClient:
		dial, read = client.Options().DialTimeout, client.Options().ReadTimeout
	}
	if min(dial, read) <= 0 {
		return 0
	}
	return max(dial, read)
}

// retryState is what call remembers between the attempts to run one command.
type retryState struct {
	command       string
	omitsOptional bool      // whether the next attempt leaves out each [optional]
	began         time.Time // when retryPeriod began
	hasFailed     bool
	mayHaveRun    bool // whether the reply to an earlier attempt was lost
}

// recordFailure prepares the next attempt.
//
// The time that the first attempt has waited counts towards retryPeriod, or a page would wait twice
// for a silent server. It does not count if the connection has broken, since a load balancer takes
// seconds to close those of a silent primary. Nor does it for a new id, whose request must learn
// whether it was stored.
func (r *retryState) recordFailure(failure failureKind, isBroken bool) {
	if !r.hasFailed && (isBroken || r.command == "SESSION.ROTATE") {
		r.began = time.Now()
	}
	r.hasFailed = true
	if failure != failureUncertain {
		return
	}
	r.mayHaveRun = true
	if r.command == "SESSION.ROTATE" {
		// The server may have replaced the id before its reply was lost. It accepts the same
		// rotation again and applies it only once, but only without noReuse.
		// See the rule "a lost reply logs nobody out".
		r.omitsOptional = true
	}
}

// mayRepeat reports whether the command can be sent again after such a failure.
func (r *retryState) mayRepeat(failure failureKind) bool {
	if time.Since(r.began) > retryPeriod {
		return false
	}
	switch failure {
	case failureTemporary:
		return true
	case failureUncertain:
		return mayRunTwice(r.command)
	default:
		return false
	}
}

func mayRunTwice(command string) bool {
	// A second INCR would count twice, and a second REVOKE could end a later login.
	return command != "SESSION.INCR" && command != "SESSION.REVOKE"
}

// result returns the command's result, given the reply to its last attempt.
func (r *retryState) result(reply any) any {
	if r.mayHaveRun && r.command == "SESSION.DESTROY" {
		// If the attempt whose reply was lost has ended the session, the last one has counted 0.
		// The caller would conclude that another request had ended it.
		return int64(1)
	}
	return reply
}

// failureKind tells whether a failed command can be sent again.
type failureKind int

const (
	failurePermanent failureKind = iota // the server would give the same reply
	failureTemporary                    // the command has not run, and may succeed in a moment
	failureUncertain                    // the command may have run, as when its reply is lost
)

var (
	// temporaryReplies begin the errors of a server that is starting, failing over or overloaded.
	temporaryReplies = []string{
		"LOADING ", "TRYAGAIN ", "CLUSTERDOWN ", "MASTERDOWN ", "READONLY ", "STALE ", "BUSY ",
		"MOVED ", "ASK ", "NOREPLICAS Not enough good replicas", "ERR max number of clients",
	}
	// uncertainReplies begin the errors of a server that does not know the outcome itself. They
	// count as a lost reply on purpose: a failover usually ends within retryPeriod, and the next
	// attempt then gets a definite answer.
	//
	// Any other NOREPLICAS than the one above is in neither list. The primary has applied that
	// write, but its replicas have not confirmed it. The caller gets the error, which is no refusal.
	uncertainReplies = []string{"UNCERTAIN", "PARTIAL"}
)

func classifyFailure(err error) failureKind {
	if hasNoPrimary(err) {
		return failureTemporary
	}
	if reply, ok := errors.AsType[redis.Error](err); ok {
		return classifyErrorReply(reply.Error())
	}
	if network, ok := errors.AsType[*net.OpError](err); ok && network.Op == "dial" {
		return failureTemporary
	}
	if errors.Is(err, redis.ErrPoolTimeout) || errors.Is(err, redis.ErrClusterTopologyUnhealthy) {
		return failureTemporary
	}
	return failureUncertain
}

// isBrokenConnection reports whether the other end has closed or reset the connection.
func isBrokenConnection(err error) bool {
	if network, ok := errors.AsType[*net.OpError](err); ok {
		return network.Op != "dial" && !network.Timeout()
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

func classifyErrorReply(reply string) failureKind {
	beginsReply := func(prefix string) bool { return strings.HasPrefix(reply, prefix) }
	switch {
	case unsupportedReply.MatchString(reply):
		return failurePermanent
	case slices.ContainsFunc(uncertainReplies, beginsReply):
		return failureUncertain
	case slices.ContainsFunc(temporaryReplies, beginsReply):
		return failureTemporary
	default:
		return failurePermanent
	}
}

// hasNoPrimary recognizes the error of a failover client whose sentinels know no primary.
func hasNoPrimary(err error) bool {
	return strings.Contains(err.Error(), "redis: all sentinels")
}

// isNilReply reports whether the server has replied nil. A failover client wraps the nil reply of
// a sentinel in its error, and that must not look like a missing session.
func isNilReply(err error) bool {
	return errors.Is(err, redis.Nil) && !hasNoPrimary(err)
}

// sentOnce keeps go-redis from resending a command, which it does by default.
type sentOnce struct{ *redis.Cmd }

func (sentOnce) NoRetry() bool { return true }

// optional is a flag that the repetition of a command may leave out. See recordFailure.
type optional string

// flatten appends args to flat, with the contents of each nested list in its place.
func flatten(flat, args []any, omitsOptional bool) []any {
	for _, arg := range args {
		switch arg := arg.(type) {
		case optional:
			if !omitsOptional {
				flat = append(flat, string(arg))
			}
		case []any:
			flat = flatten(flat, arg, omitsOptional)
		default:
			flat = append(flat, arg)
		}
	}
	return flat
}
