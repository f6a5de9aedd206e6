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

/// Functions that work on all sessions of a user, or of a namespace. `by` is the account that
/// revokes sessions, for the history.

/// One page of a list of sessions.
struct SessionPage {
  std::string cursor;  // "0": this is the last page
  std::vector<UserSessions::LiveSession> sessions;
};

/// A user's live sessions, last seen first, at most `count`, beginning at `cursor` ("0": the
/// start). A session that is used between two pages moves to the front, and later pages do not list
/// it again.
///   errors  kInvalid  no page has returned this cursor
///   cost    O(count)
[[nodiscard]] Result<SessionPage> ListSessions(const SessionSpace& space, std::string_view ns,
                                               std::string_view user, std::string_view cursor,
                                               size_t count, TimeMs now);

/// Which sessions a scan lists.
enum class ScanScope : uint8_t {
  kShard,      // all of this shard
  kOwnRun,     // those up to the next slot of another shard. That shard continues the scan
  kPartOfAll,  // all of this shard, with positions that all shards agree on
};
struct ScanPage {
  struct Session {
    uint64_t position;
    const Entry* entry;
  };
  uint64_t cursor = 0;  // the position at which the next page begins; 0: this is the last one
  std::vector<Session> sessions;
};
/// With kPartOfAll, a page needs all sessions of a slot's users. If those are many, they are read
/// over several calls, and this keeps the first ones by position.
struct SlotSearch {
  struct Kept {
    uint64_t position;
    std::string user;
    SessionHandle handle;
  };
  uint32_t order = 0;  // of the users at which it continues; 0: no search is under way
  uint64_t at = 0;     // the positions from `at` to before `end` are kept
  uint64_t end = 0;
  std::vector<Kept> kept;
};

/// About `count` live sessions of a namespace, from the position `cursor` on. A position is below
/// 2^53, and begins with a slot. That of a user's session depends only on its user and its handle,
/// so no rotation hides it from a scan. With kOwnRun, this holds only within the user's slot.
///   search  if it is under way afterwards, the page is void: call again with the same arguments
///   cost    O(count) for each call
[[nodiscard]] ScanPage ScanSessions(const SessionSpace& space, std::string_view ns, ScanScope scope,
                                    uint64_t cursor, size_t count, TimeMs now, SlotSearch& search);

/// Finds which session of the user a token names. `live` has no value if it names none. A spent
/// token counts as reuse. If that ends its session (see session.h), `ended` is the session.
struct NamedSession {
  std::optional<SessionKey> live;
  std::optional<SessionKey> ended;
};
[[nodiscard]] NamedSession FindNamedSession(const SessionSpace& space, std::string_view ns,
                                            std::string_view user, std::string_view token,
                                            bool may_write, TimeMs now, WriteBatch& batch);

/// Ends all sessions of a user, except `except`, by one mark. O(1), however many they are. Until
/// the namespace's abs has passed, no login can use an authentication from before this. Returns how
/// many sessions ended.
///   memory_is_full  a revocation that frees no session may share its mark: see SharesRevocation
size_t RevokeUser(const SessionSpace& space, std::string_view ns, std::string_view user,
                  const NamedSession& except, TimeMs now, WriteBatch& batch,
                  std::string_view by = {}, bool memory_is_full = false);

/// Ends the sessions of a user that `handles` name, except `except`. Returns how many ended.
size_t RevokeHandles(const SessionSpace& space, std::string_view ns, std::string_view user,
                     std::span<const std::string_view> handles, const NamedSession& except,
                     TimeMs now, WriteBatch& batch, std::string_view by = {});

/// Ends all sessions of a namespace by one mark, which is remembered as that of RevokeUser is.
/// Returns how many ended.
uint64_t RevokeNamespace(const SessionSpace& space, std::string_view ns, TimeMs now,
                         WriteBatch& batch, std::string_view by = {});

/// Erases what is remembered of the ended sessions of a user, also of those that `batch` ends.
void ForgetUser(const SessionSpace& space, std::string_view ns, std::string_view user,
                WriteBatch& batch);

}  // namespace cloakroom
