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

/// Applies the ops that end many sessions at once. A few sessions are freed immediately. Larger
/// numbers are hidden from readers by a Revocation until Sweep has freed them.
class SessionRevoker {
 public:
  SessionRevoker(SessionTable& sessions, UserSessions& users, QuotaLedger& quotas,
                 SessionWriter& writer)
      : sessions_(sessions), users_(users), quotas_(quotas), writer_(writer) {}

  void RevokeUser(const RecordHeader& header, const SessionMarkUserOp& op);
  void TrimUser(const RecordHeader& header, const SessionTrimUserOp& op);
  void RevokeNamespace(const RecordHeader& header, const SessionMarkNamespaceOp& op);

  /// Frees covered sessions and deducts the work from `budget`. Returns false if work remains.
  bool Sweep(TimeMs now, size_t& budget);
  /// Whether Sweep has work.
  [[nodiscard]] bool busy() const { return walking_ || users_.has_set_aside(); }
  /// Cancels the sweep because all sessions were flushed.
  void Flush() { walking_ = false; }

 private:
  /// Frees the session at `key` with `ending`, or with its own ending if it has already ended.
  void End(const SessionKey& key, const SessionEnding& ending, TimeMs now);
  /// Detaches a user's ManySessions under `revocation`. Returns how many sessions ended.
  size_t RevokeMany(Namespace& ns, std::string_view user, const Revocation& revocation);
  /// Removes a spared session from its user's ManySessions. AddToIndex must follow.
  void RemoveFromOrder(const SessionKey& key);
  bool Walk(TimeMs now, size_t& budget);

  SessionTable& sessions_;
  UserSessions& users_;
  QuotaLedger& quotas_;
  SessionWriter& writer_;
  // The table scan that frees sessions covered by namespace revocations up to `walk_serial_`.
  bool walking_ = false;
  uint64_t walk_cursor_ = 0;
  uint64_t walk_serial_ = 0;
};

}  // namespace cloakroom
