#pragma once

#include <cstddef>
#include <cstring>
#include <functional>
#include <memory>

#include "store/base/check.h"
#include "store/table/element.h"
#include "store/table/entry.h"
#include "store/table/table.h"

namespace cloakroom {

/// The elements of a large collection, in a structure that its type chooses. The value of an entry
/// of Encoding::kTable is a pointer to this object, which the entry owns. These functions are what
/// the keyspace needs to count, copy, save and free it.
class Collection {
 public:
  /// About how much memory the object itself takes, which memory() leaves out.
  static constexpr size_t kObjectBytes = 40;

  Collection() = default;
  virtual ~Collection() = default;
  Collection(const Collection&) = delete;
  Collection& operator=(const Collection&) = delete;

  /// How many elements are stored, dead or alive. O(1).
  [[nodiscard]] virtual size_t size() const = 0;
  /// O(1).
  [[nodiscard]] virtual Table::Memory memory() const = 0;
  /// Computes Memory::block_bytes from all elements, for tests. O(size).
  [[nodiscard]] virtual size_t CountBlockBytes() const = 0;
  /// O(size).
  [[nodiscard]] virtual std::unique_ptr<Collection> Copy() const = 0;
  /// Adds an element of an image. False: the collection has it already, or cannot hold it.
  [[nodiscard]] virtual bool Load(const Element& element) = 0;
  /// Frees about `budget` elements of a collection that was set aside. See Table::Drain.
  virtual bool Drain(size_t budget) = 0;

  /// Hands out each element that the collection had at one moment, once, while the collection
  /// continues to change. A change may hand out an element ahead of Step. See TableCapture.
  class Capture {
   public:
    virtual ~Capture() = default;
    /// Hands out about `budget` elements, and takes their number off `budget`. True: all are done.
    virtual bool Step(size_t& budget) = 0;
    [[nodiscard]] virtual size_t memory_bytes() const = 0;
  };
  using TakeElement = std::function<void(const Element&)>;
  /// Begins a capture of the elements that live at `time`. One at a time. O(1).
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

/// Makes `entry` the owner of `collection`. Its value must have the size of a pointer.
inline void GiveCollection(Entry& entry, std::unique_ptr<Collection> collection) {
  DCHECK(entry.encoding() == Encoding::kTable && entry.value_size() == sizeof(void*));
  const Collection* const given = collection.release();
  std::memcpy(entry.value_data(), &given, sizeof(void*));
}

/// Takes the collection out of an entry of Encoding::kTable that is about to be erased or replaced.
[[nodiscard]] inline std::unique_ptr<Collection> TakeCollection(const Entry& entry) {
  return std::unique_ptr<Collection>(CollectionOf(entry));
}

}  // namespace cloakroom
