package cloakroom

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// The errors that an application may want to handle. Test for them with [errors.Is].
var (
	ErrSessionLimit = errors.New("cloakroom: the user has reached the session limit")
	ErrBlocked      = errors.New("cloakroom: the user is blocked")
	ErrNoSession    = errors.New("cloakroom: the session has ended")
	ErrNoCookie     = errors.New("cloakroom: a new id needs a cookie, but the headers have been sent")
	ErrRevoked      = errors.New("cloakroom: the user was logged out everywhere after the request began. " +
		"If another service has reset the password, call BeginLogin after that")
)

var publicErrors = map[string]error{"SESSLIMIT": ErrSessionLimit, "BLOCKED": ErrBlocked, "REVOKED": ErrRevoked,
	"NOSESSION": ErrNoSession, "VERCONFLICT": ErrNoSession, "REPLACED": ErrNoSession}

// refusals are the codes of a command that has had no effect, and would be refused again.
var refusals = append(slices.Collect(maps.Keys(publicErrors)), "EXISTS", "USERMISMATCH", "QUOTA", "TOOBIG")
var unknownOption = regexp.MustCompile(`^ERR (?:unknown option ')?([A-Z]+)\b`)

// serverError is an error reply. It never quotes a token.
type serverError struct{ code, detail string }

func (e serverError) Unwrap() error { return publicErrors[e.code] }
func (e serverError) Error() string {
	if public := e.Unwrap(); public != nil {
		return public.Error()
	}
	return "cloakroom: " + e.code + " " + e.detail
}

func hasCode(err error, codes ...string) bool {
	reply, ok := errors.AsType[serverError](err)
	return ok && slices.Contains(codes, reply.code)
}

// newer is an option that is left out if the server is too old for it.
type newer []any

// age is the argument of AUTHAGE. It is computed when go-redis writes it to a connection.
type age struct{ since time.Time }

func (a age) MarshalBinary() ([]byte, error) {
	return strconv.AppendInt(nil, time.Since(a.since).Milliseconds(), 10), nil
}

// sentOnce keeps go-redis from resending a command, which it does by default.
type sentOnce struct{ *redis.Cmd }

func (sentOnce) NoRetry() bool { return true }

// flatten appends words to args, with the contents of each list in its place.
func flatten(args, words []any, omitted []any) []any {
	for _, word := range words {
		if option, ok := word.(newer); ok && !slices.Contains(omitted, option[0]) {
			args = append(args, option...)
		} else if inner, isList := word.([]any); isList {
			args = flatten(args, inner, omitted)
		} else if !ok {
			args = append(args, word)
		}
	}
	return args
}

// failure tells whether a failed command can be sent again.
type failure int

const (
	permanent failure = iota // the server would give the same reply
	temporary                // the command has not run, and may succeed in a moment
	uncertain                // the command may have run
)

// temporaryReplies begin the errors of a server that is starting, failing over or overloaded.
var temporaryReplies = []string{"LOADING ", "TRYAGAIN ", "CLUSTERDOWN ", "MASTERDOWN ", "READONLY ", "STALE ", "BUSY ",
	"MOVED ", "ASK ", "NOREPLICAS Not enough good replicas", "ERR max number of clients"}

// hasNoPrimary recognizes a failover client's error. It wraps the sentinels' replies, which can be nil.
func hasNoPrimary(err error) bool { return strings.Contains(err.Error(), "redis: all sentinels") }

func classify(err error) failure {
	if hasNoPrimary(err) {
		return temporary
	}
	if reply, ok := errors.AsType[redis.Error](err); ok {
		begins := func(prefix string) bool { return strings.HasPrefix(reply.Error(), prefix) }
		if begins("UNCERTAIN") || begins("PARTIAL") {
			return uncertain
		}
		if slices.ContainsFunc(temporaryReplies, begins) {
			return temporary
		}
		return permanent
	}
	if network, ok := errors.AsType[*net.OpError](err); ok && network.Op == "dial" {
		return temporary
	}
	if errors.Is(err, redis.ErrPoolTimeout) || errors.Is(err, redis.ErrClusterTopologyUnhealthy) {
		return temporary
	}
	return uncertain
}

// call runs a command, and for 3 seconds repeats it where that is safe. A nil reply is no error.
func (s *Store) call(ctx context.Context, words ...any) (any, error) {
	name := words[0].(string)
	isIdempotent := name != "SESSION.INCR" && name != "SESSION.REVOKE"
	var omitted []any
	var giveUp time.Time
	var mayHaveRun bool
	for {
		args := flatten(make([]any, 0, 16), words, omitted)
		cmd := redis.NewCmd(ctx, args...)
		err := s.client.Process(ctx, sentOnce{cmd})
		if err == nil && mayHaveRun && name == "SESSION.DESTROY" {
			return int64(1), nil // The lost reply had the count.
		}
		if err == nil || errors.Is(err, redis.Nil) && !hasNoPrimary(err) {
			return cmd.Val(), nil
		}
		if found := unknownOption.FindStringSubmatch(err.Error()); found != nil &&
			len(flatten(nil, words, append(omitted, found[1]))) < len(args) {
			omitted = append(omitted, found[1])
			words = append(words, s.inPlaceOf(ctx, found[1], args))
			continue
		}
		kind := classify(err)
		if cluster, ok := s.client.(*redis.ClusterClient); ok && kind != permanent {
			cluster.ReloadState(ctx) // go-redis looks for a new primary only if it may resend the command.
		}
		giveUp = cmp.Or(giveUp, time.Now().Add(3*time.Second))
		mayRepeat := kind == temporary || kind == uncertain && isIdempotent
		if !mayRepeat || time.Now().After(giveUp) || ctx.Err() != nil {
			return nil, describe(name, err)
		}
		if kind == uncertain {
			mayHaveRun = true
			if name == "SESSION.ROTATE" {
				omitted = append(omitted, "NOREUSE") // With it, the server would refuse the repetition.
			}
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// describe converts the client's error for the command of that name.
func describe(name string, err error) error {
	reply, isReply := errors.AsType[redis.Error](err)
	if !isReply || hasNoPrimary(err) {
		return fmt.Errorf("cloakroom: %s: %w", name, err)
	}
	code, detail, _ := strings.Cut(reply.Error(), " ")
	if strings.HasPrefix(detail, "unknown command") {
		detail = name + " is unknown: this is not a Cloakroom server, or one older than 0.5.0"
	}
	if code == "NOPERM" {
		detail += ". The account needs +" + strings.ToLower(name)
	}
	return serverError{code, detail}
}

// inPlaceOf replaces AUTHAGE with a time: the server's, or the local one if TIME fails.
func (s *Store) inPlaceOf(ctx context.Context, option string, args []any) []any {
	if option != "AUTHAGE" {
		return nil
	}
	login, now := args[slices.IndexFunc(args, func(arg any) bool { _, ok := arg.(age); return ok })], time.Now()
	elapsed := now.Sub(login.(age).since)
	if reply, err := s.call(ctx, "TIME"); err == nil {
		now = time.Unix(number(list(reply)[0]), number(list(reply)[1])*1000)
	}
	return []any{"AUTHAT", now.Add(-elapsed).UnixMilli() + 2} // Both sides round to milliseconds.
}

// These functions read parts of a reply in RESP2 or RESP3. Nil gives the zero value.
func text(reply any) string      { s, _ := reply.(string); return s }
func list(reply any) []any       { l, _ := reply.([]any); return l }
func timeOf(reply any) time.Time { return time.UnixMilli(number(reply)) }
func digits(s string) int64      { n, _ := strconv.ParseInt(s, 10, 64); return n }
func number(reply any) int64     { n, _ := reply.(int64); return n + digits(text(reply)) }

func named(reply any) map[any]any {
	pairs := map[any]any{}
	if inRESP3, ok := reply.(map[any]any); ok {
		return inRESP3
	}
	for pair := range slices.Chunk(list(reply), 2) {
		pairs[pair[0]] = pair[1]
	}
	return pairs
}

// joined splits the reply to a command with the option JOINED.
func joined(reply any) (items []string) {
	if all := text(reply); all != "" {
		return strings.Split(all[1:], all[:1])
	}
	for _, item := range list(reply) {
		items = append(items, text(item))
	}
	return items
}
