#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "store/op/ack_level.h"
#include "store/op/session_key.h"
#include "store/op/write_batch.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// The first uses of tokens that are not durable yet: see
/// store/operations/sessions/repeated_rotation.h. A further use of such a token writes nothing, but
/// its reply must wait too. Otherwise a failover could forget a use that a client has seen.
class FirstUses {
 public:
  /// The token whose first use `batch` records, if any.
  [[nodiscard]] static std::optional<SessionKey> In(const WriteBatch& batch);
  /// Remembers a first use until its record `sequence` has reached `level`.
  void Add(const SessionKey& token, uint64_t sequence, AckLevel level) {
    order_.push_back(uses_.emplace(token, Use{sequence, level}));
  }

  [[nodiscard]] bool empty() const { return order_.empty(); }
  /// Forgets the uses that have become durable.
  void ForgetDurable(const Shard& shard);
  /// The level for a reply that shows a use of `token`, or of any token if that is nullptr.
  /// kMemory: the reply need not wait.
  [[nodiscard]] AckLevel LevelFor(const SessionKey* token) const;

 private:
  struct Use {
    uint64_t sequence = 0;
    AckLevel level = AckLevel::kReplicas;
  };
  using Uses = std::multimap<SessionKey, Use>;

  Uses uses_;
  std::deque<Uses::iterator> order_;  // oldest first
};

}  // namespace cloakroom
