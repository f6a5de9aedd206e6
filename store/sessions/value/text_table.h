#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "store/base/check.h"
#include "store/base/hash.h"

namespace cloakroom {

/// A reference-counted set of texts, each with a small id that is local to the process. It holds at
/// most kTextsMax, so clients cannot grow it without limit.
class TextTable {
 public:
  static constexpr size_t kTextsMax = 4096;

  /// `seed` keys the hash of the texts, so that clients cannot force collisions.
  explicit TextTable(uint64_t seed) : ids_(0, KeyedHash{seed}) {}

  /// Adds a reference to `text`, and returns its id. nullopt if it is new and the table is full.
  [[nodiscard]] std::optional<uint32_t> Use(std::string_view text);
  /// Drops one reference. The last one frees the text and its id.
  void Release(uint32_t id);
  /// The view is valid while the text is referenced.
  [[nodiscard]] std::string_view At(uint32_t id) const {
    DCHECK(id < texts_.size() && texts_[id] != nullptr);
    return texts_[id]->text;
  }

  [[nodiscard]] size_t size() const { return ids_.size(); }
  /// Approximate memory of the table.
  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  struct Text {
    std::string text;
    uint64_t uses = 0;
  };

  std::unordered_map<std::string_view, uint32_t, KeyedHash> ids_;  // by views of texts_
  std::vector<std::unique_ptr<Text>> texts_;                       // by id; nullptr: free
  std::vector<uint32_t> free_;
  size_t bytes_ = 0;
};

}  // namespace cloakroom
