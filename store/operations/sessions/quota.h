#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/op/session_op.h"
#include "store/op/session_place_op.h"
#include "store/op/write_batch.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// Keeps a namespace within max-sessions and max-memory. If the policy has a quota, an
/// operation calls FitQuota as its last check, with the op that it is about to add.
///
/// A change that frees at least as much as it adds always fits. Otherwise the least recently
/// used anonymous sessions are evicted in the same batch. If user sessions alone leave too
/// little capacity, a login may end timed-out devices of its own user. If that is not enough,
/// nothing is evicted and the change is rejected.
struct QuotaChange {
  const Namespace* ns = nullptr;             // nullptr: the namespace does not exist yet
  const SessionSpace::Found* old = nullptr;  // the session that changes; nullptr: it is new
  /// Of a login: what the session limit has ended in this batch. FitQuota adds the devices that it
  /// ends.
  std::vector<SessionHandle>* evicted = nullptr;
  const SessionMergeOp* merge = nullptr;  // follows a rotation or an arrival in the batch
};

///   errors  kVerbatim  QUOTA. The batch is cleared, so the session limit evicts nothing either
[[nodiscard]] Result<void> FitQuota(const SessionSpace& space, const QuotaChange& change,
                                    const SessionPutOp& op, TimeMs now, WriteBatch& batch);
[[nodiscard]] Result<void> FitQuota(const SessionSpace& space, const QuotaChange& change,
                                    const SessionMergeOp& op, TimeMs now, WriteBatch& batch);
[[nodiscard]] Result<void> FitQuota(const SessionSpace& space, const QuotaChange& change,
                                    const SessionRotateOp& op, TimeMs now, WriteBatch& batch);
[[nodiscard]] Result<void> FitQuota(const SessionSpace& space, const QuotaChange& change,
                                    const SessionPlaceOp& op, TimeMs now, WriteBatch& batch);
/// For merges into several sessions of one user, which must fit together. `change.old` is any one.
[[nodiscard]] Result<void> FitQuota(const SessionSpace& space, const QuotaChange& change,
                                    std::span<const SessionMergeOp> ops, TimeMs now,
                                    WriteBatch& batch);

}  // namespace cloakroom
