#include "redis_compat/connections/buffers/replica_holds.h"

#include <utility>

namespace cloakroom {

bool ReplicaHolds::CheckAcks(Verdict verdict) {
  size_t checked = 0;
  for (; checked < waiting_.size(); ++checked) {
    ReplicaHold& hold = waiting_[checked];
    std::optional<std::string> error = verdict(hold);
    if (!error) break;
    if (error->empty()) continue;
    // If two holds on the same reply fail, keep only the later error.
    if (!failed_.empty() && failed_.back().from == hold.from) failed_.pop_back();
    failed_.push_back({hold.from, hold.to, std::move(*error)});
  }
  waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(checked));
  return !waiting_.empty();
}

size_t ReplicaHolds::PutErrors(std::string& text, size_t ready) {
  std::string told;
  size_t done = 0;  // the number of bytes of `text` copied so far
  size_t put = 0;
  for (; put < failed_.size() && failed_[put].from < ready; ++put) {
    told.append(text, done, failed_[put].from - done).append(failed_[put].error);
    done = failed_[put].to;
  }
  if (put == 0) return ready;
  failed_.erase(failed_.begin(), failed_.begin() + static_cast<std::ptrdiff_t>(put));
  told.append(text, done, ready - done);
  const size_t told_bytes = told.size();
  text.replace(0, ready, told);
  // The size difference may be negative, but unsigned wraparound still gives the correct offsets.
  Left(ready - told_bytes);
  return told_bytes;
}

void ReplicaHolds::Left(size_t bytes) {
  for (Failed& each : failed_) {
    each.from -= bytes;
    each.to -= bytes;
  }
  for (ReplicaHold& each : waiting_) {
    each.from -= bytes;
    each.to -= bytes;
  }
}

void ReplicaHolds::TakeUndelivered(std::vector<ReplicaHold>& into) {
  for (ReplicaHold& each : waiting_)
    if (each.undelivered.operation != nullptr) into.push_back(std::move(each));
  waiting_.clear();
}

}  // namespace cloakroom
