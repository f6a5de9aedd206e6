#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/op/write_batch.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

// A namespace's quota also bounds its tombstones and revocation records. This never causes a
// logout to be rejected, or a user's tombstone to expire early.

/// The tombstone limit of `ns` in this shard, separately for user and anonymous sessions.
///   precondition  `ns` has a quota
[[nodiscard]] uint64_t TombstonesMax(const SessionSpace& space, const Namespace& ns);

/// Checks that a namespace with a quota may issue a token that will leave a tombstone.
///   errors  kVerbatim  QUOTA. The batch is cleared
[[nodiscard]] Result<void> FitTombstones(const SessionSpace& space, const Namespace& ns,
                                         bool anonymous, TimeMs now, WriteBatch& batch);

/// Whether an anonymous logout should skip its tombstone, to leave capacity for new sessions.
[[nodiscard]] bool SparesTombstone(const SessionSpace& space, const Namespace& ns, TimeMs now);

/// Whether a revocation of `user` must be recorded under SharedRevocationName, because the
/// quota or the memory limit does not allow another per-user record.
[[nodiscard]] bool SharesRevocation(const SessionSpace& space, const Namespace& ns,
                                    std::string_view user, bool memory_is_full, TimeMs now);
/// A name in the slot of `user`, which stands for all users of that slot.
[[nodiscard]] std::string SharedRevocationName(std::string_view user);

/// The later of the user's own revocation time and the shared one of the user's slot. 0: neither.
[[nodiscard]] TimeMs LastRevocation(const SessionSpace& space, const Namespace& ns,
                                    std::string_view user, TimeMs now);

}  // namespace cloakroom
