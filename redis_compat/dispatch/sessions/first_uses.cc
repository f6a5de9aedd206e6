#include "redis_compat/dispatch/sessions/first_uses.h"

#include "store/op/op_reader.h"
#include "store/op/session_op.h"

namespace cloakroom {

std::optional<SessionKey> FirstUses::In(const WriteBatch& batch) {
  OpReader reader(batch.bytes());
  for (Op op; reader.Next(op);)
    if (op.kind == kOpSessionFirstUse) return SessionKey::FromBytes(op.key);
  return std::nullopt;
}

void FirstUses::ForgetDurable(const Shard& shard) {
  for (; !order_.empty(); order_.pop_front()) {
    const Use& use = order_.front()->second;
    if (!shard.following() && !shard.HasReached(use.level, use.sequence)) return;
    uses_.erase(order_.front());
  }
}

AckLevel FirstUses::LevelFor(const SessionKey* token) const {
  const auto use = token == nullptr ? uses_.begin() : uses_.find(*token);
  return use == uses_.end() ? AckLevel::kMemory : use->second.level;
}

}  // namespace cloakroom
