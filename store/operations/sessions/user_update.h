#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "store/operations/sessions/session.h"

namespace cloakroom {

/// The session of `user` with this handle, in the shard's own slots. It is no device if
/// there is none, or if `handle` is malformed.
[[nodiscard]] FoundSession FindByHandle(const SessionSpace& space, const Namespace* ns,
                                        std::string_view user, std::string_view handle, TimeMs now);

/// As many live sessions of a user as can be changed in about a millisecond.
struct SessionSlice {
  static constexpr size_t kSessionsMax = 512;
  static constexpr size_t kBytesMax = 512 << 10;

  std::vector<FoundSession> sessions;
  /// Sessions that have expired only under their preset. Unless they are ended, a laxer preset
  /// would revive them without the update.
  std::vector<FoundSession> expired;
  std::optional<SessionHandle> next;  // where the next slice begins; none: this is the last

  /// Adds `found` to the list that it belongs to, if any.
  void Add(const FoundSession& found);
};
/// The slice that begins at `from`, or the first one. Slices follow the order of the handles, which
/// neither a use nor a rotation changes, so together they have each session that lived throughout.
[[nodiscard]] SessionSlice SliceOfUser(const SessionSpace& space, const Namespace* ns,
                                       std::string_view user, std::optional<SessionHandle> from,
                                       const SetSessionRequest& changes, TimeMs now);

/// Merges fields and meta into live sessions of one user, without recording a use. A timed-out
/// device takes only the meta.
///   errors  kVersionConflict, kTooBig, and those of FitQuota. No session is changed then
[[nodiscard]] Result<void> UpdateSessions(const SessionSpace& space,
                                          std::span<const FoundSession> sessions,
                                          const SetSessionRequest& changes, TimeMs now,
                                          WriteBatch& batch);

/// Whether `changes` add to the fields and meta of any of `sessions`, in bytes.
[[nodiscard]] bool Enlarges(const SessionSpace& space, std::span<const FoundSession> sessions,
                            const SetSessionRequest& changes);

}  // namespace cloakroom
