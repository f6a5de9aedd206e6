#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

namespace cloakroom {

/// A growing set of borrowed strings in order of insertion: an open-addressed index over a vector.
///
/// `seed` keys the hash, so that clients cannot force collisions. Operations pass the keyed
/// hash of the command's key, which is also secret.
class Distinct {
 public:
  explicit Distinct(uint64_t seed) : seed_(seed) {}

  void Reserve(size_t count);

  /// Adds `text` unless the set has it. Its bytes must outlive the set. Returns whether it was
  /// added. O(1), amortized.
  bool Insert(std::string_view text);
  [[nodiscard]] bool Contains(std::string_view text) const;

  [[nodiscard]] size_t size() const { return items_.size(); }
  [[nodiscard]] const std::vector<std::string_view>& items() const { return items_; }

 private:
  /// An index cell: 0 if empty, else hash bits in the high half and item index + 1 in the low
  /// half.
  using Cell = uint64_t;

  [[nodiscard]] size_t Probe(std::string_view text, uint64_t hash) const;
  void Rehash(size_t cells);

  uint64_t seed_;
  std::vector<std::string_view> items_;
  std::vector<Cell> cells_;  // a power of two, at most half full
};

/// Detects repeated arguments of a command. An operation does not see its own batch, so it would
/// otherwise count each repeat as another change. Considers the indexes 0, stride, 2 * stride, ...
class FirstOccurrences {
 public:
  FirstOccurrences(std::span<const std::string_view> strings, size_t stride, uint64_t seed)
      : strings_(strings), stride_(stride), seen_(seed) {}

  /// Whether `strings[place]` is a first occurrence. Call it once per index, in ascending order.
  [[nodiscard]] bool IsFirst(size_t place);

 private:
  // Up to this many arguments, comparing is cheaper than hashing, and allocates nothing.
  static constexpr size_t kCompareMax = 16;

  std::span<const std::string_view> strings_;
  size_t stride_;
  Distinct seen_;
};

}  // namespace cloakroom
