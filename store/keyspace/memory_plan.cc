#include "store/keyspace/memory_plan.h"

#include <algorithm>
#include <bit>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/collections/compact.h"
#include "store/collections/element_table.h"
#include "store/collections/hash_value.h"
#include "store/collections/value_types.h"
#include "store/keyspace/key_positions.h"
#include "store/op/op_databases.h"
#include "store/op/session_op.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

constexpr size_t kStep = 16;           // size granularity of slab and small malloc blocks
constexpr size_t kIndexBytes = 16;     // index memory per entry just after a segment split
constexpr size_t kBytesPerTimer = 8;   // memory per timer in the expiry wheel
constexpr size_t kTableBytes = 4096;   // the size of an empty collection
constexpr size_t kSessionBytes = 256;  // the size of an empty session and its user index
constexpr size_t kMergeBytes = 64;

/// Returns the size that malloc allocates for `bytes`. It has four size classes per power of two.
size_t Allocated(size_t bytes) {
  const size_t step = std::max(kStep, std::bit_ceil(bytes) / 8);
  return (bytes + step - 1) / step * step;
}

/// An upper bound on the memory of `entry`, including its index space and any collection it owns.
size_t Held(const Entry& entry) {
  const size_t bytes = entry.BlockBytes() + kIndexBytes;
  if (entry.encoding() != Encoding::kTable) return bytes;
  return bytes + Collection::kObjectBytes + CollectionOf(entry)->memory().InUse();
}

/// Returns a - b, or 0 if `b` is larger.
size_t SubtractSaturated(size_t a, size_t b) { return a - std::min(a, b); }

size_t EntryMemory(size_t key_bytes, size_t value_bytes) {
  const size_t whole = Allocated(Entry::BlockBytes(key_bytes, value_bytes)) + kIndexBytes;
  // A long string takes two blocks.
  return whole +
         (value_bytes > Entry::kShortValueMax ? Allocated(Entry::SharingBytes(key_bytes)) : 0);
}

size_t MemoryForSession(const SessionSpace& sessions, const Op& op, bool follows_logout) {
  std::vector<std::string_view> strings;
  const size_t whole = Allocated(op.payload.size() + kSessionBytes);
  if (SessionPutOp put; op.kind == kOpSessionPut) {
    CHECK(Decode(op, put, strings));
    const Entry* const old = sessions.FindLive(put.key, put.seen);
    const bool only_times =
        old != nullptr && !put.has_meta && !put.has_fields && sessions.View(*old).user == put.user;
    return only_times ? 0 : whole + sessions.SavedBytes(put.key);
  }
  if (op.kind == kOpSessionRotate)
    return whole + sessions.SavedBytes(SessionKey::FromBytes(op.key));
  if (op.kind == kOpSessionPolicy) return whole;
  // Ending, revoking or extending sessions and deleting fields need no additional memory.
  if (op.kind != kOpSessionMerge) return 0;
  SessionMergeOp merge;
  CHECK(Decode(op, merge, strings));
  if (merge.meta.empty() && merge.fields.empty()) return 0;
  if (follows_logout && sessions.FitsLogout(merge)) return 0;
  return op.payload.size() + kMergeBytes + sessions.SavedBytes(merge.key);
}

}  // namespace

uint64_t MemoryPlan::IdOf(uint32_t db, const KeyRef& key) {
  return key.position.hash + db * 0x9E3779B97F4A7C15;
}

MemoryPlan::Planned MemoryPlan::Now(const Entry* entry) const {
  if (entry == nullptr) return {};
  const bool is_table = entry->encoding() == Encoding::kTable;
  const size_t held = Held(*entry);
  size_t members = 0;
  if (entry->type() != ValueType::kString && !is_table)
    members = TypeOf(entry->type()).Size(keys_.Plain(*entry), kBeforeAllDeadlines);
  return {.value = entry->value_size(),
          .saved = entry->plain_size() - entry->value_size(),
          .holds = held,
          .reserved = held,
          .members = members,
          .is_table = is_table,
          .armed = entry->deadline() != kNoDeadline,
          .timed = HasFieldDeadlines(*entry, kBeforeAllDeadlines)};
}

const MemoryPlan::Planned* MemoryPlan::Find(uint32_t db, const KeyRef& key) const {
  const uint64_t id = IdOf(db, key);
  if (first_id_ == id) return &first_;
  const auto at = others_.find(id);
  return at == others_.end() ? nullptr : &at->second;
}

/// Returns the planned memory use of `key`, whose current entry is `entry`.
MemoryPlan::Planned& MemoryPlan::Of(uint32_t db, const KeyRef& key, const Entry* entry) {
  const uint64_t id = IdOf(db, key);
  if (first_id_ == id) return first_;
  if (!first_id_) {
    first_id_ = id;
    return first_ = Now(entry);
  }
  const auto [at, is_new] = others_.try_emplace(id);
  if (is_new) at->second = Now(entry);
  return at->second;
}

MemoryPlan::Planned& MemoryPlan::Of(uint32_t db, const KeyRef& key) {
  return Of(db, key, keys_.FindStored(db, key));
}

void MemoryPlan::Claim(Planned& at, size_t holds, size_t claimed) {
  at.holds = holds;
  if (holds <= at.reserved) return;  // The value fits in the block already reserved.
  bytes_ += SubtractSaturated(claimed, at.reserved);
  at.reserved = std::max(claimed, at.reserved);
}

void MemoryPlan::Expand(Planned& at) {
  if (at.saved == 0) return;
  const size_t saved = std::exchange(at.saved, 0);
  at.value += saved;
  Claim(at, at.holds + saved, Allocated(at.holds + saved) + kIndexBytes);
}

void MemoryPlan::Arm(Planned& at) {
  if (!std::exchange(at.armed, true)) bytes_ += kBytesPerTimer;
}

void MemoryPlan::ArmFields(Planned& at, const KeyRef& key) {
  if (!std::exchange(at.timed, true)) bytes_ += EntryMemory(key.bytes.size(), 0) + kBytesPerTimer;
}

void MemoryPlan::AddFieldDeadlines(const Op& op, const KeyRef& key) {
  Planned& at = Of(op.db, key);
  if (at.holds == 0) return;
  Expand(at);
  const size_t holds =
      at.is_table ? at.holds + op.count * ElementTable::kDeadlineBytes
                  : Allocated(at.holds + at.members + op.count * kVarintBytesMax) + kIndexBytes;
  ArmFields(at, key);
  Claim(at, holds, holds);
}

void MemoryPlan::AddString(const Op& op, const KeyRef& key) {
  Planned& at = Of(op.db, key);
  at.value += std::exchange(at.saved, 0);
  size_t size = op.payload.size();
  // Deleting fields of a user rewrites the row, and releases unique values through the outbox.
  if (op.db == kUserOutboxDb || (op.db == kUsersDb && size < at.value)) return;
  if (op.kind == OpKind::kAppendString)
    size += std::max<size_t>(op.offset, at.value);
  else if (op.kind == OpKind::kWriteString)
    size = std::max<size_t>(op.offset + size, at.value);
  else if (op.deadline != kNoDeadline)
    Arm(at);
  at.value = size;
  at.members = 0;
  at.is_table = false;
  Claim(at, Entry::BlockBytes(key.bytes.size(), size) + kIndexBytes,
        EntryMemory(key.bytes.size(), size));
}

void MemoryPlan::AddMove(const Op& op, const KeyRef& key, const KeyRef& key2) {
  Planned& from = Of(op.db, key);
  Planned& to = Of(op.db2, key2);
  if (from.holds == 0 || &from == &to) return;
  if (op.kind == OpKind::kRename) to.reserved += std::exchange(from.reserved, 0);
  const size_t pointed_to =
      SubtractSaturated(from.holds, Entry::BlockBytes(key.bytes.size(), from.value) + kIndexBytes);
  to.value = from.value;
  to.saved = from.saved;
  to.members = from.members;
  to.is_table = from.is_table;
  if (from.armed) Arm(to);
  if (from.timed) ArmFields(to, key2);
  Claim(to, Entry::BlockBytes(key2.bytes.size(), to.value) + kIndexBytes + pointed_to,
        EntryMemory(key2.bytes.size(), to.value) + pointed_to);
  if (op.kind == OpKind::kRename) from = {};
}

/// Returns the additional memory that `at` needs for the elements of `op`. `entry` is the key's
/// current entry if that is a collection of `type`, and nullptr otherwise.
///   overhead_bytes  receives what the elements take in a large collection besides their payload
size_t MemoryPlan::MemoryForElements(const Op& op, const KeyRef& key, ValueType type,
                                     const Entry* entry, Planned& at,
                                     size_t& overhead_bytes) const {
  const size_t bytes = op.payload.size();
  const size_t old =
      SubtractSaturated(at.holds, Entry::BlockBytes(key.bytes.size(), 0) + kIndexBytes);
  const CollectionType::Planned before{
      .elements = at.members,
      .bytes = old,
      .is_unchanged = entry != nullptr && at.holds == Held(*entry)};
  const CollectionType::MemoryNeed need =
      TypeOf(type).MemoryFor(op, entry, before, keys_.compact_limits());
  overhead_bytes = op.count * need.element_bytes;
  const size_t as_table = bytes + overhead_bytes;
  if (at.is_table) return SubtractSaturated(as_table, need.known_bytes);
  at.members += op.count;
  if (need.may_outgrow) {
    at.is_table = true;
    return kTableBytes + EntryMemory(key.bytes.size(), sizeof(void*)) + kBytesPerTimer + 8 * old +
           as_table + before.elements * need.element_bytes;
  }
  if (need.known_bytes >= bytes) return 0;
  size_t wide = old + need.widened_bytes;
  if (at.timed) wide += op.count;  // Each field needs a byte to say whether it has a deadline.
  return SubtractSaturated(EntryMemory(key.bytes.size(), wide + bytes - need.known_bytes),
                           at.holds);
}

void MemoryPlan::AddElements(const Op& op, const KeyRef& key, ValueType type) {
  const Entry* entry = keys_.FindStored(op.db, key);
  Planned& at = Of(op.db, key, entry);
  if (entry != nullptr && entry->type() != type) {
    // An entry of another type has either expired or is deleted by an earlier op.
    if (at.holds == Held(*entry)) at = {.reserved = at.reserved};
    entry = nullptr;
  }
  // The key no longer exists if an earlier op of the batch renames it.
  if (at.holds == 0) entry = nullptr;
  Expand(at);
  if (entry != nullptr) entry = &keys_.Plain(*entry);
  const size_t before = bytes_;
  size_t overhead_bytes = 0;
  const size_t holds = at.holds + MemoryForElements(op, key, type, entry, at, overhead_bytes);
  Claim(at, holds, holds);
  const auto found = replacements_.find(IdOf(op.db, key));
  if (found == replacements_.end()) return;
  Replacement& replacement = found->second;
  replacement.keeps_type &= type == replacement.old->type();
  replacement.elements += op.count;
  replacement.payload_bytes += op.payload.size();
  replacement.overhead_bytes += overhead_bytes;
  replacement.counted_bytes += bytes_ - before;
}

// The bound on the overhead of small elements is several times their memory. Comparing it with the
// old value's memory would make an unchanged value seem to grow, so the two values' elements are
// compared instead. That takes time only if the old value is smaller than the bound.
size_t MemoryPlan::Replacement::Growth() const {
  const size_t bound = SubtractSaturated(kTableBytes + payload_bytes + overhead_bytes, Held(*old));
  if (bound == 0 || elements == 0 || !keeps_type) return bound;
  size_t old_elements = 0;
  size_t old_bytes = 0;
  TypeOf(old->type()).ForEach(*old, kBeforeAllDeadlines, [&](const Element& each) {
    ++old_elements;
    for (const size_t size : {each.name.size(), each.value.size()})
      old_bytes += size == 0 ? 0 : VarintBytes(size) + size;
  });
  return std::min(bound,
                  SubtractSaturated(payload_bytes, old_bytes) +
                      SubtractSaturated(elements, old_elements) * (overhead_bytes / elements));
}

size_t MemoryPlan::KeyBytes() const {
  size_t bytes = bytes_ - session_bytes_;
  for (const auto& [id, replacement] : replacements_)
    if (replacement.counted_bytes > 0)
      bytes -= SubtractSaturated(replacement.counted_bytes, replacement.Growth());
  return bytes;
}

/// Plans a deletion as if the key kept its current entry, because a value stored after a deletion
/// is usually the one that was there before.
void MemoryPlan::AddDelete(const Op& op, const KeyRef& key) {
  const Entry* const entry = keys_.FindStored(op.db, key);
  Planned& at = Of(op.db, key, entry);
  const size_t reserved = at.reserved;
  at = Now(entry);
  at.reserved = reserved;
  // Without its reserve, the value has been renamed and lives on.
  if (at.is_table && entry->type() != ValueType::kString && reserved >= at.holds)
    replacements_.try_emplace(IdOf(op.db, key), Replacement{.old = entry});
}

size_t MemoryPlan::Unite(uint32_t db, const KeyRef& target, std::span<const KeyRef> sources) {
  size_t holds = EntryMemory(target.bytes.size(), sizeof(void*));
  size_t members = 0;
  for (const KeyRef& source : sources) {
    const Planned* const planned = Find(db, source);
    const Planned at = planned != nullptr ? *planned : Now(keys_.FindStored(db, source));
    holds += at.holds;
    if (!at.is_table) members += at.members;
  }
  Planned& at = Of(db, target);
  at.value = sizeof(void*);
  at.saved = 0;
  at.members = members;
  at.is_table = members > kCompactMembersMax || holds > kCompactBytesMax;
  if (at.is_table) holds += kTableBytes + members * ElementTable::kElementBytes;
  Claim(at, holds, holds);
  return holds;
}

void MemoryPlan::Add(std::string_view ops, std::span<const Position> positions) {
  using Effect = CollectionOp::Effect;
  KeyPositions known(keys_.hash_seed(), positions);
  OpReader reader(ops);
  bool follows_logout = false;
  for (Op op; reader.Next(op);) {
    const std::optional<CollectionOp> edit = CollectionOpOf(op.kind);
    if (op.ForSessions()) {
      known.Skip();
      const size_t needed = MemoryForSession(keys_.sessions(), op, follows_logout);
      bytes_ += needed;
      session_bytes_ += needed;
      follows_logout = op.kind == kOpSessionLogout;
    } else if (op.kind == OpKind::kRename || op.kind == OpKind::kCopy) {
      const KeyRef key = known.Of(op.key);
      AddMove(op, key, known.Of(op.key2));
    } else if (op.kind == OpKind::kDelete) {
      AddDelete(op, known.Of(op.key));
    } else if (edit && edit->effect == Effect::kPut) {
      AddElements(op, known.Of(op.key), edit->type);
    } else if (edit && edit->effect == Effect::kFieldDeadlines) {
      AddFieldDeadlines(op, known.Of(op.key));
    } else if (op.kind == OpKind::kPutString || op.kind == OpKind::kPutText ||
               op.kind == OpKind::kAppendString || op.kind == OpKind::kWriteString) {
      AddString(op, known.Of(op.key));
    } else if (op.kind != OpKind::kFlushDb && op.kind != OpKind::kFlushAll &&
               op.kind != OpKind::kSwapDb && op.kind != OpKind::kSetOrigin) {
      (void)Of(op.db, known.Of(op.key));  // Removals need no memory.
    }
  }
  CHECK(reader.ok());
}

size_t MemoryFor(const Keyspace& keys, const WriteBatch& batch) {
  MemoryPlan plan(keys);
  plan.Add(batch.bytes(), batch.positions());
  return plan.bytes();
}

}  // namespace cloakroom
