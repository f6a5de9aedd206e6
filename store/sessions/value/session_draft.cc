#include "store/sessions/value/session_draft.h"

#include <algorithm>
#include <array>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/inject_bug.h"
#include "store/base/put.h"
#include "store/sessions/value/session_counts.h"
#include "store/sessions/value/session_device.h"
#include "store/sessions/value/session_text.h"

namespace cloakroom {
namespace {

constexpr size_t kDeletedNameBytesMax = 4096;

void AppendTime(std::string& out, TimeMs time, size_t size) {
  out.append(reinterpret_cast<const char*>(&time), size);
}

/// Returns an upper bound on the output size of PutValue, including a leading version number.
size_t ValueBytesMax(const SessionItem& item) {
  return kVarintBytesMax + item.stored_value.size() + TextBytesMax(item.value.size());
}

char* PutValue(char* out, const SessionItem& item) {
  if (item.deleted) {
    *out = static_cast<char>(kDeletedCode);
    return out + 1;
  }
  return item.stored_value.empty() ? PutText(out, item.value) : PutBytes(out, item.stored_value);
}

/// Returns the encoded size of a session value, as PutValue writes it.
size_t ValueBytes(const SessionItem& item) {
  if (item.deleted) return 1;
  return item.stored_value.empty() ? StoredSize(item.value) : item.stored_value.size();
}

/// See FieldNames::UseAgent.
uint32_t UseAgent(const SessionItem& agent, FieldNames& names) {
  if (!agent.stored_value.empty()) return names.UseAgent(agent.stored_value);
  if (agent.value.size() > FieldNames::kAgentBytesMax) return 0;
  std::array<char, TextBytesMax(FieldNames::kAgentBytesMax)> stored;
  return names.UseAgent({stored.data(), PutText(stored.data(), agent.value)});
}

void SkipVarint(const char*& at) {
  while ((static_cast<unsigned char>(*at++) & 0x80) != 0) continue;
}

bool AllStored(const std::vector<SessionItem>& items) {
  return std::none_of(items.begin(), items.end(),
                      [](const SessionItem& item) { return item.stored_name.empty(); });
}

}  // namespace

void SessionItems::Clear() {
  items_.clear();
  places_.clear();
}

void SessionItems::Append(const SessionItem& item) {
  items_.push_back(item);
  if (!places_.empty()) places_.emplace(item.name, items_.size() - 1);
}

SessionItem* SessionItems::Find(std::string_view name) {
  if (items_.size() < kSearched) {
    for (SessionItem& item : items_)
      if (item.name == name) return &item;
    return nullptr;
  }
  if (places_.empty())
    for (size_t i = 0; i < items_.size(); ++i) places_.emplace(items_[i].name, i);
  const auto it = places_.find(name);
  return it == places_.end() ? nullptr : &items_[it->second];
}

void SessionItems::Set(std::string_view name, std::string_view value, uint32_t version) {
  SessionItem* item = Find(name);
  if (item == nullptr) {
    SessionItem fresh;
    fresh.name = name;
    Append(fresh);
    item = &items_.back();
  }
  item->value = value;
  item->stored_value = {};
  item->version = version;
  item->deleted = false;
}

void SessionItems::Delete(SessionItem& item, uint32_t version) {
  item.deleted = true;
  item.version = version;
}

void SessionItems::RemoveIf(FunctionRef<bool(const SessionItem&)> gone) {
  std::erase_if(items_, gone);
  places_.clear();
}

void SessionItems::MoveToFront(std::string_view name) {
  const auto item = std::ranges::find(items_, name, &SessionItem::name);
  std::rotate(items_.begin(), item, item + 1);
  places_.clear();
}

uint64_t SessionItems::Bytes() const {
  uint64_t bytes = 0;
  for (const SessionItem& item : items_) bytes += item.Bytes();
  return bytes;
}

void SessionDraft::Clear() {
  head = {};
  own_handle.reset();
  rotated.clear();
  meta.Clear();
  fields.Clear();
  loaded_.reset();
  remembered_until_ = 0;
}

void SessionDraft::Load(const SessionView& session, const FieldNames& names) {
  Clear();
  head = session;
  if (session.own_handle != nullptr) own_handle = session.handle();
  rotated = session.rotated;
  ForEachStoredMeta(session, names, [&](const SessionItem& item) { meta.Append(item); });
  ForEachStoredField(session, names, [&](const SessionItem& item) { fields.Append(item); });
  loaded_ = session;
  remembered_until_ = SessionDevice::RememberedUntil(DeviceBytes(session, names));
}

void SessionDraft::SetItems(const SessionPutOp& op) {
  if (loaded_ && loaded_->created != op.created) RemoveDevice();
  if (op.has_meta) {
    meta.RemoveIf([](const SessionItem& item) { return item.name != kDeviceMeta; });
    for (size_t i = 0; i < op.meta.size(); i += 2) meta.Set(op.meta[i], op.meta[i + 1]);
  }
  if (!op.has_fields) return;
  if (op.orders_fields && !fields.all().empty()) {
    fields.Clear();
    head.forgotten = op.version;
  }
  for (SessionItem& item : fields.all())
    if (!item.deleted) SessionItems::Delete(item, op.version);
  for (size_t i = 0; i < op.fields.size(); i += 2)
    fields.Set(op.fields[i], op.fields[i + 1], op.version);
  ForgetDeletions();
}

void SessionDraft::SetItems(const SessionMergeOp& op) {
  for (const std::string_view name : op.deleted) {
    SessionItem* const item = fields.Find(name);
    if (item != nullptr && !item->deleted) SessionItems::Delete(*item, op.version);
  }
  for (size_t i = 0; i < op.meta.size(); i += 2) meta.Set(op.meta[i], op.meta[i + 1]);
  if (op.sets_device()) {
    meta.MoveToFront(kDeviceMeta);
    remembered_until_ = SessionDevice::RememberedUntil(op.meta[1]);
  }
  for (size_t i = 0; i < op.fields.size(); i += 2)
    fields.Set(op.fields[i], op.fields[i + 1], op.version);
  if (!op.deleted.empty()) ForgetDeletions();
}

void SessionDraft::SetItems(const SessionPlaceOp& op) {
  for (size_t i = 0; i < op.meta.size(); i += 2) meta.Set(op.meta[i], op.meta[i + 1]);
  if (!InjectBug(Bug::kMoveForgetsRemembered))
    remembered_until_ = SessionDevice::RememberedUntil(op.device());
  for (const PlacedField& field : op.fields) {
    SessionItem item;
    item.name = field.name;
    item.value = field.value;
    item.version = field.version;
    item.deleted = field.deleted;
    fields.Append(item);
  }
}

void SessionDraft::RemoveDevice() {
  meta.RemoveIf([](const SessionItem& item) { return item.name == kDeviceMeta; });
  remembered_until_ = 0;
}

uint64_t SessionDraft::CountedBytes() const {
  uint64_t bytes = CountedHeadBytes(head.user.size(), rotated.size() / SessionKey::kBytes);
  for (const SessionItem& item : meta.all()) bytes += item.name.size() + ValueBytes(item);
  for (const SessionItem& item : fields.all()) bytes += item.name.size() + ValueBytes(item);
  return bytes + VersionBytes();
}

uint64_t SessionDraft::VersionBytes() const {
  uint64_t bytes = 0;
  for (const SessionItem& item : fields.all()) bytes += VarintBytes(item.version) - 1;
  return bytes;
}

void SessionDraft::ForgetDeletions() {
  size_t bytes = 0;
  std::vector<uint32_t> versions;
  for (const SessionItem& item : fields.all())
    if (item.deleted) {
      bytes += item.name.size() + 1;
      versions.push_back(item.version);
    }
  if (bytes <= kDeletedNameBytesMax) return;
  // Drop the older half of the deletion markers at once, to amortize the cost.
  const auto middle = versions.begin() + static_cast<std::ptrdiff_t>(versions.size() / 2);
  std::nth_element(versions.begin(), middle, versions.end());
  const uint32_t newest = *middle;
  head.forgotten = std::max(head.forgotten, newest);
  fields.RemoveIf([&](const SessionItem& item) { return item.deleted && item.version <= newest; });
}

// Only adding a field changes the field order. The shape is therefore unchanged if the counts match
// and no field is new.
bool SessionDraft::KeepsShape() const {
  return loaded_ && head.ns == loaded_->ns && head.idle_ms == loaded_->idle_ms &&
         head.abs_ms == loaded_->abs_ms && meta.all().size() == loaded_->meta_count &&
         fields.all().size() == loaded_->field_count && AllStored(meta.all()) &&
         AllStored(fields.all());
}

bool SessionDraft::Fits(const SessionShape& shape, const FieldNames& names) const {
  if (head.ns != shape.ns || head.idle_ms != shape.idle_ms || head.abs_ms != shape.abs_ms ||
      meta.all().size() != shape.meta_count || fields.all().size() != shape.field_count)
    return false;
  const char* at = shape.names;
  const auto same = [&](const SessionItem& item) { return names.Read(at) == item.name; };
  return std::all_of(meta.all().begin(), meta.all().end(), same) &&
         std::all_of(fields.all().begin(), fields.all().end(), same);
}

uint32_t SessionDraft::UseShape(SessionShapes& shapes, FieldNames& names,
                                std::string& description) const {
  if (KeepsShape()) {
    if (head.shape == 0) AppendSized(description, head.description);
    return head.shape;
  }
  if (const uint32_t id = shapes.newest(); id != 0 && Fits(shapes.At(id), names)) {
    shapes.UseAgain(id);
    if (loaded_) ReleaseShape(*loaded_, shapes, names);
    return id;
  }
  std::string bytes;
  const auto append_names = [&](const std::vector<SessionItem>& items) {
    for (const SessionItem& item : items) names.Append(bytes, item.name);
  };
  SessionShape whole;
  whole.ns = head.ns;
  whole.idle_ms = head.idle_ms;
  whole.abs_ms = head.abs_ms;
  whole.meta_count = static_cast<uint32_t>(meta.all().size());
  whole.field_count = static_cast<uint32_t>(fields.all().size());
  whole.AppendHead(bytes);
  append_names(meta.all());
  append_names(fields.all());
  const uint32_t id = shapes.Use(bytes, names);
  if (id == 0) AppendSized(description, bytes);
  if (loaded_) ReleaseShape(*loaded_, shapes, names);
  return id;
}

size_t SessionDraft::Encode(SessionShapes& shapes, FieldNames& names, std::string& out) const {
  DCHECK(head.created <= deadline() && deadline() - head.created < TimeMs{1} << (8 * kU40));
  const bool versions = head.forgotten != 0 || head.logged_out != 0 ||
                        std::any_of(fields.all().begin(), fields.all().end(), [](const auto& item) {
                          return item.deleted || item.version != 1;
                        });
  const TimeMs usual_auth_at = head.user.empty() ? 0 : head.abs_start;
  auto flags = static_cast<uint8_t>(head.flags & (SessionView::kByPut | SessionView::kOrdered));
  if (own_handle) flags |= SessionView::kHandle;
  if (head.seen + head.idle_ms != deadline()) flags |= SessionView::kSeen;
  if (head.abs_start != head.created) flags |= SessionView::kAbsStart;
  if (head.auth_at != usual_auth_at) flags |= SessionView::kAuthAt;
  if (!rotated.empty()) flags |= SessionView::kRotated;
  if (versions) flags |= SessionView::kVersions;

  out += static_cast<char>(flags);
  // Look at the names first, because a new shape can release them.
  const auto agent = std::ranges::find(meta.all(), kAgentMeta, &SessionItem::name);
  const uint32_t agent_number = agent == meta.all().end() ? 0 : UseAgent(*agent, names);
  const SessionItem* const shared = agent_number == 0 ? nullptr : &*agent;
  std::string description;
  AppendShapeId(out, UseShape(shapes, names, description), agent_number);
  AppendVarint(out, head.version);
  AppendVarint(out, head.serial);
  AppendTime(out, head.created, kU40);
  AppendSized(out, head.user);
  out += description;
  if (own_handle) out += own_handle->view();
  if ((flags & SessionView::kSeen) != 0) AppendTime(out, head.seen, kU48);
  if ((flags & SessionView::kAbsStart) != 0) AppendTime(out, head.abs_start, kU48);
  if ((flags & SessionView::kAuthAt) != 0) AppendTime(out, head.auth_at, kU48);
  if (!rotated.empty()) {
    out += static_cast<char>(rotated.size() / SessionKey::kBytes +
                             (head.awaits_use ? SessionView::kAwaitsUse : 0));
    out += rotated;
  }
  if (versions) AppendVarint(out, uint64_t{head.logged_out} << 32 | head.forgotten);
  const size_t head_bytes = out.size();
  size_t bytes_max = 0;
  for (const SessionItem& item : meta.all()) bytes_max += ValueBytesMax(item);
  for (const SessionItem& item : fields.all()) bytes_max += ValueBytesMax(item);
  out.resize(head_bytes + bytes_max);
  char* end = out.data() + head_bytes;
  for (const SessionItem& item : meta.all())
    end = &item == shared ? PutBytes(end, SessionView::kSharedAgent) : PutValue(end, item);
  for (const SessionItem& item : fields.all()) {
    if (versions) end = PutVarint(end, item.version);
    end = PutValue(end, item);
  }
  out.resize(static_cast<size_t>(end - out.data()));
  if (loaded_) names.ReleaseAgent(loaded_->agent);
  return head_bytes;
}

bool ReplaceFields(const Entry& entry, const SessionView& session, const FieldNames& names,
                   uint32_t version, StringSpan pairs, std::string& out) {
  const bool versions = session.may_have_deleted();
  size_t bytes_max = entry.value_size() + kVarintBytesMax * (size_t{3} + session.field_count);
  for (size_t i = 1; i < pairs.size(); i += 2) bytes_max += TextBytesMax(pairs[i].size());
  out.resize(bytes_max);
  char* end = out.data();
  const auto copy = [&end](const char* from, const char* to) {
    end = PutBytes(end, {from, static_cast<size_t>(to - from)});
  };

  ByteReader in(entry.value());
  *end++ = static_cast<char>(in.Int<uint8_t>() | SessionView::kVersions);
  end = PutVarint(end, in.Varint());  // Copy the shape id.
  if (session.agent != 0) end = PutVarint(end, in.Varint());
  (void)in.Varint();
  end = PutVarint(end, version);

  const char* name = session.names;
  const char* value = session.values;
  for (uint32_t left = session.meta_count; left > 0; --left) {
    FieldNames::Skip(name);
    value += StoredText(value).bytes().size();
  }
  // Tracks how far the old value has been copied, so that unchanged ranges are copied in bulk.
  const char* copied = in.at();
  if (!versions) {
    copy(copied, session.values);
    end = PutVarint(end, 0);  // No deletion markers have been dropped yet.
    copied = session.values;
  }
  size_t found = 0;
  for (uint32_t left = session.field_count; left > 0; --left) {
    const std::string_view* fresh = nullptr;
    const std::string_view text = names.Read(name);
    for (size_t i = 0; i < pairs.size(); i += 2) {
      if (pairs[i] != text) continue;
      fresh = &pairs[i + 1];
      ++found;
    }
    if (!versions || fresh != nullptr) {
      copy(copied, value);
      copied = value;
      end = PutVarint(end, fresh == nullptr ? 1 : version);
    }
    if (versions) SkipVarint(value);
    value += StoredText(value).bytes().size();
    if (fresh == nullptr) continue;
    end = PutText(end, *fresh);
    copied = value;
  }
  copy(copied, value);
  out.resize(static_cast<size_t>(end - out.data()));
  return found == pairs.size() / 2;
}

}  // namespace cloakroom
