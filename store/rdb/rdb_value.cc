#include "store/rdb/rdb_value.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <utility>

#include "store/base/check.h"
#include "store/base/number.h"
#include "store/collections/scored.h"
#include "store/op/op_reader.h"
#include "store/rdb/compact_form.h"
#include "store/rdb/listpack_reader.h"
#include "store/rdb/rdb_stream.h"

namespace cloakroom {
namespace {

/// How many elements of a compact encoding make one element of the collection.
size_t TupleSize(RdbLayout layout) {
  switch (layout) {
    case RdbLayout::kListpackTriples:
    case RdbLayout::kListpackTriplesX:
      return 3;
    case RdbLayout::kZiplists:
    case RdbLayout::kZiplistMembers:
    case RdbLayout::kListpackMembers:
    case RdbLayout::kIntset:
      return 1;
    default:
      return 2;
  }
}

bool UsesTemplate(RdbLayout layout) {
  return layout >= RdbLayout::kTemplateListpack && layout <= RdbLayout::kSharedValues;
}

using Walker = Result<void> (*)(std::string_view, CompactVisit);

Walker WalkerOf(RdbLayout layout) {
  switch (layout) {
    case RdbLayout::kZipmap:
      return ForEachInZipmap;
    case RdbLayout::kZiplists:
    case RdbLayout::kZiplistPairs:
    case RdbLayout::kZiplistMembers:
      return ForEachInZiplist;
    case RdbLayout::kIntset:
      return ForEachInIntset;
    default:
      return ForEachInListpack;
  }
}

/// Clamps a field's deadline to the storable range. A negative deadline counts as expired.
TimeMs StorableFieldDeadline(int64_t deadline) {
  return std::clamp<int64_t>(deadline, 1, kDeadlineMax);
}

}  // namespace

// Parts avoid both a call of the sink for each element, and holding a large collection in memory.
template <typename... Strings>
[[gnu::always_inline]] inline Result<void> RdbValueReader::Emit(const Strings&... strings) {
  constexpr size_t kPartElementsMax = 256;
  constexpr size_t kPartBytesMax = 64 << 10;
  part_.Add(strings...);
  if (part_.count() < kPartElementsMax && part_.bytes().size() < kPartBytesMax) [[likely]]
    return {};
  return Flush();
}

[[gnu::noinline]] Result<void> RdbValueReader::Flush() {
  if (part_.count() == 0) return {};
  TRY_VOID(Begin());
  const OpKind kind = TypeOf(key_->type).PutKind(ElementReader(part_.bytes()).Next());
  Result<void> taken = sink_.Part(kind, part_);
  part_.Clear();
  return taken;
}

void RdbValueReader::Start(const RdbType& type, const RdbKey& key) {
  CHECK(type.value_type == key.type);
  layout_ = type.layout;
  if (UsesTemplate(layout_)) templates_.StartHash(layout_);
  key_ = &key;
  begun_ = false;
  left_.reset();
  first_deadline_ = 0;
  held_ = 0;
  stream_ = {};
  groups_.reset();
}

Result<bool> RdbValueReader::NextOfTemplate(RdbCursor& cursor) {
  return templates_.Next(cursor, [this](std::string_view field, std::string_view value) {
    return EmitField(field, value, kNoDeadline);
  });
}

Result<bool> RdbValueReader::Next(RdbCursor& cursor) {
  if (UsesTemplate(layout_)) {
    TRY(const bool whole, NextOfTemplate(cursor));
    if (whole) TRY_VOID(End());
    return whole;
  }
  switch (layout_) {
    case RdbLayout::kString:
      return String(cursor);
    case RdbLayout::kPairs:
    case RdbLayout::kPairsDeadlines:
    case RdbLayout::kPairsTimes:
    case RdbLayout::kPairsEndings:
    case RdbLayout::kMembers:
    case RdbLayout::kTextScores:
    case RdbLayout::kScores:
    case RdbLayout::kZiplists:
    case RdbLayout::kNodes:
      return Counted(cursor);
    default:
      return key_->type == ValueType::kStream ? StreamUnit(cursor) : Compact(cursor);
  }
}

Result<bool> RdbValueReader::String(RdbCursor& cursor) {
  const std::string_view value = cursor.String(decoded_[0]);
  if (!cursor.ok()) return false;
  TRY_VOID(Begin());
  TRY_VOID(sink_.String(value));
  TRY_VOID(End());
  return true;
}

Result<bool> RdbValueReader::Counted(RdbCursor& cursor) {
  if (!left_) {
    const int64_t first = layout_ == RdbLayout::kPairsTimes ? cursor.Int<int64_t>() : 0;
    const uint64_t count = cursor.Length();
    if (!cursor.ok()) return false;
    first_deadline_ = first;
    left_ = count;
    return count == 0;
  }
  // Read all elements that have arrived. An incomplete one begins the next unit.
  for (const size_t first = cursor.used(); *left_ > 0; --*left_) {
    const size_t start = cursor.used();
    TRY_VOID(Element(cursor));
    if (cursor.ok()) continue;
    if (start > first) cursor.EndUnitAt(start);
    return false;
  }
  TRY_VOID(End());
  return true;
}

Result<void> RdbValueReader::Element(RdbCursor& cursor) {
  if (key_->type == ValueType::kSortedSet) return ScoredElement(cursor);
  if (layout_ == RdbLayout::kZiplists || layout_ == RdbLayout::kNodes) return Node(cursor);
  if (layout_ == RdbLayout::kMembers) {
    const std::string_view member = cursor.String(decoded_[0]);
    return cursor.ok() ? Emit(member) : Result<void>();
  }
  uint64_t until = 0;
  if (layout_ == RdbLayout::kPairsDeadlines || layout_ == RdbLayout::kPairsTimes)
    until = cursor.Length();
  const std::string_view field = cursor.String(decoded_[0]);
  const std::string_view value = cursor.String(decoded_[1]);
  const int64_t ending = layout_ == RdbLayout::kPairsEndings ? cursor.Int<int64_t>() : -1;
  if (!cursor.ok()) return {};

  TimeMs deadline = kNoDeadline;
  if (ending != -1) deadline = StorableFieldDeadline(ending);
  if (until != 0) {
    // Use unsigned arithmetic, so that malicious input cannot cause signed overflow.
    const uint64_t before =
        layout_ == RdbLayout::kPairsTimes ? static_cast<uint64_t>(first_deadline_) - 1 : 0;
    deadline = StorableFieldDeadline(static_cast<int64_t>(before + until));
  }
  return EmitField(field, value, deadline);
}

Result<void> RdbValueReader::ScoredElement(RdbCursor& cursor) {
  constexpr uint8_t kNanSize = 253;  // The lengths 253, 254 and 255 encode NaN, +inf and -inf.
  const std::string_view member = cursor.String(decoded_[0]);
  compact_at_ = cursor.offset();
  double score = NAN;
  if (layout_ == RdbLayout::kScores) {
    score = std::bit_cast<double>(cursor.Int<uint64_t>());
  } else if (const uint8_t size = cursor.Byte(); size > kNanSize) {
    score = size == kNanSize + 1 ? HUGE_VAL : -HUGE_VAL;
  } else if (size < kNanSize && !ParseLooseDouble(cursor.Bytes(size), score)) {
    score = NAN;
  }
  return cursor.ok() ? EmitScore(member, score) : Result<void>();
}

/// Reads a node of a list.
Result<void> RdbValueReader::Node(RdbCursor& cursor) {
  compact_at_ = cursor.offset();
  const uint64_t kind = layout_ == RdbLayout::kNodes ? cursor.Length() : kRdbListpackNode;
  const std::string_view bytes = cursor.String(decoded_[0]);
  if (!cursor.ok()) return {};
  if (kind == kRdbPlainNode) return Emit(bytes);
  if (kind != kRdbListpackNode)
    return Malformed(fmt::format("expected a kind of node of a list, not {}", kind));
  if (layout_ == RdbLayout::kZiplists) return ReadCompact(bytes);
  ListpackReader node(bytes);
  while (node.Next()) TRY_VOID(Emit(node.Text()));
  const Result<void> read = node.Finish();
  return read ? read : Malformed(read.error().message);
}

Result<bool> RdbValueReader::StreamUnit(RdbCursor& cursor) {
  if (stream_.skips) return skipper_.Next(cursor);
  if (groups_) return GroupUnit(*groups_, cursor);
  compact_at_ = cursor.offset();
  if (!left_) {
    if (const uint64_t nodes = cursor.Length(); cursor.ok()) left_ = nodes;
    return false;
  }
  const uint64_t nodes = *left_;
  if (nodes == 0) return StreamNumbers(cursor);
  TRY_VOID(StreamNode(cursor));
  if (cursor.ok()) left_ = nodes - 1;
  return false;
}

Result<void> RdbValueReader::StreamNode(RdbCursor& cursor) {
  const std::string_view master_id = cursor.String(decoded_[0]);
  const std::string_view listpack = cursor.String(decoded_[1]);
  if (!cursor.ok()) return {};
  Result<void> taken;
  const Result<void> read = ReadStreamNode(
      master_id, listpack, [&](StreamId id, const StreamFields& fields) -> Result<void> {
        if (id <= std::exchange(stream_.newest, id))
          return Fail(Code::kInvalid, "expected ascending ids in a stream");
        if (stream_.entries++ == 0) stream_.oldest = id;
        Result<void> emitted = Emit(id, fields);
        if (!emitted) taken = emitted;
        return emitted;
      });
  if (taken && !read) return Malformed(read.error().message);
  return taken;
}

Result<bool> RdbValueReader::StreamNumbers(RdbCursor& cursor) {
  const auto read_id = [&cursor] { return StreamId{cursor.Length(), cursor.Length()}; };
  const uint64_t entries = cursor.Length();
  StreamHead head{.last = read_id(), .added = entries};
  if (layout_ != RdbLayout::kStream1) {
    read_id();  // skip the stream's first id, which is already known
    head.max_deleted = read_id();
    head.added = cursor.Length();
  }
  const uint64_t groups = cursor.Length();
  if (!cursor.ok()) return false;
  if (entries != stream_.entries)
    return Malformed(
        fmt::format("expected the stream length {}, not {}", stream_.entries, entries));
  TRY_VOID(Emit(kZeroStreamId.name().view(), head.Encode()));
  if (groups == 0) return EndStream();
  TRY_VOID(Flush());  // The elements of groups have another op.
  stream_.last = head.last;
  groups_.emplace(layout_, groups);
  return false;
}

Result<bool> RdbValueReader::GroupUnit(RdbGroupReader& groups, RdbCursor& cursor) {
  std::optional<GroupElement> element = groups.Next(cursor);
  if (!cursor.ok()) return false;
  Result<void> taken;
  if (element) {
    // The first layout has no counter of the entries read, which is known at the stream's ends.
    if (layout_ == RdbLayout::kStream1 && element->kind == GroupElement::Kind::kGroup) {
      if (stream_.entries == 0 || element->id == stream_.last)
        element->count = static_cast<int64_t>(stream_.entries);
      else if (element->id <= stream_.oldest)
        element->count = element->id == stream_.oldest ? 1 : 0;
    }
    element->ShiftTimes(-sink_.wall_offset_ms());
    VisitGroupElement(*element, value_,
                      [&](const auto& each) { taken = Emit(each.name, each.value); });
  }
  TRY_VOID(taken);
  return groups.done() ? EndStream() : false;
}

/// Returns whether the value has ended as well.
Result<bool> RdbValueReader::EndStream() {
  groups_.reset();
  TRY_VOID(End());
  stream_.skips = layout_ >= RdbLayout::kStream4;
  if (stream_.skips) skipper_.StartProducers();
  return !stream_.skips;
}

Result<bool> RdbValueReader::Compact(RdbCursor& cursor) {
  // Skip the earliest field deadline, which precedes the listpack.
  if (layout_ == RdbLayout::kListpackTriplesX) cursor.Skip(sizeof(int64_t));
  compact_at_ = cursor.offset();
  const std::string_view compact = cursor.String(decoded_[0]);
  if (!cursor.ok()) return false;
  TRY_VOID(ReadCompact(compact));
  TRY_VOID(End());
  return true;
}

Result<void> RdbValueReader::ReadCompact(std::string_view compact) {
  Result<void> taken;
  const Result<void> walked = WalkerOf(layout_)(compact, [&](std::string_view element) {
    taken = CompactElement(element);
    return taken.has_value();
  });
  TRY_VOID(taken);
  if (!walked) return Malformed(walked.error().message);
  if (held_ != 0)
    return Malformed(fmt::format("expected {} elements for each field", TupleSize(layout_)));
  return {};
}

tl::unexpected<Error> RdbValueReader::Malformed(std::string_view what) const {
  return Fail(Code::kInvalid, "offset {}: {}", compact_at_, what);
}

Result<void> RdbValueReader::CompactElement(std::string_view element) {
  const size_t tuple = TupleSize(layout_);
  if (tuple == 1) return Emit(element);
  if (held_ == 0) {
    field_.assign(element);
    held_ = 1;
    return {};
  }
  if (tuple == 2) {
    held_ = 0;
    if (key_->type == ValueType::kHash) return EmitField(field_, element, kNoDeadline);
    double score = 0;
    return EmitScore(field_, ParseLooseDouble(element, score) ? score : NAN);
  }
  if (held_ == 1) {
    value_.assign(element);
    held_ = 2;
    return {};
  }
  held_ = 0;
  int64_t deadline = 0;
  if (!ParseInteger(element, deadline))
    return Malformed("expected the expiry time of a field as a number");
  return EmitField(field_, value_, deadline == 0 ? kNoDeadline : StorableFieldDeadline(deadline));
}

Result<void> RdbValueReader::EmitField(std::string_view field, std::string_view value,
                                       TimeMs deadline) {
  if (deadline == kNoDeadline) return Emit(field, value);
  TRY_VOID(Begin());
  return sink_.FieldWithDeadline(field, value, deadline);
}

Result<void> RdbValueReader::EmitScore(std::string_view member, double score) {
  if (std::isnan(score)) return Malformed("expected a score that is a number");
  return Emit(member, Scored::ValueOf(score));
}

Result<void> RdbValueReader::Begin() {
  if (begun_) return {};
  begun_ = true;
  return sink_.Begin(*key_);
}

Result<void> RdbValueReader::End() {
  TRY_VOID(Flush());
  return begun_ ? sink_.End() : Result<void>();
}

}  // namespace cloakroom
