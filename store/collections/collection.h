#pragma once

#include <cstddef>
#include <cstring>
#include <functional>
#include <memory>

#include "store/base/check.h"
#include "store/collections/element_runs.h"
#include "store/table/element.h"
#include "store/table/entry.h"
#include "store/table/table.h"

namespace cloakroom {

/// The elements of a large collection, in a type-specific structure. An entry with Encoding::kTable
/// owns a pointer to one. The keyspace uses this interface to count, copy, save and free it.
class Collection {
 public:
  /// The approximate size of the object itself, which memory() excludes.
  static constexpr size_t kObjectBytes = 40;

  Collection() = default;
  virtual ~Collection() = default;
  Collection(const Collection&) = delete;
  Collection& operator=(const Collection&) = delete;

  /// The number of stored elements, including expired ones. O(1).
  [[nodiscard]] virtual size_t size() const = 0;
  /// O(1).
  [[nodiscard]] virtual Table::Memory memory() const = 0;
  /// Computes Memory::block_bytes from all elements, for tests. O(size).
  [[nodiscard]] virtual size_t CountBlockBytes() const = 0;
  /// O(size).
  [[nodiscard]] virtual std::unique_ptr<Collection> Copy() const = 0;
  /// Adds up to kRunElementsMax elements from a snapshot. Returns false if one is a duplicate or
  /// invalid for this type.
  [[nodiscard]] virtual bool Load(ElementRun elements) = 0;
  /// Frees about `budget` blocks of a discarded collection. See Table::Drain.
  virtual bool Drain(size_t budget) = 0;

  /// Emits every element exactly once, as of the capture's start, while the collection keeps
  /// changing. A change may emit an element before Step reaches it. See TableCapture.
  class Capture {
   public:
    virtual ~Capture() = default;
    /// Emits about `budget` elements and deducts them from `budget`. Returns true when finished.
    virtual bool Step(size_t& budget) = 0;
    [[nodiscard]] virtual size_t memory_bytes() const = 0;
  };
  using TakeElement = std::function<void(const Element&)>;
  /// Starts capturing the elements that are live at `time`. One capture at a time. O(1).
  [[nodiscard]] virtual std::unique_ptr<Capture> BeginCapture(TimeMs time, TakeElement take) = 0;
  /// Whether a Capture still reads the collection. If so, it must not be drained or destroyed.
  [[nodiscard]] virtual bool captured() const = 0;
};

/// The collection of an entry that has Encoding::kTable.
[[nodiscard]] inline Collection* CollectionOf(const Entry& entry) {
  DCHECK(entry.encoding() == Encoding::kTable);
  Collection* collection = nullptr;
  std::memcpy(&collection, entry.value().data(), sizeof(void*));
  return collection;
}

/// The memory of an entry's value, or of the elements that it owns.
[[nodiscard]] inline size_t ValueMemory(const Entry& entry) {
  return entry.encoding() == Encoding::kTable ? CollectionOf(entry)->memory().block_bytes
                                              : entry.value_size();
}

/// Makes `entry` the owner of `collection`. Its value must have the size of a pointer.
inline void GiveCollection(Entry& entry, std::unique_ptr<Collection> collection) {
  DCHECK(entry.encoding() == Encoding::kTable && entry.value_size() == sizeof(void*));
  const Collection* const given = collection.release();
  std::memcpy(entry.value_data(), &given, sizeof(void*));
}

/// Takes ownership of the collection of a kTable entry that is about to be erased or replaced.
[[nodiscard]] inline std::unique_ptr<Collection> TakeCollection(const Entry& entry) {
  return std::unique_ptr<Collection>(CollectionOf(entry));
}

}  // namespace cloakroom
