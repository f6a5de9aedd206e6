#pragma once

#include <cstdint>
#include <optional>
#include <span>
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

// Moves an anonymous session to another shard when it logs in as a user of that shard. The new
// token is in the user's slot. Until the destination has the session, the source "parks" it
// under a key that no token has: the old token's slot with the new token's hash. The state
// alone thus shows which sessions are in transit, and their destinations.
//
// A session that rotates to a client-chosen token moves the same way, with or without a user. That
// token may be in use, and may be retried, so the shards identify the move by a "ticket": a random
// key in the token's slot. The session arrives under the chosen token, with the ticket as a
// rotated token. A "receipt", a tombstone at a key derived from the ticket, outlives the session,
// so a session that ended under its new token is not mistaken for one that never arrived.

/// The keys of an outgoing session.
struct OutgoingSession {
  SessionKey before;  // of the old token
  SessionKey parked;  // where the session is parked
  SessionKey next;    // of the new token, or the ticket
};

/// Whether `found` is an outgoing session. Its token gives no access while it is parked.
[[nodiscard]] bool IsOutgoing(const SessionSpace& space, const SessionSpace::Found& found,
                              TimeMs now);
/// The keys of the outgoing session `found`. Precondition: IsOutgoing.
[[nodiscard]] OutgoingSession OutgoingOf(const SessionSpace& space,
                                         const SessionSpace::Found& found, TimeMs now);

/// Parks a session and issues its new token.
///   errors  kNoSession, kVersionConflict, kTooBig
///           kUserMismatch  it has a different user, or any user if no token is chosen
[[nodiscard]] Result<OutgoingSession> BeginOutgoing(const SessionSpace& space,
                                                    const PresentedToken& token,
                                                    const RotateRequest& request, TimeMs now,
                                                    Random& random, std::string& new_token,
                                                    WriteBatch& batch);
/// Describes the parked session for the destination. Returns false if it has ended.
[[nodiscard]] bool DescribeOutgoing(const SessionSpace& space, const OutgoingSession& outgoing,
                                    TimeMs now, SessionSpace::Placed& out);
/// Completes a move once the destination has the session. The old tokens then point to it.
void EndOutgoing(const SessionSpace& space, const OutgoingSession& outgoing, TimeMs now,
                 WriteBatch& batch);
/// Cancels a move that the destination will never accept. The old token is valid again.
void UndoOutgoing(const SessionSpace& space, const OutgoingSession& outgoing, TimeMs now,
                  WriteBatch& batch);

/// How durable a change to a session must be before another shard acts on it.
///   moves_user  the moving session already has a user. It may be of any age, so a power loss in
///               either shard must neither lose nor duplicate it
[[nodiscard]] AckLevel CrossShardLevel(const SessionSpace& space, std::string_view ns,
                                       bool moves_user);

/// The parameters that the destination receives with the session.
struct ArrivalRequest {
  std::string_view user;  // empty: the session keeps its user, or stays anonymous
  std::optional<AuthTime> auth_at;
  std::optional<SessionCap> cap;
  std::optional<SessionKey> to{};  // the chosen token
  bool is_login = true;
  SetSessionRequest changes{};
  /// The sessions that exceed the user's limit across all shards. Those in this shard end with the
  /// login, which can then use the quota that they free.
  std::span<const SessionHandle> victims{};
};
/// Stores an incoming session, unless it has already arrived.
///   errors  kNoSession     it has a receipt, and has ended or moved on
///           TRYAGAIN       its key was refused earlier, or has a tombstone
///           kRevoked, kSessionLimit, and those of FitQuota and CheckUnused
[[nodiscard]] Result<IssuedSession> AddArrived(const SessionSpace& space,
                                               const SessionPlaceOp& described,
                                               const ArrivalRequest& request, TimeMs now,
                                               WriteBatch& batch);
/// Whether a session has arrived with this ticket, and was not refused afterwards.
[[nodiscard]] bool HasReceipt(const SessionSpace& space, const SessionKey& ticket, TimeMs now);
/// Whether the session with this ticket was used, renewed or ended after it arrived. Undoing
/// the arrival would lose that change.
///   served_since  when this node began serving the slot. Most uses are recorded only in memory,
///                 so a session that arrived earlier counts as used
[[nodiscard]] bool IsArrivalFinal(const SessionSpace& space, const SessionKey& ticket,
                                  TimeMs served_since, TimeMs now);
/// Ends a session that has arrived, or refuses its token in case it arrives late.
void RefuseArrival(const SessionSpace& space, const SessionKey& next, TimeMs now,
                   WriteBatch& batch);

}  // namespace cloakroom
