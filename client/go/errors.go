package cloakroom

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"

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
	ErrNoLogin = errors.New("cloakroom: this session has data but no user, so the store cannot log out its " +
		"devices. If somebody is logged in, call Login, or set the drop-in store's option `user`, which is UserKey")
)

// publicErrors maps the server's error codes to the errors above.
var publicErrors = map[string]error{
	"SESSLIMIT":   ErrSessionLimit,
	"BLOCKED":     ErrBlocked,
	"REVOKED":     ErrRevoked,
	"NOSESSION":   ErrNoSession,
	"VERCONFLICT": ErrNoSession, // another request has removed the session's user
	"REPLACED":    ErrNoSession, // another request has given the session a new id
}

// serverError is an error reply. It never quotes a token.
type serverError struct {
	code   string
	detail string
}

func (e serverError) Unwrap() error { return publicErrors[e.code] }

func (e serverError) Error() string {
	if public := e.Unwrap(); public != nil {
		return public.Error()
	}
	return "cloakroom: " + e.code + " " + e.detail
}

// hasCode reports whether err is an error reply with one of the codes.
func hasCode(err error, codes ...string) bool {
	reply, ok := errors.AsType[serverError](err)
	return ok && slices.Contains(codes, reply.code)
}

// isDiskFull reports whether the server has refused a write because its disk is full. It still
// accepts logouts.
func isDiskFull(err error) bool { return hasCode(err, "MISCONF") }

// isRefusal reports whether the server has answered that a command had no effect, and would give
// the same answer again.
func isRefusal(err error) bool {
	reply, ok := errors.AsType[serverError](err)
	if !ok {
		return false
	}
	return publicErrors[reply.code] != nil || hasCode(err, "EXISTS", "USERMISMATCH", "QUOTA", "TOOBIG")
}

// unsupportedReply matches the errors of a Cloakroom server that lacks a command or an option, or
// whose cluster has such a node. If only some shards fail, a PARTIAL quotes their error. Unlike
// Redis, Cloakroom quotes no arguments of an unknown session command.
var unsupportedReply = regexp.MustCompile(`^(PARTIAL [^:]*: )?ERR ` +
	`(unknown option|unknown command .*with: ?(\(redacted\)|$)|.* version 0\.[1-7]\.0 on all nodes)`)

const upgradeAdvice = ". This needs Cloakroom 0.7.0 or later on all nodes"

// foreignReply matches the errors of Redis and of its proxies for a command that they do not know.
var foreignReply = regexp.MustCompile(`(?i)^(\w+ )?(unknown|unsupported) command`)

const proxyHint = ". A proxy that passes only Redis's commands, such as twemproxy, cannot serve this store"

// isUnsupported reports whether the server lacks a command or an option that this package needs.
func isUnsupported(err error) bool {
	reply, ok := errors.AsType[serverError](err)
	return ok && strings.HasSuffix(reply.detail, upgradeAdvice)
}

// commandError converts the error that go-redis has returned for a command.
func commandError(command string, err error) error {
	reply, isReply := errors.AsType[redis.Error](err)
	if !isReply || hasNoPrimary(err) {
		hint := ""
		if isBrokenConnection(err) && !errors.Is(err, io.ErrUnexpectedEOF) { // No reply has begun.
			hint = proxyHint
		}
		return fmt.Errorf("cloakroom: %s: %w%s", command, err, hint)
	}
	code, detail, _ := strings.Cut(reply.Error(), " ")
	switch {
	case unsupportedReply.MatchString(reply.Error()):
		detail += upgradeAdvice
	case foreignReply.MatchString(reply.Error()):
		code, detail = "ERR", command+" is unknown: this is not a Cloakroom server"+proxyHint
	case code == "NOPERM":
		detail += ". The account needs +" + strings.ToLower(command)
	}
	return serverError{code: code, detail: detail}
}

// brokenInvariants has the messages that invariant has logged.
var brokenInvariants sync.Map

// invariant states what the code relies on. A violation is a bug in this package. It is logged
// once, and the request goes on.
func invariant(condition bool, message string) {
	if condition {
		return
	}
	_, wasLogged := brokenInvariants.LoadOrStore(message, true)
	if !wasLogged {
		slog.Error("cloakroom: broken invariant: " + message)
	}
}
