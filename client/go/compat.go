package cloakroom

// This file serves only servers before 0.7.0. They reject the options that they lack, and
// [Store.call] then repeats the command without them:
//
//	AUTHAGE                                           needs 0.5.0
//	NOGRACE, SEEN, WITHVERSION, NOREUSE of ROTATE     need 0.6.0
//	REASON, WITHTTL                                   need 0.7.0

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// newFeature is a command or an option that a server may lack, and that a store can do without.
// A missing one is tried again after a minute, because the server may have been upgraded.
type newFeature struct{ missingAt atomic.Pointer[time.Time] }

func (f *newFeature) noteMissing() { f.missingAt.Store(new(time.Now())) }

func (f *newFeature) isWorthTrying() bool {
	missingAt := f.missingAt.Load()
	return missingAt == nil || time.Since(*missingAt) > time.Minute
}

// If only some shards lack an option, their error is quoted in a PARTIAL.
var unknownOptionError = regexp.MustCompile(`^(?:PARTIAL [^:]*: )?ERR (?:unknown option ')?([A-Z]+)\b`)

// unsupportedOption returns the name of the [optional] in args that has caused err, or "".
func unsupportedOption(err error, args []any, omitted []string) string {
	match := unknownOptionError.FindStringSubmatch(err.Error())
	if match == nil {
		return ""
	}
	option := match[1]
	sent := flatten(nil, args, omitted)
	withoutOption := flatten(nil, args, append(slices.Clone(omitted), option))
	if len(withoutOption) == len(sent) {
		return ""
	}
	return option
}

// substituteFor returns what to send in place of an unsupported option of the arguments sent.
// Only AUTHAGE has a substitute: a server before 0.5.0 takes the login's time as AUTHAT.
func (s *Store) substituteFor(ctx context.Context, option string, sent []any) []any {
	if option != "AUTHAGE" {
		return nil
	}
	var age time.Duration
	for _, arg := range sent {
		if login, ok := arg.(loginAge); ok {
			age = time.Since(login.since)
		}
	}
	const roundingMillis = 2 // Both sides round to milliseconds.
	return []any{"AUTHAT", s.serverTime(ctx).Add(-age).UnixMilli() + roundingMillis}
}

// serverTime returns the server's time, or the local one if TIME fails.
func (s *Store) serverTime(ctx context.Context) time.Time {
	local := time.Now()
	reply, err := s.call(ctx, "TIME")
	if err != nil {
		return local
	}
	seconds := asInt(asList(reply)[0])
	micros := asInt(asList(reply)[1])
	return time.Unix(seconds, micros*1000)
}

// isMarkedSuperseded reports whether a session's fields show that a renewal has replaced id.
// A server before 0.6.0 lacks NOGRACE, and so returns the session during the id's grace period.
func isMarkedSuperseded(id string, fields Fields) bool {
	if newest := fields[newestField]; newest != "" && newest != tagOf(id) {
		return true
	}
	replaced := fields[replacedField]
	return replaced != "" && strings.Contains(replaced, digestOf(id))
}

// withDefaultVersion completes the reply to SESSION.LOAD from a server before 0.6.0, which lacks
// WITHVERSION. Six items precede the pairs of fields, so an odd count shows that one is missing.
func withDefaultVersion(items []string) []string {
	if len(items)%2 == 0 {
		return items
	}
	return slices.Insert(items, loadedVersion, "1")
}
