#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/op/session_key.h"
#include "store/rows/row_key.h"
#include "store/sessions/event_observer.h"

namespace cloakroom {

/// Records that a login has exceeded its user's session limit across shards. The row is logged with
/// the login and deleted after the evictions, so that they can resume after a failure.
struct PendingEviction {
  std::string ns;
  std::string user;
  uint32_t max = 0;                      // the session limit of the login
  std::vector<SessionHandle> victims{};  // the sessions over that limit at the time
  Actor actor{};

  /// The row of a login that stores its session in this shard, under `token`.
  [[nodiscard]] static RowKey KeyOfLocalLogin(const SessionKey& token);
  /// The row of a login that moves the session of `old_token` to another shard.
  [[nodiscard]] static RowKey KeyOfRemoteLogin(const SessionKey& old_token);
  /// The token in one of these keys. No value: the key belongs to another kind of entry.
  [[nodiscard]] static std::optional<SessionKey> TokenIn(uint32_t db, std::string_view key);

  void Put(const Keyspace& keys, const RowKey& key, WriteBatch& batch) const;
  /// No value: the row is missing or malformed.
  [[nodiscard]] static std::optional<PendingEviction> At(const Keyspace& keys, const RowKey& key);
};

}  // namespace cloakroom
