#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "store/base/hash.h"

namespace cloakroom {

/// A reference-counted dictionary of the field and meta names in one namespace. Long names, and
/// names beyond the first few thousand, are stored inline in the sessions, so an application
/// cannot grow the dictionary without limit.
///
/// In a value, a name is a varint: id * 2, or else size * 2 + 1 followed by the bytes.
class FieldNames {
 public:
  static constexpr size_t kNamesMax = 4096;
  static constexpr size_t kNameBytesMax = 128;

  /// `seed` keys the hash of the names, so that clients cannot force collisions.
  explicit FieldNames(uint64_t seed) : ids_(0, KeyedHash{seed}) {}

  /// Appends the encoded `name` and adds a reference to it.
  void Append(std::string& out, std::string_view name);

  /// Reads a name and moves `at` past it. The view is valid while the name is referenced.
  [[nodiscard]] std::string_view Read(const char*& at) const;

  static void Skip(const char*& at);

  /// Drops one reference to the name at `at`.
  void Release(const char* at);

  [[nodiscard]] size_t size() const { return ids_.size(); }
  /// Approximate memory of the dictionary.
  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  struct Name {
    std::string text;
    uint64_t uses = 0;
  };

  // Views of the texts in names_.
  std::unordered_map<std::string_view, uint32_t, KeyedHash> ids_;
  std::vector<std::unique_ptr<Name>> names_;  // by id; nullptr: free
  std::vector<uint32_t> free_;
  size_t bytes_ = 0;
};

}  // namespace cloakroom
