#include "store/snapshot/snapshot_encoder.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/collections/hash_value.h"
#include "store/collections/stream_type.h"
#include "store/collections/value_types.h"
#include "store/keyspace/keyspace.h"
#include "store/op/session_op.h"
#include "store/sessions/session_space.h"
#include "store/sessions/value/session_shape.h"

namespace cloakroom {
namespace {

constexpr size_t kBlockBytes = 64 << 10;  // A block is closed once its items reach this size.

}  // namespace

SnapshotEncoder::SnapshotEncoder(const Keyspace& keys, const SnapshotHeader& header,
                                 std::string_view origin, int zstd_level)
    : time_(header.time_ms),
      out_(EncodeSnapshotHeader(header, keys.sessions().namespaces().records_bindings()
                                            ? kSnapshotVersion
                                            : kLastReleaseSnapshotVersion)) {
  salt_ = SnapshotSalt(out_);
  if (zstd_level != 0) compressor_.emplace(zstd_level);
  if (origin.empty()) return;
  Begin(ItemKind::kOrigin);
  AppendSized(items_, origin);
}

std::string SnapshotEncoder::Take() { return std::exchange(out_, {}); }

void SnapshotEncoder::EndItem() {
  if (items_.size() >= kBlockBytes) CutBlock();
}

void SnapshotEncoder::CutBlock() {
  SnapshotBlock block;
  block.raw_bytes = static_cast<uint32_t>(items_.size());
  block.number = blocks_++;
  largest_ = std::max(largest_, items_.size());
  const bool compressed =
      compressor_ && items_.size() <= kZstdRawMax && compressor_->Compress(items_, compressed_);
  block.form = compressed ? BlockForm::kZstd : BlockForm::kStored;
  AppendBlock(out_, salt_, block, compressed ? compressed_ : items_);
  end_.raw_bytes += items_.size();
  const bool was_large = items_.size() > 2 * kBlockBytes;
  items_.clear();
  if (was_large) items_.shrink_to_fit();
}

void SnapshotEncoder::Finish() {
  if (!items_.empty()) CutBlock();
  SnapshotBlock block;
  block.number = blocks_;
  block.form = BlockForm::kEnd;
  AppendBlock(out_, salt_, block, EncodeEnd(end_));
}

/// Writes a deadline relative to the snapshot's time, which takes fewer bytes.
void SnapshotEncoder::Deadline(TimeMs deadline) {
  DCHECK(deadline > time_);
  Number(static_cast<uint64_t>(deadline - time_));
}

void SnapshotEncoder::OnSerial(uint64_t serial) {
  Begin(ItemKind::kSerial);
  Number(serial);
}

void SnapshotEncoder::OnNamespace(uint32_t id, std::string_view name, const SessionPolicy* policy,
                                  DatabaseBinding binding) {
  Begin(ItemKind::kNamespace);
  Number(id);
  AppendSized(items_, name);
  std::string bytes;
  if (policy != nullptr) AppendPolicy(bytes, *policy);
  AppendSized(items_, bytes);
  if (binding != DatabaseBinding::kUnrecorded) {
    Begin(ItemKind::kBinding);
    Number(id);
    Number(static_cast<uint32_t>(binding));
  }
  EndItem();
}

void SnapshotEncoder::AppendShape(const CapturedSession& session) {
  const SessionView& view = session.view;
  Number(view.ns);
  Number(static_cast<uint64_t>(view.idle_ms));
  Number(static_cast<uint64_t>(view.abs_ms));
  Number(view.meta_count);
  Number(view.field_count);
  const char* at = view.names;
  for (uint64_t left = uint64_t{view.meta_count} + view.field_count; left > 0; --left)
    AppendSized(items_, session.names.Read(at));
}

uint64_t SnapshotEncoder::ShapeOf(const CapturedSession& session) {
  const uint64_t number = session.view.shape_number;
  if (number == newest_shape_.first) return newest_shape_.second;
  const auto [it, fresh] = shapes_.try_emplace(number, shapes_.size() + 1);
  newest_shape_ = *it;
  if (fresh) {
    Begin(ItemKind::kShape);
    AppendShape(session);
  }
  return it->second;
}

void SnapshotEncoder::OnSession(const CapturedSession& session) {
  const SessionView& view = session.view;
  const bool lone = view.shape == 0;
  const uint64_t shape = lone ? 0 : ShapeOf(session);
  Begin(lone ? ItemKind::kLoneSession : ItemKind::kSession);
  if (lone)
    AppendShape(session);
  else
    Number(shape);
  items_ += view.key;
  items_ += session.value[0];
  Deadline(session.deadline);
  const std::array<std::string_view, 4> body = BodyOf(session.value, view, session.names);
  Number(body[0].size() + body[1].size() + body[2].size() + body[3].size());
  for (const std::string_view part : body) items_ += part;
  if (!session.rotated.empty()) items_ += static_cast<char>(session.rotated.size());
  for (const RotatedToken& rotated : session.rotated) {
    items_ += rotated.nonce.view();
    Number(static_cast<uint64_t>(rotated.grace_until));
    Number(static_cast<uint64_t>(rotated.rotated_at));
  }
  ++end_.entries;
  EndItem();
}

void SnapshotEncoder::OnTombstone(const SessionKey& key, TimeMs until) {
  Begin(ItemKind::kTombstone);
  items_ += key.view();
  Deadline(until);
  ++end_.entries;
  EndItem();
}

void SnapshotEncoder::OnRotatedToken(const SessionKey& key, TimeMs until,
                                     const RotatedToken& rotated) {
  Begin(ItemKind::kRotatedToken);
  items_ += key.view();
  Deadline(until);
  items_ += rotated.session.view();
  items_ += rotated.nonce.view();
  Number(static_cast<uint64_t>(rotated.grace_until));
  Number(static_cast<uint64_t>(rotated.rotated_at));
  ++end_.entries;
  EndItem();
}

void SnapshotEncoder::OnEnded(std::string_view record) {
  Begin(ItemKind::kEnded);
  AppendSized(items_, record);
  ++end_.entries;
  EndItem();
}

void SnapshotEncoder::OnUserRevoked(uint32_t ns, std::string_view user, TimeMs at, TimeMs until) {
  Begin(ItemKind::kUserMark);
  Number(ns);
  AppendSized(items_, user);
  Number(static_cast<uint64_t>(at));
  Deadline(until);
  ++end_.entries;
  EndItem();
}

void SnapshotEncoder::AppendHead(uint32_t db, std::string_view key, ValueType type,
                                 Encoding encoding, TimeMs deadline) {
  items_ += static_cast<char>(static_cast<uint8_t>(type) | static_cast<uint8_t>(encoding) << 4);
  Number(db);
  if (deadline == kNoDeadline)
    Number(0);
  else
    Deadline(deadline);
  AppendSized(items_, key);
  ++end_.entries;
}

void SnapshotEncoder::OnEntry(uint32_t db, const Entry& entry) {
  Begin(ItemKind::kEntry);
  AppendHead(db, entry.key(), entry.type(), entry.encoding(), entry.deadline());
  AppendSized(items_, entry.value());
  EndItem();
}

void SnapshotEncoder::OnLarge(const LargeEntry& entry) {
  Begin(ItemKind::kLarge);
  AppendHead(entry.db, entry.key, entry.type, entry.encoding, entry.deadline);
  Number(entry.size);
  if (entry.type == ValueType::kString) largest_ = std::max<size_t>(largest_, entry.size);
  EndItem();
}

void SnapshotEncoder::OnBytes(uint64_t number, std::string_view bytes) {
  Begin(ItemKind::kBytes);
  Number(number);
  AppendSized(items_, bytes);
  EndItem();
}

void SnapshotEncoder::OnElement(uint64_t number, ValueType type, const Element& element) {
  const bool has_value = TypeOf(type).has_values();
  const bool timed = element.deadline != kNoDeadline;
  Begin(timed ? ItemKind::kTimedField : has_value ? ItemKind::kField : ItemKind::kMember);
  Number(number);
  AppendSized(items_, element.name);
  if (has_value) AppendSized(items_, element.value);
  if (timed) Deadline(element.deadline);
  EndItem();
}

}  // namespace cloakroom
