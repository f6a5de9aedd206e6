package cloakroom

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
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

// call runs a command, and for 3 seconds repeats it where that is safe. A nil reply is no error.
func (s *Store) call(ctx context.Context, words ...any) (any, error) {
	name, omitted, giveUp, isResent := words[0].(string), []any{}, time.Time{}, false
	for {
		args := flatten(make([]any, 0, 16), words, omitted)
		cmd := redis.NewCmd(ctx, args...)
		err := s.client.Process(ctx, sentOnce{cmd})
		if err == nil && isResent && name == "SESSION.DESTROY" {
			return int64(1), nil // The lost reply had the count.
		} else if err == nil || errors.Is(err, redis.Nil) {
			return cmd.Val(), nil
		}
		if found := unknownOption.FindStringSubmatch(err.Error()); found != nil &&
			len(flatten(nil, words, append(omitted, found[1]))) < len(args) {
			omitted, words = append(omitted, found[1]), append(words, s.inPlaceOf(ctx, found[1], args))
			continue
		}
		_, isReply := errors.AsType[redis.Error](err)
		code, detail, _ := strings.Cut(err.Error(), " ")
		isLost := !isReply || code == "UNCERTAIN"
		if cluster, ok := s.client.(*redis.ClusterClient); ok && !isReply {
			cluster.ReloadState(ctx) // go-redis looks for a new primary only if it may resend the command.
		}
		giveUp = cmp.Or(giveUp, time.Now().Add(3*time.Second))
		if (code == "TRYAGAIN" || isLost && name != "SESSION.INCR" && name != "SESSION.REVOKE") &&
			time.Now().Before(giveUp) && ctx.Err() == nil {
			if isResent = isResent || isLost; isLost && name == "SESSION.ROTATE" {
				omitted = append(omitted, "NOREUSE") // With it, the server would refuse the repetition.
			}
			time.Sleep(20 * time.Millisecond)
			continue
		} else if !isReply {
			return nil, fmt.Errorf("cloakroom: %s: %w", name, err)
		} else if strings.HasPrefix(detail, "unknown command") {
			detail = name + " is unknown: this is not a Cloakroom server, or one older than 0.5.0"
		} else if code == "NOPERM" {
			detail += ". The account needs +" + strings.ToLower(name)
		}
		return nil, serverError{code, detail}
	}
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
