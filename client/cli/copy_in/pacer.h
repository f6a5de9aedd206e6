#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "store/base/time.h"

namespace cloakroom::copy_in {

/// Decides when a changed key with a large value is copied again. The source serves nobody during a
/// DUMP, and a tiny change would otherwise cost a whole one. Such keys wait in the order of their
/// first changes, and are released so that reading all of them together takes 2% of the time.
class Pacer {
 public:
  using KeysByDb = std::map<uint32_t, std::vector<std::string>>;

  /// How long to leave the source alone after it was busy for `busy_us`.
  [[nodiscard]] static TimeMs RestAfter(int64_t busy_us) { return busy_us * 49 / 1000; }

  /// Records the size of a value that was just read, or 0 for a key that is gone.
  void RecordSize(uint32_t db, std::string_view key, size_t bytes);
  [[nodiscard]] bool IsLarge(uint32_t db, std::string_view key) const;

  /// Makes a large key wait, unless it already does. The target has its writes before `since_ms`.
  void Defer(uint32_t db, std::string_view key, TimeMs since_ms);
  /// Starts the pause after a read that has kept the source busy for `busy_us`.
  void Charge(int64_t busy_us, TimeMs now_ms);

  // These return waiting keys, which keep waiting until Release.

  /// The keys whose turn has come. Empty during a pause.
  [[nodiscard]] KeysByDb Next(TimeMs now_ms) const;
  /// All waiting keys, also during a pause.
  [[nodiscard]] KeysByDb All() const { return Oldest(SIZE_MAX); }

  /// Ends the wait of keys that were copied.
  void Release(const KeysByDb& keys);
  /// The target has all writes to the waiting keys before this time. Nullopt if no key waits.
  [[nodiscard]] std::optional<TimeMs> since_ms() const;

 private:
  using Key = std::pair<uint32_t, std::string>;
  struct Waiting {
    Key key;
    size_t size_bytes;
    TimeMs since_ms;
  };

  /// The keys that have waited longest, until their values add up to `size_bytes`.
  [[nodiscard]] KeysByDb Oldest(size_t size_bytes) const;

  std::unordered_map<uint64_t, size_t> sizes_;  // of the large values, by the hash of their key
  std::list<Waiting> waiting_;                  // the oldest first
  std::map<Key, std::list<Waiting>::iterator> places_;
  TimeMs pause_end_ms_ = 0;
};

}  // namespace cloakroom::copy_in
