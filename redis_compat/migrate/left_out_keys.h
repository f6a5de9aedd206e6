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
#include "store/shard/shard.h"

namespace cloakroom {

/// Keeps the keys that a copy leaves out from making other keys wrong. A key is here as it is in
/// the Redis, or not at all:
///
///   RENAME stream k          deletes k
///   ZADD k 1 m               has no effect if k is the result of a GEOSEARCHSTORE
///   SET stream v KEEPTTL     v gets the deadline of the stream
///
/// So it remembers the names of strings and sorted sets that are left out, and of other keys that
/// have a deadline.
class LeftOutKeys {
 public:
  explicit LeftOutKeys(Shard& shard) : shard_(shard) {}

  /// Notes a key of an unsupported type in a dump. `deadline` is in store time.
  void Dumped(uint32_t db, std::string_view key, TimeMs deadline);
  /// Leaves out a command that is no command here.
  void Skip(uint32_t db, Args args, const UnsupportedCommand& command);

  struct Verdict {
    bool done = false;                           // false: the caller executes the command
    std::optional<std::string_view> left_out{};  // a key that the command writes only in the Redis
  };
  /// Takes note of a command of ours that writes, and does its work if it uses a key that is left
  /// out. It has neither conditions nor a relative expiry.
  ///   ahead_ms  the clock of its times, less store time
  [[nodiscard]] Verdict Take(uint32_t db, Args args, const CommandSpec& spec, TimeMs ahead_ms);

  void Clear() { notes_.clear(); }
  void ClearSlots(const SlotSet& slots);

 private:
  /// What is known of a key that is left out.
  struct Note {
    std::optional<ValueType> type{};  // if it is one of ours, whose commands would change a part
    TimeMs deadline = kNoDeadline;
    // An array that is left empty goes without a DEL, and its deadline with it.
    bool deadline_in_doubt = false;
  };
  using Notes = std::map<std::string, Note, std::less<>>;

  [[nodiscard]] const Entry* Stored(uint32_t db, std::string_view key) const;
  [[nodiscard]] Note NoteOf(uint32_t db, std::string_view key) const;
  void Remember(uint32_t db, std::string_view key, const Note& note);
  void LeaveOut(uint32_t db, std::string_view key, const Note& note);
  void Doubt(uint32_t db, std::string_view key);
  [[nodiscard]] TimeMs StoreTime(std::string_view word, int64_t unit_ms, TimeMs ahead_ms) const;

  [[nodiscard]] Verdict Expire(uint32_t db, std::string_view key, TimeMs deadline);
  [[nodiscard]] Verdict Transfer(uint32_t db, Args args, std::string_view name);
  [[nodiscard]] Verdict Restore(uint32_t db, Args args, TimeMs ahead_ms);
  [[nodiscard]] Verdict Write(uint32_t db, Args args, const CommandSpec& spec);
  [[nodiscard]] Verdict SetKeepingDeadlines(uint32_t db, Args args);
  void SwapDatabases(Args args);

  Shard& shard_;
  std::map<uint32_t, Notes> notes_;  // by database
  std::vector<size_t> keys_;         // indexes of the keys of the current command
  WriteBatch batch_;
};

}  // namespace cloakroom
