#include "store/op/write_batch.h"

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/put.h"
#include "store/op/group_element.h"
#include "store/op/op_elements.h"

namespace cloakroom {
namespace {

// Builds the kind, db, key size, a short key and up to three numbers on the stack, and appends them
// at once.
constexpr size_t kShortKey = 200;
constexpr size_t kPrefixBytes = 1 + kShortKey + 5 * kVarintBytesMax;

constexpr size_t kGroupBytes = 4 << 10;  // A group's trees take memory even while they are empty.

}  // namespace

void WriteBatch::Prefix(OpKind kind, uint32_t db, const KeyRef& key,
                        std::initializer_list<uint64_t> numbers) {
  char buffer[kPrefixBytes];
  char* at = buffer;
  *at++ = static_cast<char>(kind);
  at = PutVarint(at, db);
  at = PutVarint(at, key.bytes.size());
  if (key.bytes.size() <= kShortKey) [[likely]] {
    at = PutBytes(at, key.bytes);
  } else {
    bytes_.append(buffer, at);
    bytes_.append(key.bytes);
    at = buffer;
  }
  for (const uint64_t number : numbers) at = PutVarint(at, number);
  // Appending by length is faster than appending an iterator range.
  bytes_.append(buffer, static_cast<size_t>(at - buffer));
  positions_.push_back(key.position);
}

void WriteBatch::Elements(OpKind kind, uint32_t db, const KeyRef& key, size_t count,
                          std::span<const std::string_view> elements) {
  if (count == 0) return;
  Prefix(kind, db, key, {count});
  for (const std::string_view element : elements) AppendSized(bytes_, element);
}

void WriteBatch::PutString(uint32_t db, const KeyRef& key, std::string_view value,
                           TimeMs deadline) {
  Prefix(OpKind::kPutString, db, key, {static_cast<uint64_t>(deadline), value.size()});
  bytes_.append(value);
}

void WriteBatch::PutText(uint32_t db, const KeyRef& key, std::string_view value, TimeMs deadline) {
  Prefix(OpKind::kPutText, db, key, {static_cast<uint64_t>(deadline), value.size()});
  bytes_.append(value);
}

void WriteBatch::AppendString(uint32_t db, const KeyRef& key, uint64_t offset,
                              std::string_view bytes) {
  Prefix(OpKind::kAppendString, db, key, {offset, bytes.size()});
  bytes_.append(bytes);
  beyond_ += offset / 4;  // A growing string may reserve 25% extra when it is reallocated.
}

void WriteBatch::WriteString(uint32_t db, const KeyRef& key, uint64_t offset,
                             std::string_view bytes) {
  Prefix(OpKind::kWriteString, db, key, {offset, bytes.size()});
  bytes_.append(bytes);
  beyond_ += offset;
}

void WriteBatch::SetDeadline(uint32_t db, const KeyRef& key, TimeMs deadline) {
  Prefix(OpKind::kSetDeadline, db, key, {static_cast<uint64_t>(deadline)});
}

void WriteBatch::Delete(uint32_t db, const KeyRef& key) { Prefix(OpKind::kDelete, db, key, {}); }

void WriteBatch::Rename(uint32_t db, const KeyRef& key, uint32_t db2, const KeyRef& key2) {
  Prefix(OpKind::kRename, db, key, {db2, key2.bytes.size()});
  bytes_.append(key2.bytes);
  positions_.push_back(key2.position);
}

void WriteBatch::Copy(uint32_t db, const KeyRef& key, uint32_t db2, const KeyRef& key2) {
  Prefix(OpKind::kCopy, db, key, {db2, key2.bytes.size()});
  bytes_.append(key2.bytes);
  positions_.push_back(key2.position);
  beyond_ = kUnknownBytes;
}

void WriteBatch::HashSet(uint32_t db, const KeyRef& key,
                         std::span<const std::string_view> fields_values) {
  CHECK(fields_values.size() % 2 == 0);
  Elements(OpKind::kHashSet, db, key, fields_values.size() / 2, fields_values);
}

void WriteBatch::HashSetDeadlines(uint32_t db, const KeyRef& key,
                                  std::span<const FieldDeadline> fields) {
  if (fields.empty()) return;
  Prefix(OpKind::kHashDeadlines, db, key, {fields.size()});
  for (const FieldDeadline& each : fields) {
    DCHECK(each.deadline >= 0 && each.deadline <= kDeadlineMax);
    AppendSized(bytes_, each.field);
    AppendVarint(bytes_, static_cast<uint64_t>(each.deadline));
  }
  beyond_ = kUnknownBytes;
}

void WriteBatch::HashDelete(uint32_t db, const KeyRef& key,
                            std::span<const std::string_view> fields) {
  Elements(OpKind::kHashDelete, db, key, fields.size(), fields);
}

void WriteBatch::SetAdd(uint32_t db, const KeyRef& key, std::span<const std::string_view> members) {
  Elements(OpKind::kSetAdd, db, key, members.size(), members);
}

void WriteBatch::SetRemove(uint32_t db, const KeyRef& key,
                           std::span<const std::string_view> members) {
  Elements(OpKind::kSetRemove, db, key, members.size(), members);
}

void WriteBatch::ListSplice(uint32_t db, const KeyRef& key, uint64_t index, uint64_t removed,
                            std::span<const std::string_view> elements) {
  if (elements.empty()) return ListRemove(db, key, index, removed);
  Prefix(OpKind::kListSplice, db, key, {index, removed, elements.size()});
  for (const std::string_view element : elements) AppendSized(bytes_, element);
}

void WriteBatch::ListRemove(uint32_t db, const KeyRef& key, uint64_t index, uint64_t count) {
  if (count > 0) Prefix(OpKind::kListRemove, db, key, {index, count});
}

void WriteBatch::SortedAdd(uint32_t db, const KeyRef& key,
                           std::span<const std::string_view> members_scores) {
  CHECK(members_scores.size() % 2 == 0);
  Elements(OpKind::kSortedAdd, db, key, members_scores.size() / 2, members_scores);
}

void WriteBatch::SortedRemove(uint32_t db, const KeyRef& key,
                              std::span<const std::string_view> members) {
  Elements(OpKind::kSortedRemove, db, key, members.size(), members);
}

void WriteBatch::SortedRemoveRanks(uint32_t db, const KeyRef& key, uint64_t first, uint64_t count) {
  if (count > 0) Prefix(OpKind::kSortedRemoveRanks, db, key, {first, count});
}

void WriteBatch::StreamAdd(uint32_t db, const KeyRef& key, StreamId id,
                           std::span<const std::string_view> fields_values) {
  CHECK(id != kZeroStreamId && !fields_values.empty() && fields_values.size() % 2 == 0);
  size_t sizes[2] = {};  // the encoded sizes of all names and of all values
  for (size_t i = 0; i < fields_values.size(); ++i)
    sizes[i % 2] += VarintBytes(fields_values[i].size()) + fields_values[i].size();
  Prefix(OpKind::kStreamPut, db, key, {1});
  AppendSized(bytes_, id.name().view());
  AppendVarint(bytes_, VarintBytes(sizes[0]) + sizes[0] + sizes[1]);
  AppendVarint(bytes_, sizes[0]);
  for (size_t first = 0; first < 2; ++first)
    for (size_t i = first; i < fields_values.size(); i += 2) AppendSized(bytes_, fields_values[i]);
}

void WriteBatch::StreamPut(uint32_t db, const KeyRef& key,
                           std::span<const std::string_view> names_values) {
  CHECK(names_values.size() % 2 == 0);
  Elements(OpKind::kStreamPut, db, key, names_values.size() / 2, names_values);
}

void WriteBatch::StreamRemove(uint32_t db, const KeyRef& key, std::span<const StreamId> ids) {
  if (ids.empty()) return;
  Prefix(OpKind::kStreamRemove, db, key, {ids.size()});
  for (const StreamId id : ids) AppendSized(bytes_, id.name().view());
}

void WriteBatch::StreamTrim(uint32_t db, const KeyRef& key, StreamId last) {
  Prefix(OpKind::kStreamTrim, db, key, {1});
  AppendSized(bytes_, last.name().view());
}

void WriteBatch::GroupPut(uint32_t db, const KeyRef& key, std::span<const GroupElement> elements) {
  if (elements.empty()) return;
  Prefix(OpKind::kGroupPut, db, key, {elements.size()});
  for (const GroupElement& each : elements) {
    each.AppendName(bytes_);
    each.AppendValue(bytes_);
    if (each.kind == GroupElement::Kind::kGroup) beyond_ += kGroupBytes;
  }
}

void WriteBatch::GroupRemove(uint32_t db, const KeyRef& key,
                             std::span<const GroupElement> elements) {
  if (elements.empty()) return;
  Prefix(OpKind::kGroupRemove, db, key, {elements.size()});
  for (const GroupElement& each : elements) each.AppendName(bytes_);
}

void WriteBatch::PutElements(OpKind kind, uint32_t db, const KeyRef& key,
                             const OpElements& elements, OpenOp& open) {
  constexpr size_t kExtendedBytesMax = 1 << 30;  // The payload of an op must stay below 4 GiB.
  DCHECK(elements.count() > 0);
  if (open.kind != kind || open.end != bytes_.size() ||
      open.end - open.count_at + elements.bytes().size() > kExtendedBytesMax) {
    if (kind == OpKind::kListSplice)
      Prefix(kind, db, key, {kListEnd, 0, 0});
    else
      Prefix(kind, db, key, {0});
    open = {.kind = kind, .count_at = bytes_.size() - 1};
  }
  const size_t count_bytes = VarintBytes(open.count);
  open.count += elements.count();
  bytes_.insert(open.count_at, VarintBytes(open.count) - count_bytes, '\0');
  PutVarint(bytes_.data() + open.count_at, open.count);
  open.end = bytes_.append(elements.bytes()).size();
  if (kind == OpKind::kGroupPut) beyond_ += kGroupBytes * elements.count();
}

void WriteBatch::Repeat(const Op& op, const KeyRef& key) {
  if (op.kind == OpKind::kListSplice)
    Prefix(op.kind, op.db, key, {op.offset, op.removed, op.count});
  else if (op.count == 0)
    Prefix(op.kind, op.db, key, {op.offset, op.removed});
  else
    Prefix(op.kind, op.db, key, {op.count});
  bytes_.append(op.payload);
}

void WriteBatch::FlushDb(uint32_t db) { Keyless(OpKind::kFlushDb, db); }

void WriteBatch::FlushAll() { Keyless(OpKind::kFlushAll, 0); }

void WriteBatch::SwapDb(uint32_t db, uint32_t db2) {
  Keyless(OpKind::kSwapDb, db);
  AppendVarint(bytes_, db2);
}

void WriteBatch::SetOrigin(std::string_view origin) {
  Keyless(OpKind::kSetOrigin, 0);
  AppendSized(bytes_, origin);
}

void WriteBatch::Add(OpKind kind, uint32_t db, const KeyRef& key, std::string_view payload) {
  CHECK(kind >= OpKind::kSessionFirst);
  Prefix(kind, db, key, {payload.size()});
  bytes_.append(payload);
}

void WriteBatch::Keyless(OpKind kind, uint32_t db) {
  bytes_.push_back(static_cast<char>(kind));
  AppendVarint(bytes_, db);
}

}  // namespace cloakroom
