#pragma once

#include <bitset>
#include <cstddef>
#include <optional>
#include <string_view>

#include "store/base/hash.h"

namespace cloakroom {

/// Spares an op with many elements most of its linear searches in a compact collection, which would
/// take quadratic time. It has one bit for each name, as in a Bloom filter.
class NameFilter {
 public:
  /// A short op does without a filter, which would cost more than its searches.
  explicit NameFilter(size_t op_elements) {
    if (op_elements > kSearchesMax) bits_.emplace();
  }

  /// If so, Add must get all names that the collection has.
  [[nodiscard]] bool is_used() const { return bits_.has_value(); }
  /// Returns false if `name` may have been added before.
  bool Add(std::string_view name) {
    if (!bits_) return false;
    auto bit = (*bits_)[HashBytes(name, 0) % kBits];
    const bool is_new = !bit;
    bit = true;
    return is_new;
  }

 private:
  static constexpr size_t kSearchesMax = 8;
  static constexpr size_t kBits = 8192;

  std::optional<std::bitset<kBits>> bits_;
};

}  // namespace cloakroom
