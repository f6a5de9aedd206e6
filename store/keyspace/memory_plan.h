#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <unordered_map>

#include "store/keyspace/keyspace.h"
#include "store/op/op_reader.h"

namespace cloakroom {

/// Estimates the additional memory that a keyspace needs for a sequence of batches that are not
/// applied yet. The result is an upper bound at every point in the sequence.
///
/// Memory that was counted for a key stays reserved for it, and later writes to the key reuse it.
class MemoryPlan {
 public:
  explicit MemoryPlan(const Keyspace& keys) : keys_(keys) {}

  /// Adds the next batch, with its positions. Its ops may read keys that an earlier batch
  /// creates. O(ops and elements), with one lookup each.
  void Add(std::string_view ops, std::span<const Position> positions);
  /// Plans for `target` to hold the union of `sources`, in place of ops that are not known yet.
  /// Returns an upper bound of the union's size in bytes. O(sources).
  size_t Unite(uint32_t db, const KeyRef& target, std::span<const KeyRef> sources);

  /// Whether any of the batches refers to `key`.
  [[nodiscard]] bool Names(uint32_t db, const KeyRef& key) const {
    return Find(db, key) != nullptr;
  }
  [[nodiscard]] size_t bytes() const { return bytes_; }
  /// The part of bytes() that is not for sessions. A large collection that is deleted and stored
  /// again counts only with its expected growth, so this is not a strict upper bound.
  [[nodiscard]] size_t KeyBytes() const;

 private:
  /// A key as it will be after the batches that were added.
  struct Planned {
    size_t value = 0;       // bytes of the value in its block
    size_t saved = 0;       // additional bytes when decompressed
    size_t holds = 0;       // the entry with all that it points to; 0: there is none
    size_t reserved = 0;    // bytes that were counted for the key, or that it held before
    size_t members = 0;     // of a small collection, at most
    bool is_table = false;  // a large collection
    bool armed = false;
    bool timed = false;  // a hash with a field deadline
  };

  /// A large collection that was deleted, and the elements that were stored at its key afterwards.
  struct Replacement {
    const Entry* old = nullptr;
    bool keeps_type = true;
    size_t elements = 0;
    size_t payload_bytes = 0;
    size_t overhead_bytes = 0;  // at most, for all elements
    size_t counted_bytes = 0;   // their part of bytes()

    [[nodiscard]] size_t Growth() const;
  };

  [[nodiscard]] static uint64_t IdOf(uint32_t db, const KeyRef& key);
  [[nodiscard]] Planned Now(const Entry* entry) const;
  [[nodiscard]] const Planned* Find(uint32_t db, const KeyRef& key) const;
  Planned& Of(uint32_t db, const KeyRef& key, const Entry* entry);
  Planned& Of(uint32_t db, const KeyRef& key);

  /// Records that `at` will hold `holds` bytes. If that exceeds its reserve, reserves `claimed`.
  void Claim(Planned& at, size_t holds, size_t claimed);
  /// Plans the decompression of a value, because an op changes part of it.
  void Expand(Planned& at);
  void Arm(Planned& at);
  void ArmFields(Planned& at, const KeyRef& key);
  void AddFieldDeadlines(const Op& op, const KeyRef& key);
  void AddString(const Op& op, const KeyRef& key);
  void AddMove(const Op& op, const KeyRef& key, const KeyRef& key2);
  void AddDelete(const Op& op, const KeyRef& key);
  void AddElements(const Op& op, const KeyRef& key, ValueType type);
  [[nodiscard]] size_t MemoryForElements(const Op& op, const KeyRef& key, ValueType type,
                                         const Entry* entry, Planned& at,
                                         size_t& overhead_bytes) const;

  const Keyspace& keys_;
  size_t bytes_ = 0;
  size_t session_bytes_ = 0;
  // The first key is stored inline, so the common single-key batch allocates nothing.
  std::optional<uint64_t> first_id_;
  Planned first_;
  std::unordered_map<uint64_t, Planned> others_;
  std::unordered_map<uint64_t, Replacement> replacements_;
};

/// How much more memory `keys` will hold once `batch` is applied. An upper bound, except for a few
/// bytes for each segment that splits. O(ops and elements), with one lookup each.
[[nodiscard]] size_t MemoryFor(const Keyspace& keys, const WriteBatch& batch);

}  // namespace cloakroom
