#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "store/base/position.h"
#include "store/base/time.h"
#include "store/op/op.h"
#include "store/table/element.h"
#include "store/table/entry.h"

namespace cloakroom {

class Collection;
class CollectionEdit;
class NamedType;
class WriteBatch;
struct Op;
struct CompactLimits;

/// The interface through which type-independent code handles one type of collection: see TypeOf.
/// All virtual functions are pure, so an incomplete type does not compile.
///
/// A small collection is stored inside its entry, in a type-specific format. A large one has
/// Encoding::kTable, and its entry owns a Collection. Every `entry` argument must be of this type
/// and uncompressed: see Keyspace::Plain.
class CollectionType {
 public:
  /// The reply to TYPE.
  [[nodiscard]] virtual std::string_view name() const = 0;
  /// Whether elements have values as well as names.
  [[nodiscard]] virtual bool has_values() const = 0;
  /// The reply to OBJECT ENCODING. `entry` may be compressed.
  [[nodiscard]] virtual std::string_view EncodingName(const Entry& entry) const = 0;
  /// nullptr if a live copy must send the elements in order: see ValueMirror.
  [[nodiscard]] virtual const NamedType* named() const = 0;

  // Reading. Elements expired at `now` are skipped. An element's views are valid only within
  // `visit`, because a type may format it into a temporary buffer, as an intset does.

  [[nodiscard]] virtual size_t Size(const Entry& entry, TimeMs now) const = 0;
  /// Visits all elements, in their order if they have one.
  virtual void ForEach(const Entry& entry, TimeMs now, VisitElement visit) const = 0;

  // Generating ops, to copy a collection. No op is added for an empty set of elements.

  /// Adds ops that insert `elements` into the collection at `key`, creating it if absent. For a
  /// list, they append.
  ///   key_deadline  set before the elements' deadlines, which may expire the key.
  ///                 kNoDeadline keeps the key's current deadline
  void Put(uint32_t db, const KeyRef& key, std::span<const Element> elements, TimeMs key_deadline,
           WriteBatch& batch) const;
  /// The kind of the op that inserts an element called `name`: see WriteBatch::PutElements.
  [[nodiscard]] virtual OpKind PutKind(std::string_view name) const = 0;

  // Applying this type's ops: see CollectionOpOf.

  /// Applies `op`. Returns false if the collection is now empty: the caller erases the entry.
  [[nodiscard]] virtual bool Apply(const Op& op, CollectionEdit& edit) const = 0;

  /// Upper bounds on the size of a small collection just before an op is applied.
  struct Planned {
    size_t elements;
    size_t bytes;
    bool is_unchanged;  // no earlier op of the plan has changed the size of the stored entry
  };
  /// Inputs for estimating the memory that an inserting op needs, besides its payload size.
  struct MemoryNeed {
    size_t known_bytes;    // payload bytes that replace existing data
    size_t element_bytes;  // overhead per element of a Collection
    size_t widened_bytes;  // extra growth of a collection that stays small
    bool may_outgrow;      // a small collection may become a Collection
  };
  /// Bounds the memory for an op of Effect::kPut. `entry` is the stored one, or nullptr.
  [[nodiscard]] virtual MemoryNeed MemoryFor(const Op& op, const Entry* entry,
                                             const Planned& before,
                                             const CompactLimits& limits) const = 0;

  // Loading a snapshot.

  /// Whether the untrusted `value` is a valid, non-empty small collection.
  [[nodiscard]] virtual bool IsWellFormed(Encoding encoding, std::string_view value) const = 0;
  /// Creates an empty large collection.
  [[nodiscard]] virtual std::unique_ptr<Collection> NewCollection(uint64_t hash_seed) const = 0;

 protected:
  ~CollectionType() = default;
};

/// A type whose elements have unique names, by which a live copy tracks changes.
class NamedType : public CollectionType {
 public:
  [[nodiscard]] const NamedType* named() const final { return this; }

  /// Visits the element `name`. Returns false if it does not exist.
  virtual bool Find(const Entry& entry, std::string_view name, TimeMs now,
                    VisitElement visit) const = 0;
  /// Visits some elements and returns the next cursor, as Table::Scan does. A small collection is
  /// visited whole, whatever the cursor.
  virtual uint64_t Scan(const Entry& entry, TimeMs now, uint64_t cursor,
                        VisitElement visit) const = 0;

  /// Adds the op that removes the elements `names`. It ignores absent ones.
  virtual void Remove(uint32_t db, const KeyRef& key, std::span<const std::string_view> names,
                      WriteBatch& batch) const = 0;
  /// Visits the elements that `op` will change in `entry` (which may be nullptr). Only the parts
  /// that the op contains are filled in.
  virtual void ReadOp(const Op& op, const Entry* entry, VisitElement visit) const = 0;

 protected:
  ~NamedType() = default;
};

}  // namespace cloakroom
