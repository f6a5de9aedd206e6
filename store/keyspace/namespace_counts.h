#pragma once

#include <absl/container/btree_map.h>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include "store/base/function_ref.h"
#include "store/base/position.h"
#include "store/base/slot_set.h"

namespace cloakroom {

/// Counts the entries of a database of rows by namespace and slot. The slots are kept apart because
/// a shard also stores rows of slots that are arriving or have left. Below, `own` selects the slots
/// that count, and nullptr selects all.
class NamespaceCounts {
 public:
  explicit NamespaceCounts(uint32_t db) : db_(db) {}

  void Add(const KeyRef& key);
  void Remove(const KeyRef& key);
  void Clear() { *this = NamespaceCounts(db_); }

  /// Reads one counter without `own`, and otherwise at most one for each slot.
  [[nodiscard]] uint64_t Count(std::string_view ns, const SlotSet* own) const;
  /// Visits the namespaces whose count is not 0.
  void ForEach(const SlotSet* own, FunctionRef<void(std::string_view)> visit) const;
  /// An estimate of the memory of the counters.
  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  struct Counts {
    uint64_t total = 0;
    absl::btree_map<uint32_t, uint32_t> by_slot;  // has no zeros
  };

  uint32_t db_;
  std::map<std::string, Counts, std::less<>> namespaces_;
  size_t bytes_ = 0;
};

}  // namespace cloakroom
