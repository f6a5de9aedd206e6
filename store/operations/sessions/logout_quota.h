#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/op/write_batch.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

// A quota also bounds what its namespace remembers of logouts. No logout is refused for that, and
// no tombstone of a user ends early.

/// How many tombstones of users a namespace may have in this shard, and how many of visitors.
///   precondition  it has a quota
[[nodiscard]] uint64_t TombstonesMax(const SessionSpace& space, const Namespace& ns);

/// Checks that a namespace with a quota may get a token that will leave a tombstone.
///   errors  kVerbatim  QUOTA. The batch is cleared
[[nodiscard]] Result<void> FitTombstones(const SessionSpace& space, const Namespace& ns,
                                         bool anonymous, TimeMs now, WriteBatch& batch);

/// Whether a visitor's logout leaves no tombstone, so that there is room for new visitors.
[[nodiscard]] bool SparesTombstone(const SessionSpace& space, const Namespace& ns, TimeMs now);

/// Whether a revocation of `user` must be remembered under SharedRevocationName, because the
/// quota or the memory has no room for the user's own name.
[[nodiscard]] bool SharesRevocation(const SessionSpace& space, const Namespace& ns,
                                    std::string_view user, bool memory_is_full, TimeMs now);
/// A name in the slot of `user`, which stands for all users of that slot.
[[nodiscard]] std::string SharedRevocationName(std::string_view user);

/// The later of the user's own revocation time and the shared one of the user's slot. 0: neither.
[[nodiscard]] TimeMs LastRevocation(const SessionSpace& space, const Namespace& ns,
                                    std::string_view user, TimeMs now);

}  // namespace cloakroom
