#pragma once

#include <algorithm>
#include <string_view>

#include "store/op/session_op.h"
#include "store/op/session_policy.h"
#include "store/operations/sessions/token.h"
#include "store/sessions/value/session_value.h"

namespace cloakroom {

// The policy anon-unread ends an anonymous session early unless a request reads it, as a crawler's
// never does. Such a session needs no state of its own. Its `seen` is set back, so that its idle
// timeout ends at that earlier time, and its first read logs a use as any later one may:
//
//   seen                     created      + anon-unread
//     ├──────── idle ───────────┼──────────────┤
//
// Writes keep that deadline, because the request that creates a session may write it again.
// Replies name the deadline that the session has once it is read, because stores compare it with
// the cookie's lifetime.

/// Sets `op.seen` back so that the session times out by `until`.
template <typename SessionOp>
void EndUnreadBy(TimeMs until, SessionOp& op) {
  op.seen = std::min(op.seen, std::max<TimeMs>(until - op.idle_ms, 1));
}

/// Whether the client's `id` is that of a store's migration marker, in any release. A marker is
/// rarely read, and must outlast the old session. Spring's private records have ids that are one
/// character too short for a token. They include the notices that end remembered logins.
[[nodiscard]] inline bool IsMigrationMarker(std::string_view id) {
  return id.size() == kForeignTokenCharsMin - 1 || id.starts_with("moved:") ||
         id.starts_with("cloakroom.moved.") ||
         id.find(" cloakroom:moved:") != std::string_view::npos;
}

/// Applies the policy to the op that creates a session.
inline void LimitUnread(const SessionPolicy& policy, SessionPutOp& op) {
  if (policy.anon_unread_ms != 0 && op.user.empty())
    EndUnreadBy(op.created + policy.anon_unread_ms, op);
}

/// Like LimitUnread, for a session whose `id` the client has chosen. A migration marker is exempt.
/// Its creation is also set back by a minute, so that it is never evicted as unused.
inline void LimitUnread(const SessionPolicy& policy, std::string_view id, SessionPutOp& op) {
  if (!IsMigrationMarker(id)) return LimitUnread(policy, op);
  if (op.user.empty()) op.created = std::max<TimeMs>(op.created - kMinuteMs, 1);
}

/// Keeps the early deadline of `session`, if it has one, in an op that writes it.
///   session  a SessionView, or the SessionPlaceOp of a session from another shard
template <typename Session, typename SessionOp>
void KeepUnread(const Session& session, SessionOp& op) {
  if (session.seen < session.created && op.user.empty())
    EndUnreadBy(session.seen + session.idle_ms, op);
}

}  // namespace cloakroom
