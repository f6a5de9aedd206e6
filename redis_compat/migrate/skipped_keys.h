#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"
#include "redis_compat/migrate/unsupported_commands.h"
#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/op/write_batch.h"
#include "store/rdb/rdb_sink.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Keeps skipped keys (those of unsupported types or commands) from corrupting other keys. Each key
/// either matches the Redis exactly or is absent:
///
///   RENAME array k           deletes k
///   ZADD k 1 m               has no effect if k is the result of a GEOSEARCHSTORE
///   SET array v KEEPTTL      v gets the expiry time of the array
///
/// To this end it remembers the skipped strings, sorted sets and streams, and other skipped keys
/// that expire.
class SkippedKeys {
 public:
  explicit SkippedKeys(Shard& shard) : shard_(shard) {}

  /// Records a key of an unsupported type in a dump. Its deadline is in store time.
  void Dumped(const RdbKey& key);
  /// Records the effects of skipping an unsupported command.
  void Skip(uint32_t db, Args args, const UnsupportedCommand& command);

  struct Verdict {
    bool done = false;                           // false: the caller executes the command
    std::optional<std::string_view> left_out{};  // a key that the command writes only in the Redis
  };
  /// Inspects a supported write command, and executes it here if it involves a skipped key. The
  /// command must have neither conditions nor a relative expiry.
  ///   wall_offset_ms  the primary's wall clock minus store time
  [[nodiscard]] Verdict Take(uint32_t db, Args args, const CommandSpec& spec,
                             TimeMs wall_offset_ms);

  void Clear() { infos_.clear(); }
  void ClearSlots(const SlotSet& slots);

 private:
  /// The metadata of a skipped key.
  struct KeyInfo {
    std::optional<ValueType> type{};  // set for a supported type, whose commands may change a part
    TimeMs deadline = kNoDeadline;
    // Redis removes an emptied array, and its expiry time, without sending a DEL.
    bool deadline_in_doubt = false;
  };
  using KeyInfos = std::map<std::string, KeyInfo, std::less<>>;

  [[nodiscard]] const Entry* Stored(uint32_t db, std::string_view key) const;
  [[nodiscard]] KeyInfo InfoOf(uint32_t db, std::string_view key) const;
  void Remember(uint32_t db, std::string_view key, const KeyInfo& info);
  void LeaveOut(uint32_t db, std::string_view key, const KeyInfo& info);
  void Doubt(uint32_t db, std::string_view key);
  [[nodiscard]] TimeMs StoreTime(std::string_view arg, int64_t unit_ms,
                                 TimeMs wall_offset_ms) const;

  [[nodiscard]] Verdict Expire(uint32_t db, std::string_view key, TimeMs deadline);
  [[nodiscard]] Verdict Transfer(uint32_t db, Args args, std::string_view name);
  [[nodiscard]] Verdict Restore(uint32_t db, Args args, TimeMs wall_offset_ms);
  [[nodiscard]] Verdict Write(uint32_t db, Args args, const CommandSpec& spec);
  [[nodiscard]] Verdict SetKeepingDeadlines(uint32_t db, Args args);
  void SwapDatabases(Args args);

  Shard& shard_;
  std::map<uint32_t, KeyInfos> infos_;  // by database
  std::vector<size_t> keys_;            // indexes of the keys of the current command
  WriteBatch batch_;
};

}  // namespace cloakroom
