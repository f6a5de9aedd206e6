#include "store/cluster/slots/op_sink.h"

#include <array>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/collections/value_types.h"
#include "store/sessions/ended_sessions.h"

namespace cloakroom {

void OpSink::Delete(uint32_t db, std::string_view key) { out_.Delete(db, keys_.Ref(key)); }

void OpSink::PutString(uint32_t db, const Entry& entry) {
  const KeyRef key = keys_.Ref(entry.key());
  if (entry.encoding() == Encoding::kPlain)
    out_.PutString(db, key, entry.value(), entry.deadline());
  else
    out_.PutText(db, key, entry.value(), entry.deadline());
}

void OpSink::PutBytes(uint32_t db, std::string_view key, uint64_t offset, std::string_view bytes,
                      TimeMs deadline) {
  CHECK(deadline == kNoDeadline);  // SlotSender sends the deadline separately.
  out_.WriteString(db, keys_.Ref(key), offset, bytes);
}

void OpSink::BeginElements(uint32_t db, const Entry& entry) {
  db_ = db;
  collection_ = &entry;
  elements_.Clear();
}

size_t OpSink::AddElement(const Element& element) {
  elements_.Add(element);
  return elements_.size_bytes();
}

void OpSink::EndElements(TimeMs deadline) {
  const KeyRef key = keys_.Ref(collection_->key());
  TypeOf(collection_->type()).Put(db_, key, elements_.View(), deadline, out_);
}

void OpSink::RemoveElement(uint32_t db, const Entry& entry, std::string_view name) {
  const KeyRef key = keys_.Ref(entry.key());
  if (entry.type() == ValueType::kStream)
    out_.GroupRemove(db, key, std::array{GroupElement::Named(name)});
  else
    TypeOf(entry.type()).named()->Remove(db, key, {&name, 1}, out_);
}

void OpSink::SpliceList(uint32_t db, std::string_view key, size_t index, size_t removed,
                        std::span<const std::string_view> elements) {
  out_.ListSplice(db, keys_.Ref(key), index, removed, elements);
}

void OpSink::TrimList(uint32_t db, std::string_view key, size_t first, size_t kept) {
  out_.ListRemove(db, keys_.Ref(key), first + kept, WriteBatch::kListEnd);
  out_.ListRemove(db, keys_.Ref(key), 0, first);
}

void OpSink::CutStream(uint32_t db, std::string_view key, StreamId trimmed,
                       std::span<const StreamId> ids) {
  if (trimmed != kZeroStreamId) out_.StreamTrim(db, keys_.Ref(key), trimmed);
  out_.StreamRemove(db, keys_.Ref(key), ids);
}

void OpSink::MoveGroup(uint32_t db, std::string_view key, const GroupElement& group) {
  out_.GroupPut(db, keys_.Ref(key), {&group, 1});
}

void OpSink::PutSessionPart(const StatePart& part) {
  if (part.kind == StatePart::Kind::kSession) return PutSession(SessionKey::FromBytes(part.key));
  const SessionSpace& sessions = keys_.sessions();
  if (part.kind == StatePart::Kind::kPolicy) {
    const Namespace* const ns = sessions.FindNamespace(part.key);
    if (ns == nullptr) return;
    if (ns->policy) Add(out_, SessionPolicyOp{ns->name, *ns->policy});
    if (ns->binding != DatabaseBinding::kUnrecorded)
      Add(out_, SessionDatabaseOp{ns->name, ns->binding});
  } else if (part.kind == StatePart::Kind::kHistory) {
    if (part.element.empty()) return PutLoss(part.key);
    Add(out_, SessionForgetOp{part.element, part.key});
    for (const std::string& bytes : EndedOfUser(sessions, part.element, part.key, now_))
      if (const EndedSession record = ViewEnded(bytes); slots_[record.key.slot()])
        Add(out_, record);
  } else if (const Namespace* const ns = sessions.FindNamespace(part.element); ns != nullptr) {
    const UserRevokedOp revoked = sessions.users().RevocationOf(*ns, part.key, now_);
    if (revoked.at != 0) Add(out_, revoked);
  }
}

/// A marker for lost history applies to all slots. It is sent under a migrating slot, because the
/// receiver rejects records for other slots.
void OpSink::PutLoss(std::string_view ns) {
  uint16_t slot = 0;
  while (slot < kSlotCount && !slots_[slot]) ++slot;
  if (slot == kSlotCount) return;
  keys_.sessions().history().ForEachOfUser({}, ns, [&](std::string_view bytes) {
    EndedSession loss = ViewEnded(bytes);
    loss.key = InSlot(loss.key, slot);
    Add(out_, loss);
  });
}

void OpSink::PutSession(const SessionKey& key) {
  if (keys_.sessions().used_store_features())
    for (const std::string& bytes : EndedOfToken(keys_.sessions(), key, now_))
      if (const EndedSession record = ViewEnded(bytes); record.key == key) Add(out_, record);
  if (!keys_.sessions().PlaceOf(key, now_, slots_, placed_)) return;
  if (placed_.op.form == SessionPlaceOp::Form::kEnded && InjectBug(Bug::kLeavesTombstones)) return;
  Add(out_, placed_.op);
  if (placed_.op.form != SessionPlaceOp::Form::kEnded) return;
  // The rotated tokens of an ended session are not reported as changes until it is freed.
  const Entry& entry = *keys_.sessions().table().Find(key.ref());
  if (entry.type() != ValueType::kSession) return;
  const SessionView session = keys_.sessions().View(entry);
  for (size_t i = 0; i < session.rotated_count(); ++i) {
    placed_.op.key = session.rotated_key(i);
    if (slots_[placed_.op.key.slot()]) Add(out_, placed_.op);
  }
}

}  // namespace cloakroom
