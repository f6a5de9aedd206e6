#pragma once

#include <optional>
#include <string_view>

#include "store/base/result.h"
#include "store/rows/row_key.h"

namespace cloakroom {

inline constexpr size_t kBlockReasonBytesMax = 1024;

[[nodiscard]] inline RowKey BlockKey(std::string_view ns, std::string_view user) {
  return RowKey::Of(kBlocksDb, {ns, user});
}

/// Keeps a user from logging in. It is a row in the user's slot, which expires with the block:
///
///   since varint | span varint | by sized | reason sized
struct UserBlock {
  TimeMs since_wall = 0;
  TimeMs span_ms = 0;   // 0: until it is lifted
  std::string_view by;  // the account
  std::string_view reason;
  TimeMs deadline = kNoDeadline;

  /// The views are valid until two more rows are read: see Keyspace::Plain.
  [[nodiscard]] static UserBlock Of(const Keyspace& keys, const Entry& entry);
  [[nodiscard]] static std::optional<UserBlock> At(const Keyspace& keys, const RowKey& key,
                                                   TimeMs now);
  void Put(const Keyspace& keys, const RowKey& key, WriteBatch& batch) const;
};

/// Whether this shard owns the slot of `user` and has a block for it. Free without blocks.
[[nodiscard]] bool IsBlocked(const Keyspace& keys, std::string_view ns, std::string_view user,
                             TimeMs now);
/// The error for the login of a blocked user. Applications show it, so it omits the reason.
[[nodiscard]] inline tl::unexpected<Error> Blocked() {
  return Fail(Code::kBlocked, "the user is blocked");
}

/// Removes the reason from the block of a user, if there is one.
void EraseBlockReason(const Keyspace& keys, std::string_view ns, std::string_view user, TimeMs now,
                      WriteBatch& batch);

}  // namespace cloakroom
