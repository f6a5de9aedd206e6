#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "store/base/position.h"
#include "store/base/time.h"
#include "store/table/element.h"
#include "store/table/entry.h"

namespace cloakroom {

class Collection;
class CollectionEdit;
class NamedType;
class WriteBatch;
struct Op;
struct PackedLimits;

/// All that the store needs to know of one type of collection, except for its commands. Code that
/// serves keys of any type asks here: see TypeOf. Every virtual function is pure, so a type that
/// lacks one does not compile.
///
/// A small collection is stored in its entry, in a form that only its type knows. A large one has
/// Encoding::kTable, and its entry owns a Collection. Each `entry` below is of this type, and is
/// not compressed: see Keyspace::Plain.
class CollectionType {
 public:
  /// The answer of TYPE.
  [[nodiscard]] virtual std::string_view name() const = 0;
  /// Whether an element has a value beside its name.
  [[nodiscard]] virtual bool has_values() const = 0;
  /// The answer of OBJECT ENCODING. `entry` may be compressed.
  [[nodiscard]] virtual std::string_view EncodingName(const Entry& entry) const = 0;
  /// nullptr: the elements are told apart by their places, as those of a list are.
  [[nodiscard]] virtual const NamedType* named() const = 0;

  // Reading. Elements that are dead at `now` are left out. The views of an element are valid only
  // within `visit`, because a type may have to spell it out, as an intset does its integers.

  [[nodiscard]] virtual size_t Size(const Entry& entry, TimeMs now) const = 0;
  /// Visits all elements, in their order if they have one.
  virtual void ForEach(const Entry& entry, TimeMs now, VisitElement visit) const = 0;

  // Writing ops, for those who copy a collection. No elements make no op.

  /// Adds the ops that put `elements` into the collection at `key`, which is created if absent.
  /// A list gets them at its end.
  ///   key_deadline  is set before the deadlines of the elements, which may end the key.
  ///                 kNoDeadline: the key keeps the one it has
  virtual void Put(uint32_t db, const KeyRef& key, std::span<const Element> elements,
                   TimeMs key_deadline, WriteBatch& batch) const = 0;

  // The ops of this type: see CollectionOpOf.

  /// Applies `op`. False: no element is left, and the caller erases the entry.
  [[nodiscard]] virtual bool Apply(const Op& op, CollectionEdit& edit) const = 0;

  /// Upper bounds for a small collection as it will be when an op comes to be applied.
  struct Planned {
    size_t elements;
    size_t bytes;
    bool is_unchanged;  // no earlier op of the plan has changed the size of the stored entry
  };
  /// What an op that puts elements needs beside the bytes of its payload.
  struct Room {
    size_t known_bytes;    // the part of the need that the collection has already
    size_t element_bytes;  // for each element of a Collection
    size_t widened_bytes;  // by which a collection that stays small may grow
    bool may_outgrow;      // a small collection may become a Collection
  };
  /// Bounds the memory for an op of Effect::kPut. `entry` is the stored one, or nullptr.
  [[nodiscard]] virtual Room RoomFor(const Op& op, const Entry* entry, const Planned& before,
                                     const PackedLimits& limits) const = 0;

  // Loading an image.

  /// Whether `value`, which comes from outside, is a small collection that is not empty.
  [[nodiscard]] virtual bool IsWellFormed(Encoding encoding, std::string_view value) const = 0;
  /// An empty large collection.
  [[nodiscard]] virtual std::unique_ptr<Collection> NewCollection(uint64_t hash_seed) const = 0;

 protected:
  ~CollectionType() = default;
};

/// A type whose elements have unique names. A live copy follows its changes by these names.
class NamedType : public CollectionType {
 public:
  [[nodiscard]] const NamedType* named() const final { return this; }

  /// Visits the element `name`. False: there is none.
  virtual bool Find(const Entry& entry, std::string_view name, TimeMs now,
                    VisitElement visit) const = 0;
  /// Visits some elements and returns the next cursor, as Table::Scan does. A small collection is
  /// visited whole, whatever the cursor.
  virtual uint64_t Scan(const Entry& entry, TimeMs now, uint64_t cursor,
                        VisitElement visit) const = 0;
  void ForEach(const Entry& entry, TimeMs now, VisitElement visit) const override {
    uint64_t cursor = 0;
    do cursor = Scan(entry, now, cursor, visit);
    while (cursor != 0);
  }

  /// Adds the op that removes the elements `names`. It ignores absent ones.
  virtual void Remove(uint32_t db, const KeyRef& key, std::span<const std::string_view> names,
                      WriteBatch& batch) const = 0;
  /// Visits the elements that `op` will change in `entry`, which may be nullptr, with as much of
  /// each as the op has.
  virtual void ReadOp(const Op& op, const Entry* entry, VisitElement visit) const = 0;

 protected:
  ~NamedType() = default;
};

}  // namespace cloakroom
