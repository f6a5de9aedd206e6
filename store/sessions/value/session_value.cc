#include "store/sessions/value/session_value.h"

#include <algorithm>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/prefetch.h"
#include "store/op/session_op.h"
#include "store/sessions/value/rotated_token.h"
#include "store/sessions/value/session_counts.h"
#include "store/sessions/value/session_text.h"
#include "store/table/compressed_values.h"

namespace cloakroom {
namespace {

constexpr uint64_t kU40Mask = (uint64_t{1} << 40) - 1;

// A lookup prefetches only the start of an entry. Iterating over the fields prefetches the rest.
constexpr size_t kPrefetchedBytes = 512;
constexpr size_t kPrefetchAheadBytes = 1536;

/// Reads the output of SessionDraft::Encode sequentially, without validating it.
class Cursor {
 public:
  explicit Cursor(const char* at) : at_(at) {}
  uint64_t Varint() {
    uint64_t value = 0;
    at_ = GetVarint(at_, at_ + kVarintBytesMax, &value);
    DCHECK(at_ != nullptr);
    return value;
  }
  template <typename T>
  uint64_t Int() {
    return LoadInt<T>(Bytes(sizeof(T)).data());
  }
  // Two loads are faster than copying five or six bytes into a word.
  uint64_t U40() {
    const uint64_t low = Int<uint32_t>();
    return low | Int<uint8_t>() << 32;
  }
  TimeMs Time() {
    const uint64_t low = Int<uint32_t>();
    return static_cast<TimeMs>(low | Int<uint16_t>() << 32);
  }
  std::string_view Bytes(uint64_t size) {
    const std::string_view bytes(at_, size);
    at_ += size;
    return bytes;
  }
  const char*& at() { return at_; }

 private:
  const char* at_;
};

/// The current position in an iteration over a session's fields and metadata.
struct ItemCursor {
  const char* name;
  const char* value;
};

/// Reads the next item. Decodes its value into `buffer`, unless that is nullptr.
SessionItem NextItem(ItemCursor& cursor, const FieldNames& names, bool versions,
                     SessionText* buffer) {
  SessionItem item;
  const char* const name = cursor.name;
  item.name = names.Read(cursor.name);
  item.stored_name = {name, static_cast<size_t>(cursor.name - name)};
  item.version = 1;
  if (versions) {
    uint64_t version = 0;
    cursor.value = GetVarint(cursor.value, cursor.value + kVarintBytesMax, &version);
    item.version = static_cast<uint32_t>(version);
  }
  const StoredText stored(cursor.value);
  item.stored_value = stored.bytes();
  item.deleted = stored.deleted();
  if (buffer != nullptr) item.value = stored.Text(*buffer);
  cursor.value += item.stored_value.size();
  return item;
}

const char* PlainValues(const SessionView& session) {
  if (session.compressed_entry == nullptr) [[likely]]
    return session.values;
  const Entry& entry = *session.compressed_entry;
  return session.compressed->PlainRest(entry, HeadBytes(session, entry)).data();
}

bool HasDevice(const SessionView& session, const FieldNames& names) {
  const char* first = session.names;
  return session.meta_count != 0 && names.Read(first) == kDeviceMeta;
}

template <typename Visit>
void WalkMeta(const SessionView& session, const FieldNames& names, SessionText* buffer,
              Visit visit) {
  if (session.meta_count == 0) return;
  ItemCursor cursor{session.names, PlainValues(session)};
  for (uint32_t left = session.meta_count; left > 0; --left) {
    SessionItem item = NextItem(cursor, names, false, buffer);
    if (session.agent != 0 && item.name == kAgentMeta) {
      item.stored_value = names.Agent(session.agent);
      if (buffer != nullptr) item.value = StoredText(item.stored_value.data()).Text(*buffer);
    }
    visit(item);
  }
}

void WalkFields(const SessionView& session, const FieldNames& names, SessionText* buffer,
                FunctionRef<void(const SessionItem&)> visit) {
  const char* const values = PlainValues(session);
  ItemCursor cursor{session.names, values};
  for (uint32_t left = session.meta_count; left > 0; --left) {
    FieldNames::Skip(cursor.name);
    cursor.value += StoredText(cursor.value).bytes().size();
  }
  const bool versions = (session.flags & SessionView::kVersions) != 0;
  const size_t size = session.compressed_entry == nullptr ? session.end - values : 0;
  size_t prefetched = kPrefetchedBytes;
  for (uint32_t left = session.field_count; left > 0; --left) {
    const size_t ahead = std::min(cursor.value - values + kPrefetchAheadBytes, size);
    for (; prefetched < ahead; prefetched += 64) Prefetch(values + prefetched);
    const SessionItem item = NextItem(cursor, names, versions, buffer);
    visit(item);
  }
}

}  // namespace

SessionHandle SessionView::handle() const {
  if (own_handle != nullptr) return SessionHandle::FromBytes({own_handle, SessionHandle::kBytes});
  return DerivedHandle(SessionKey::FromBytes(key));
}

SessionView ViewSession(const Entry& entry, const SessionShapes& shapes,
                        CompressedValues* compressed) {
  DCHECK(entry.type() == ValueType::kSession);
  const TimeMs deadline = entry.deadline();
  SessionView session;
  session.key = entry.key();
  Cursor in(session.key.end());
  const auto flags = static_cast<uint8_t>(in.Int<uint8_t>());
  session.flags = flags;
  const uint64_t shape_id = in.Varint();
  session.shape = static_cast<uint32_t>(shape_id / 2);
  if (shape_id % 2 != 0) session.agent = static_cast<uint32_t>(in.Varint());
  session.version = static_cast<uint32_t>(in.Varint());
  session.serial = in.Varint();
  session.created =
      deadline - static_cast<TimeMs>((static_cast<uint64_t>(deadline) - in.U40()) & kU40Mask);
  session.user = in.Bytes(in.Varint());

  const auto fill = [&session](const SessionShape& shape) {
    session.ns = shape.ns;
    session.idle_ms = shape.idle_ms;
    session.abs_ms = shape.abs_ms;
    session.meta_count = shape.meta_count;
    session.field_count = shape.field_count;
    session.names = shape.names;
    session.description = shape.description;
    session.shape_number = shape.number;
  };
  if (session.shape != 0) [[likely]]
    fill(shapes.At(session.shape));
  else
    fill(SessionShape::Read(in.Bytes(in.Varint())));

  if ((flags & SessionView::kHandle) != 0)
    session.own_handle = in.Bytes(SessionHandle::kBytes).data();
  if ((flags & SessionView::kSeen) != 0) session.own_seen = in.at();
  session.seen = session.own_seen != nullptr ? in.Time() : deadline - session.idle_ms;
  session.abs_start = (flags & SessionView::kAbsStart) != 0 ? in.Time() : session.created;
  session.auth_at = session.anonymous() ? 0 : session.abs_start;
  if ((flags & SessionView::kAuthAt) != 0) session.auth_at = in.Time();
  if ((flags & SessionView::kRotated) != 0) {
    const uint64_t count = in.Int<uint8_t>();
    session.awaits_use = count >= SessionView::kAwaitsUse;
    session.rotated = in.Bytes(count % SessionView::kAwaitsUse * SessionKey::kBytes);
  }
  if ((flags & SessionView::kVersions) != 0) {
    const uint64_t both = in.Varint();
    session.forgotten = static_cast<uint32_t>(both);
    session.logged_out = static_cast<uint32_t>(both >> 32);
  }
  session.values = in.at();
  session.end = entry.stored().end();
  if (entry.compressed()) [[unlikely]] {
    session.compressed_entry = &entry;
    session.compressed = compressed;
  }
  return session;
}

void AppendShapeId(std::string& out, uint32_t shape, uint32_t agent) {
  AppendVarint(out, uint64_t{shape} * 2 + (agent != 0 ? 1 : 0));
  if (agent != 0) AppendVarint(out, agent);
}

std::array<std::string_view, 4> BodyOf(std::string_view value, const SessionView& session,
                                       const FieldNames& names) {
  DCHECK(session.compressed_entry == nullptr && session.end == value.end());
  Cursor in(value.data() + 1);
  if (in.Varint() % 2 != 0) in.Varint();
  const std::string_view front(in.at(), session.user.end());
  const char* const options = session.shape == 0 ? session.description.end() : front.end();
  if (session.agent == 0) return {front, {options, session.end}};
  ItemCursor cursor{session.names, session.values};
  while (NextItem(cursor, names, false, nullptr).name != kAgentMeta) continue;
  return {front,
          {options, cursor.value - SessionView::kSharedAgent.size()},
          names.Agent(session.agent),
          {cursor.value, session.end}};
}

std::optional<SessionBody> CheckSessionBody(uint8_t flags, std::string_view body,
                                            uint32_t meta_count, uint32_t field_count) {
  const auto has = [flags](uint8_t flag) { return (flags & flag) != 0; };
  SessionBody out;
  ByteReader in(body);
  bool well_formed = in.Varint() <= UINT32_MAX;  // The session's version must fit in 32 bits.
  out.serial = in.Varint();
  (void)in.Bytes(kU40);
  out.user = in.Sized();
  out.options_at = static_cast<size_t>(in.at() - body.data());
  if (has(SessionView::kHandle)) (void)in.Bytes(SessionHandle::kBytes);
  for (const uint8_t flag : {SessionView::kSeen, SessionView::kAbsStart, SessionView::kAuthAt})
    if (has(flag)) (void)in.Bytes(kU48);
  if (has(SessionView::kRotated)) {
    const size_t count = in.Int<uint8_t>() % SessionView::kAwaitsUse;
    well_formed = well_formed && count > 0 && count <= RotatedToken::kMax;
    out.rotated = in.Bytes(count * SessionKey::kBytes);
  }
  if (has(SessionView::kVersions)) out.is_logged_out = in.Varint() > UINT32_MAX;
  out.values_at = static_cast<size_t>(in.at() - body.data());
  for (uint64_t left = uint64_t{meta_count} + field_count; left > 0 && in.ok(); --left) {
    const bool is_field = left <= field_count;
    if (is_field && has(SessionView::kVersions))
      well_formed = well_formed && in.Varint() <= UINT32_MAX;
    const size_t size = StoredText::CheckedSize(in.at(), in.at() + in.left());
    if (size == 0) return std::nullopt;
    const bool may_be_gone = is_field && has(SessionView::kVersions);
    if (StoredText(in.at()).deleted() && !may_be_gone) return std::nullopt;
    (void)in.Bytes(size);
  }
  if (!well_formed || !in.ok() || in.left() > 0) return std::nullopt;
  return out;
}

void StoreOrdered(Entry& entry, bool ordered) {
  char& flags = *entry.value_data();
  flags =
      static_cast<char>(ordered ? flags | SessionView::kOrdered : flags & ~SessionView::kOrdered);
}

size_t SessionItem::Bytes() const {
  if (deleted || name == kDeviceMeta) return 0;
  return name.size() +
         (stored_value.empty() ? value.size() : StoredText(stored_value.data()).TextSize());
}

uint64_t ItemBytesBound(const SessionView& session, const Entry& entry) {
  // Each field name is either in the dictionary or spelled out in the shape's description.
  const uint64_t count = uint64_t{session.meta_count} + session.field_count;
  const uint64_t stored =
      entry.plain_size() + (session.agent != 0 ? FieldNames::kAgentBytesMax : 0);
  return stored * kTextPerStoredMax + count * FieldNames::kNameBytesMax +
         session.description.size();
}

uint64_t CountedBytes(const SessionView& session, const Entry& entry, const SessionShapes& shapes,
                      const FieldNames& names) {
  const uint64_t name_bytes = session.shape != 0
                                  ? shapes.At(session.shape).name_bytes
                                  : NameBytes(SessionShape::Read(session.description), names);
  uint64_t value_bytes = entry.plain_size() - HeadBytes(session, entry);
  if (session.agent != 0)
    value_bytes += names.Agent(session.agent).size() - SessionView::kSharedAgent.size();
  const uint64_t free_bytes = session.may_have_deleted() ? session.field_count : 0;
  return CountedHeadBytes(session.user.size(), session.rotated_count()) + name_bytes + value_bytes -
         free_bytes;
}

void ForEachStoredMeta(const SessionView& session, const FieldNames& names,
                       FunctionRef<void(const SessionItem&)> visit) {
  WalkMeta(session, names, nullptr, visit);
}

void ForEachStoredField(const SessionView& session, const FieldNames& names,
                        FunctionRef<void(const SessionItem&)> visit) {
  WalkFields(session, names, nullptr, visit);
}

void ForEachMeta(const SessionView& session, const FieldNames& names,
                 FunctionRef<void(const SessionItem&)> visit) {
  SessionText buffer;
  WalkMeta(session, names, &buffer, visit);
}

void ForEachClientMeta(const SessionView& session, const FieldNames& names,
                       FunctionRef<void(const SessionItem&)> visit) {
  SessionText buffer;
  WalkMeta(session, names, &buffer, [visit](const SessionItem& item) {
    if (item.name != kDeviceMeta) visit(item);
  });
}

uint32_t CountClientMeta(const SessionView& session, const FieldNames& names) {
  return session.meta_count - (HasDevice(session, names) ? 1 : 0);
}

std::optional<std::string> FindMeta(const SessionView& session, const FieldNames& names,
                                    std::string_view name) {
  // Most sessions lack the item, so look at the names before the values are decompressed.
  uint32_t left = session.meta_count;
  for (const char* at = session.names; left > 0 && names.Read(at) != name;) --left;
  if (left == 0) return std::nullopt;
  std::optional<std::string> value;
  ForEachMeta(session, names, [&](const SessionItem& item) {
    if (item.name == name) value = item.value;
  });
  return value;
}

std::string_view DeviceBytes(const SessionView& session, const FieldNames& names) {
  if (!HasDevice(session, names)) return {};
  // The device data is binary, so it is stored verbatim after its type code and size.
  const StoredText stored(PlainValues(session));
  return stored.bytes().substr(stored.bytes().size() -
                               std::min(stored.TextSize(), stored.bytes().size()));
}

[[gnu::flatten]] void ForEachField(const SessionView& session, const FieldNames& names,
                                   FunctionRef<void(const SessionItem&)> visit) {
  SessionText buffer;
  WalkFields(session, names, &buffer, visit);
}

void ReleaseShape(const SessionView& session, SessionShapes& shapes, FieldNames& names) {
  if (session.shape != 0)
    shapes.Release(session.shape, names);
  else
    ReleaseNames(SessionShape::Read(session.description), names);
}

}  // namespace cloakroom
