#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "store/base/time.h"
#include "store/op/op.h"
#include "store/op/session_key.h"
#include "store/op/session_op.h"
#include "store/sessions/quota_ledger.h"
#include "store/sessions/session_table.h"
#include "store/sessions/session_writer.h"
#include "store/sessions/user_sessions.h"

namespace cloakroom {

/// Applies the ops that end many sessions at once. A few sessions are freed on the spot. For more,
/// a Revocation hides them from readers, and stands until Sweep has freed them.
class SessionRevoker {
 public:
  SessionRevoker(SessionTable& sessions, UserSessions& users, QuotaLedger& quotas,
                 SessionWriter& writer)
      : sessions_(sessions), users_(users), quotas_(quotas), writer_(writer) {}

  void RevokeUser(const RecordHeader& header, const SessionMarkUserOp& op);
  void TrimUser(const RecordHeader& header, const SessionTrimUserOp& op);
  void RevokeNamespace(const RecordHeader& header, const SessionMarkNamespaceOp& op);

  /// Frees covered sessions, and takes the work off `budget`. False: more is left.
  bool Sweep(TimeMs now, size_t& budget);
  /// Whether Sweep has work.
  [[nodiscard]] bool busy() const { return walking_ || users_.has_set_aside(); }
  /// Gives up the walk, because all sessions were flushed.
  void Flush() { walking_ = false; }

 private:
  /// Ends the session at `key` as `ending` says, unless it has ended before.
  void End(const SessionKey& key, const SessionEnding& ending, TimeMs now);
  /// Has `revocation` cover the ordered sessions of a user, and sets their order aside. Returns how
  /// many sessions ended.
  size_t RevokeMany(Namespace& ns, std::string_view user, const Revocation& revocation);
  /// Takes a session that a revocation spares out of its user's order. AddToIndex must follow.
  void TakeOutOfOrder(const SessionKey& key);
  bool Walk(TimeMs now, size_t& budget);

  SessionTable& sessions_;
  UserSessions& users_;
  QuotaLedger& quotas_;
  SessionWriter& writer_;
  // The walk over all sessions that frees those which revocations of namespaces cover, up to
  // walk_serial_.
  bool walking_ = false;
  uint64_t walk_cursor_ = 0;
  uint64_t walk_serial_ = 0;
};

}  // namespace cloakroom
