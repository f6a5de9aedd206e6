#include "store/shard/replica_acks.h"

#include <algorithm>
#include <functional>

#include "store/base/inject_bug.h"

namespace cloakroom {

void ReplicaAcks::Record(uint64_t epoch, std::vector<uint64_t>& applied) {
  if (epoch != epoch_) reached_.clear();
  epoch_ = epoch;
  std::sort(applied.begin(), applied.end(), std::greater<>());
  if (applied.size() > reached_.size()) reached_.resize(applied.size());
  for (size_t i = 0; i < applied.size(); ++i) reached_[i] = std::max(reached_[i], applied[i]);
}

size_t ReplicaAcks::CountAt(uint64_t epoch, uint64_t sequence) const {
  if (InjectBug(Bug::kRepliesBeforeReplicas)) return SIZE_MAX;
  if (epoch != epoch_) return 0;
  const auto behind =
      std::find_if(reached_.begin(), reached_.end(), [=](uint64_t at) { return at < sequence; });
  return static_cast<size_t>(behind - reached_.begin());
}

}  // namespace cloakroom
