#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/hash.h"

namespace cloakroom {

/// Maps each key to the clients that have read it. As in Redis, a key name covers all databases.
class TrackingTable {
 public:
  struct Row {
    std::string key;
    std::vector<uint64_t> readers;  // client ids, sorted; some may have disconnected
  };

  explicit TrackingTable(uint64_t hash_seed) : hash_{hash_seed} {}

  /// Adds a reader. Before a row grows, it drops the readers for which `is_gone` holds.
  void Add(std::string_view key, uint64_t reader, FunctionRef<bool(uint64_t)> is_gone);
  /// Removes a key. The row has no readers if the key was not tracked.
  [[nodiscard]] Row Take(std::string_view key);
  /// Precondition: keys() > 0
  [[nodiscard]] Row TakeOldest() { return Take(rows_.front().key); }
  /// Empties the table without freeing its rows.
  void Clear();
  /// Frees some of the rows that Clear has detached. Returns whether any remain.
  [[nodiscard]] bool FreeCleared();

  [[nodiscard]] size_t keys() const { return rows_.size(); }
  [[nodiscard]] size_t items() const { return items_; }
  /// An estimate of the allocated memory.
  [[nodiscard]] size_t bytes() const;

 private:
  using Index = std::unordered_map<std::string_view, std::list<Row>::iterator, KeyedHash>;
  [[nodiscard]] Index& IndexOf(std::string_view key) {
    return indexes_[hash_(key) % indexes_.size()];
  }

  KeyedHash hash_;
  std::list<Row> rows_;         // the oldest first
  std::vector<Index> indexes_;  // many, so that a rehash is short
  size_t items_ = 0;
  size_t key_bytes_ = 0;
  std::list<Row> cleared_rows_;
  std::vector<Index> cleared_indexes_;
};

}  // namespace cloakroom
