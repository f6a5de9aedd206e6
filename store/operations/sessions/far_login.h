#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/random.h"
#include "store/op/ack_level.h"
#include "store/op/write_batch.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/token.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

// A visitor logs in as a user whose sessions belong to another shard. The visitor's session leaves
// this shard, and its new token is in the user's slot. Until the other shard has the session, it
// waits here under a key that no token has: the slot of the old token with the hash of the new one.
// So the state alone tells which sessions wait, and where they were to go.
//
// A session whose new token a client has chosen goes the same way, with or without a user. That
// token may be in use, and may be tried again. So the shards do not speak of it but of a ticket, a
// random key in its slot. The session arrives under the chosen token, with the ticket as a spent
// one. A receipt, which is a tombstone at a key derived from the ticket, outlives that session. So
// a session that has ended under its new token is not mistaken for one that never arrived.

/// A session that waits, and the keys it has had and will have.
struct LeavingSession {
  SessionKey before;  // of the visitor's token
  SessionKey parked;  // where the session waits
  SessionKey next;    // of the new token, or the ticket
};

/// The key with the same hash in another slot.
[[nodiscard]] SessionKey InSlot(SessionKey key, uint16_t slot);

/// Whether `found` was found by the token of a session that waits. The token gives no access now.
[[nodiscard]] bool IsLeaving(const SessionSpace& space, const SessionSpace::Found& found,
                             TimeMs now);
/// What is known of a waiting session. Precondition: IsLeaving.
[[nodiscard]] LeavingSession LeavingOf(const SessionSpace& space, const SessionSpace::Found& found,
                                       TimeMs now);

/// Has a session wait, and makes its new token.
///   errors  kNoSession, kVersionConflict, kTooBig
///           kUserMismatch  it has another user, or any if the request has no chosen token
[[nodiscard]] Result<LeavingSession> BeginLeaving(const SessionSpace& space,
                                                  const ShownToken& token,
                                                  const RotateRequest& request, TimeMs now,
                                                  Random& random, std::string& new_token,
                                                  WriteBatch& batch);
/// Describes the waiting session for the other shard. Returns false if it has ended.
[[nodiscard]] bool DescribeLeaving(const SessionSpace& space, const LeavingSession& leaving,
                                   TimeMs now, SessionSpace::Placed& out);
/// The other shard has the session: the old tokens lead there from now on.
void EndLeaving(const SessionSpace& space, const LeavingSession& leaving, TimeMs now,
                WriteBatch& batch);
/// The other shard does not have the session, and never will: the old token gives access again.
void UndoLeaving(const SessionSpace& space, const LeavingSession& leaving, TimeMs now,
                 WriteBatch& batch);

/// How durable a change to a session must be before another shard acts on it.
///   moves_user  the session of a user changes shards. It may be of any age, so a power loss in one
///               of the two shards must neither lose nor duplicate it
[[nodiscard]] AckLevel CrossShardLevel(const SessionSpace& space, std::string_view ns,
                                       bool moves_user);

/// What the other shard is told besides the session.
struct ArrivalRequest {
  std::string_view user;  // empty: the session keeps its own, or stays a visitor's
  std::optional<AuthTime> auth_at;
  std::optional<SessionCap> cap;
  std::optional<SessionKey> to{};  // the chosen token
  bool is_login = true;
  bool knows_revocation = false;  // no revocation in progress can miss the session
  SetSessionRequest changes{};
};
/// Whether the user's sessions were revoked so lately that other shards may not know of it yet.
[[nodiscard]] bool WasJustRevoked(const SessionSpace& space, const SessionPlaceOp& session,
                                  TimeMs now);
/// Stores a session that another shard has described, as one of the user's. If it is here already,
/// nothing changes.
///   errors  kNoSession     it has a receipt, and has ended or left
///           TRYAGAIN       its key was refused earlier, or has a tombstone
///           kRevoked, kSessionLimit, and those of FitQuota and CheckUnused
[[nodiscard]] Result<MintedSession> AddArrived(const SessionSpace& space,
                                               const SessionPlaceOp& described,
                                               const ArrivalRequest& request, TimeMs now,
                                               WriteBatch& batch);
/// Whether a session has arrived with this ticket, and was not refused afterwards.
[[nodiscard]] bool HasReceipt(const SessionSpace& space, const SessionKey& ticket, TimeMs now);
/// Whether that session was used, renewed or ended since. Undoing its arrival would lose that.
///   served_since  since when this node serves the slot. Most uses are noted only in memory, so a
///                 session that has arrived earlier counts as used
[[nodiscard]] bool IsArrivalFinal(const SessionSpace& space, const SessionKey& ticket,
                                  TimeMs served_since, TimeMs now);
/// Ends a session that has arrived, or refuses its token in case it arrives late.
void RefuseArrival(const SessionSpace& space, const SessionKey& next, TimeMs now,
                   WriteBatch& batch);

}  // namespace cloakroom
