#include "store/operations/sessions/logout_quota.h"

#include <algorithm>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/hash.h"
#include "store/operations/sessions/token.h"

namespace cloakroom {
namespace {

constexpr uint64_t kTombstoneBytes = 64;
constexpr uint64_t kTombstonesForEachSession = 4;
constexpr uint64_t kTombstonesLeast = 10'000;

}  // namespace

uint64_t TombstonesMax(const SessionSpace& space, const Namespace& ns) {
  DCHECK(space.PolicyOf(&ns).quota.any());
  const SessionQuota part = space.quotas().PartOf(space.PolicyOf(&ns).quota);
  uint64_t most = part.bytes == 0 ? UINT64_MAX : part.bytes / kTombstoneBytes;
  if (part.sessions != 0) most = std::min(most, part.sessions * kTombstonesForEachSession);
  return std::max(most, kTombstonesLeast);
}

Result<void> FitTombstones(const SessionSpace& space, const Namespace& ns, bool anonymous,
                           TimeMs now, WriteBatch& batch) {
  const uint64_t count = ns.quota_state.TombstonesOf(anonymous).At(now);
  if (count < kTombstonesLeast || count < TombstonesMax(space, ns)) [[likely]]
    return {};
  ++ns.counters.refused;
  batch.Clear();
  return Fail(
      Code::kVerbatim,
      "QUOTA tombstones {} of the namespace's {} are in use, so it gets no new token until some "
      "expire. Raise its quota, or lower its tombstone time, and with several shards its anon-idle",
      TombstonesMax(space, ns), anonymous ? "visitors" : "users");
}

bool SparesTombstone(const SessionSpace& space, const Namespace& ns, TimeMs now) {
  return space.PolicyOf(&ns).quota.any() &&
         ns.quota_state.of_anonymous.At(now) >= TombstonesMax(space, ns) / 2;
}

bool SharesRevocation(const SessionSpace& space, const Namespace& ns, std::string_view user,
                      bool memory_is_full, TimeMs now) {
  const uint64_t marks = space.users().RevocationBytes(ns) / kTombstoneBytes;
  if (marks < kTombstonesLeast || space.users().RevokedAt(ns, user, now) != 0) return false;
  return memory_is_full || (space.PolicyOf(&ns).quota.any() && marks >= TombstonesMax(space, ns));
}

std::string SharedRevocationName(std::string_view user) {
  SessionKey of_slot{};
  StoreInt(of_slot.bytes.data(), SlotOf(user));
  return NameInSlot(of_slot);
}

TimeMs LastRevocation(const SessionSpace& space, const Namespace& ns, std::string_view user,
                      TimeMs now) {
  if (space.users().RevocationBytes(ns) == 0) return 0;
  return std::max(space.users().RevokedAt(ns, user, now),
                  space.users().RevokedAt(ns, SharedRevocationName(user), now));
}

}  // namespace cloakroom
