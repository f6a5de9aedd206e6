#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "store/base/hash.h"
#include "store/base/time.h"
#include "store/sessions/value/field_names.h"

namespace cloakroom {

/// What sessions created by the same application code typically have in common: namespace,
/// timeouts and item names. Its encoding, the "description", is
///
///   ns varint | idle varint | abs varint | meta count varint | field count varint |
///   names of meta | names of fields (see FieldNames)
struct SessionShape {
  uint32_t ns = 0;  // a Namespace's id, local to the process
  TimeMs idle_ms = 0;
  TimeMs abs_ms = 0;
  uint32_t meta_count = 0;
  uint32_t field_count = 0;      // including deleted ones
  const char* names = nullptr;   // of meta, then of fields; points into `description`
  std::string_view description;  // the bytes of the shape
  uint64_t number = 0;           // unique and never reused; 0: not shared
  uint64_t name_bytes = 0;       // of a shared shape: see NameBytes

  /// Decodes a description. O(1).
  [[nodiscard]] static SessionShape Read(std::string_view description);
  /// Appends everything except the names.
  void AppendHead(std::string& out) const;
};

/// A reference-counted dictionary of shapes. A session stores a short id instead of its
/// timeouts and item names.
///
/// A shape is shared from its second use, if that follows soon enough. Any number of shapes may
/// be used only once, for example when absolute timeouts are shortened. Sharing those would
/// cost more than it saves and fill the dictionary, so they are stored inline in the session.
/// So are long shapes, and those of a namespace that has too many.
class SessionShapes {
 public:
  static constexpr size_t kShapesMax = 4096;  // of one namespace
  static constexpr size_t kDescriptionBytesMax = 512;
  /// A shape is shared if at most about this many new shapes appear before its second use. It
  /// exceeds kShapesMax, so a restore shares as much although it adds the sessions in random order.
  static constexpr size_t kRecentMax = 4 * kShapesMax;

  /// `seed` keys the hash of the descriptions.
  explicit SessionShapes(uint64_t seed) : seed_(seed), ids_(0, KeyedHash{seed}) {}

  /// Adds a reference to a shape and returns its id (from 1). The shape takes over the name
  /// references that `description` holds. Returns 0 if the shape is not shared, in which case
  /// the caller keeps those references.
  ///   is_common  shares the shape from its first use
  [[nodiscard]] uint32_t Use(std::string_view description, FieldNames& names,
                             bool is_common = false);
  /// Adds a reference to a shape that is already shared.
  void UseAgain(uint32_t id) { ++shapes_[id - 1]->uses; }
  /// The shape that was used last, which most likely fits the next session too. 0: there is none.
  [[nodiscard]] uint32_t newest() const { return newest_; }
  /// Drops one reference to a shape.
  void Release(uint32_t id, FieldNames& names);
  [[nodiscard]] const SessionShape& At(uint32_t id) const { return shapes_[id - 1]->shape; }

  [[nodiscard]] size_t size() const { return ids_.size(); }
  /// Approximate memory of the shapes.
  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  [[nodiscard]] bool SeenBefore(std::string_view description);

  struct Shared {
    std::string bytes;
    SessionShape shape;
    uint64_t uses = 0;
  };

  uint64_t seed_;
  // Partial hashes of shapes that were recently used once, indexed by hash.
  std::array<uint32_t, kRecentMax> recent_{};
  // The keys are views of the bytes in shapes_.
  std::unordered_map<std::string_view, uint32_t, KeyedHash> ids_;
  std::vector<std::unique_ptr<Shared>> shapes_;  // by id - 1; nullptr: free
  std::vector<uint32_t> free_;
  std::vector<uint32_t> of_namespace_;  // how many shapes each namespace has, by its id
  size_t bytes_ = 0;
  uint64_t made_ = 0;
  uint32_t newest_ = 0;
};

/// The sum of the lengths of a shape's names. O(names).
[[nodiscard]] uint64_t NameBytes(const SessionShape& shape, const FieldNames& names);

/// Drops one reference to each name of a shape.
void ReleaseNames(const SessionShape& shape, FieldNames& names);

}  // namespace cloakroom
