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

/// Counts the entries of a row database by namespace and slot. Counts are per slot because a
/// shard also stores rows of incoming and outgoing slots. `own` selects the slots to count
/// (nullptr: all).
class NamespaceCounts {
 public:
  explicit NamespaceCounts(uint32_t db) : db_(db) {}

  void Add(const KeyRef& key);
  void Remove(const KeyRef& key);
  void Clear() { *this = NamespaceCounts(db_); }

  /// O(1) if `own` is nullptr, otherwise O(slots).
  [[nodiscard]] uint64_t Count(std::string_view ns, const SlotSet* own) const;
  /// Visits the namespaces whose count is not 0.
  void ForEach(const SlotSet* own, FunctionRef<void(std::string_view)> visit) const;
  /// Approximate memory of the counters.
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
