#include "store/cluster/logins/session_transits.h"

#include "store/base/hash.h"

namespace cloakroom {

// Returns the hash buckets for a user's moving sessions. All nodes use the same seed, so delaying a
// bucket also stops the moves that collide with it on another shard.
std::array<size_t, 3> SessionTransits::BucketsOf(std::string_view ns, std::string_view user) {
  const uint64_t hash = HashBytes(ns, 0);
  const size_t of_ns = ns.empty() ? 0 : 1 + hash % kNamespaceBuckets;
  const size_t of_user = 1 + kNamespaceBuckets + HashBytes(user, hash) % kUserBuckets;
  return {0, of_ns, user.empty() ? of_ns : of_user};
}

void SessionTransits::Record(std::string_view ns, std::string_view user) {
  const int64_t now_us = clock_.MonotonicUs();
  for (const size_t bucket : BucketsOf(ns, user)) buckets_[bucket].transit_us = now_us;
}

int64_t SessionTransits::QuietUs(std::string_view ns, std::string_view user) const {
  return clock_.MonotonicUs() - std::max(all_us_, buckets_[BucketsOf(ns, user).back()].transit_us);
}

void SessionTransits::DelayDepartures(std::string_view ns, std::string_view user, TimeMs delay_ms) {
  int64_t& until_us = buckets_[BucketsOf(ns, user).back()].delayed_until_us;
  until_us = std::max(until_us, clock_.MonotonicUs() + std::min(delay_ms, kDelayMaxMs) * 1000);
}

bool SessionTransits::IsDelayed(std::string_view ns, std::string_view user) const {
  const int64_t now_us = clock_.MonotonicUs();
  return std::ranges::any_of(BucketsOf(ns, user), [&](size_t bucket) {
    return now_us < buckets_[bucket].delayed_until_us;
  });
}

}  // namespace cloakroom
