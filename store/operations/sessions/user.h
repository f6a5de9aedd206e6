#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/op/write_batch.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// Operations on all sessions of a user or namespace. `by` is the revoking account, for the
/// history.

struct SessionPage {
  std::string cursor;  // "0": this is the last page
  std::vector<UserSessions::LiveSession> sessions;
};

/// A user's live sessions, most recently seen first, at most `count`, beginning at `cursor`
/// ("0": the start). A session that is used between two pages moves to the front, and later
/// pages do not list it again.
///   errors  kInvalid  `cursor` is malformed
///   cost    O(count)
[[nodiscard]] Result<SessionPage> ListSessions(const SessionSpace& space, std::string_view ns,
                                               std::string_view user, std::string_view cursor,
                                               size_t count, TimeMs now);

/// Which sessions a scan lists.
enum class ScanScope : uint8_t {
  kShard,      // all of this shard
  kOwnRun,     // those up to the next slot of another shard. That shard continues the scan
  kPartOfAll,  // all of this shard, with positions that are comparable across shards
};
struct ScanPage {
  struct Session {
    uint64_t position;
    const Entry* entry;
  };
  uint64_t cursor = 0;  // the position at which the next page begins; 0: this is the last one
  std::vector<Session> sessions;
};
/// With kPartOfAll, a page must consider all sessions of a slot's users. If there are many, the
/// search spans several calls, and this struct holds the lowest positions found so far.
struct SlotSearch {
  struct Kept {
    uint64_t position;
    std::string user;
    SessionHandle handle;
  };
  uint32_t order = 0;  // the UserRefs order at which to resume; 0: no search is in progress
  uint64_t at = 0;     // positions in [at, end) are kept
  uint64_t end = 0;
  std::vector<Kept> kept;
};

/// About `count` live sessions of a namespace, from the position `cursor` on. A position is
/// below 2^53, and begins with a slot. The position of a user's session depends only on its
/// user and handle, so no rotation hides it from a scan. With kOwnRun, this holds only within
/// the user's slot.
///   search       if in progress afterwards, discard the page and repeat the call
///   only_logins  leaves out anonymous sessions, and ends the page after about `count` entries are
///                read, even if they belong to other namespaces
///   cost         O(count) for each call
[[nodiscard]] ScanPage ScanSessions(const SessionSpace& space, std::string_view ns, ScanScope scope,
                                    uint64_t cursor, size_t count, TimeMs now, SlotSearch& search,
                                    bool only_logins = false);

/// The result of resolving a token among a user's sessions. `live` is unset if none matches. A
/// rotated token counts as reuse, and if that ends its session (see session.h), `ended` is set.
struct NamedSession {
  std::optional<SessionKey> live;
  std::optional<SessionKey> ended;
};
[[nodiscard]] NamedSession FindNamedSession(const SessionSpace& space, std::string_view ns,
                                            std::string_view user, std::string_view token,
                                            bool may_write, TimeMs now, WriteBatch& batch);

/// Ends all of a user's sessions except `except` with one revocation op, in O(1). Logins with an
/// earlier authentication time are then rejected for 400 days, or for the namespace's absolute
/// timeout if that is longer. Returns how many sessions ended.
///   memory_is_full  a revocation that frees no session may be shared: see SharesRevocation
size_t RevokeUser(const SessionSpace& space, std::string_view ns, std::string_view user,
                  const NamedSession& except, TimeMs now, WriteBatch& batch,
                  std::string_view by = {}, bool memory_is_full = false);

/// Like RevokeUser, for a user who is being blocked. The revocation is never shared.
size_t EndSessionsOfBlocked(const SessionSpace& space, std::string_view ns, std::string_view user,
                            TimeMs now, WriteBatch& batch, std::string_view by);

/// Ends the sessions of a user that `handles` name, except `except`. Returns how many ended.
size_t RevokeHandles(const SessionSpace& space, std::string_view ns, std::string_view user,
                     std::span<const std::string_view> handles, const NamedSession& except,
                     TimeMs now, WriteBatch& batch, std::string_view by = {});

/// Like RevokeUser, for all sessions of a namespace. Returns how many ended.
uint64_t RevokeNamespace(const SessionSpace& space, std::string_view ns, TimeMs now,
                         WriteBatch& batch, std::string_view by = {});

/// Erases a user's session history, including that of the sessions that `batch` ends.
void ForgetUser(const SessionSpace& space, std::string_view ns, std::string_view user,
                WriteBatch& batch);

}  // namespace cloakroom
