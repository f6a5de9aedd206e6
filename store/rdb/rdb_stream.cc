#include "store/rdb/rdb_stream.h"

#include <algorithm>
#include <optional>

#include "store/base/number.h"
#include "store/collections/stream_value.h"
#include "store/rdb/compact_form.h"
#include "store/rdb/listpack_writer.h"
#include "store/rdb/rdb_encode.h"
#include "store/rdb/rdb_groups.h"

namespace cloakroom {
namespace {

// The flags of an entry in a stream node.
constexpr uint64_t kEntryIsDeleted = 1;
constexpr uint64_t kEntryHasMasterFields = 2;

uint64_t ReadNodeNumber(ByteReader& node) {
  int64_t number = 0;
  if (!ParseInteger(node.Sized(), number)) node.Fail();
  return static_cast<uint64_t>(number);
}

/// Reads `count` elements of a node, and returns them with their size prefixes.
std::string_view ReadNodeStrings(ByteReader& node, uint64_t count) {
  const char* const start = node.at();
  for (; count > 0 && node.ok(); --count) (void)node.Sized();
  return {start, node.at()};
}

class RdbStreamWriter final : public ElementWriter {
 public:
  RdbStreamWriter(const StreamView& stream, uint64_t per_node, TimeMs wall_offset_ms)
      : entries_(stream.size()), per_node_(per_node), groups_(stream.groups(), wall_offset_ms) {}

  void Append(std::string& out, const Element& element) override {
    if (GroupElement::IsName(element.name))
      return groups_.Append(out, GroupElement::Of(element.name, element.value));
    const StreamId id = StreamId::Of(element.name);
    if (id == kZeroStreamId) return AppendEnd(out, StreamHead::Of(element.value));
    const StreamFields fields = StreamFields::Of(element.value);
    if (written_ == 0) first_ = id;
    ListpackWriter& node = node_ ? *node_ : BeginNode(id, fields);
    const bool shares = fields.names == master_names_;
    const size_t count = fields.Count();
    AddNumbers(node, {shares ? kEntryHasMasterFields : 0, id.ms - master_.ms,
                      id.sequence - master_.sequence});
    if (!shares) AddNumbers(node, {count});
    fields.ForEach([&](std::string_view name, std::string_view value) {
      if (!shares) node.Add(name);
      node.Add(value);
    });
    AddNumbers(node, {shares ? 3 + count : 4 + 2 * count});
    if (++written_ % per_node_ != 0 && written_ < entries_) return;
    node.Finish();
    node_.reset();
    AppendRdbString(out, master_.name().view());
    AppendRdbString(out, listpack_);
  }
  std::vector<std::string> TakePieces() override { return groups_.TakePieces(); }

 private:
  static void AddNumbers(ListpackWriter& node, std::initializer_list<uint64_t> numbers) {
    for (const uint64_t number : numbers) node.Add(std::to_string(static_cast<int64_t>(number)));
  }

  ListpackWriter& BeginNode(StreamId id, const StreamFields& fields) {
    master_ = id;
    master_names_ = fields.names;
    listpack_.clear();
    ListpackWriter& node = node_.emplace(listpack_);
    AddNumbers(node, {std::min(per_node_, entries_ - written_), 0, fields.Count()});
    fields.ForEach([&node](std::string_view name, std::string_view /*value*/) { node.Add(name); });
    AddNumbers(node, {0});
    return node;
  }

  void AppendEnd(std::string& out, const StreamHead& head) const {
    AppendRdbLength(out, entries_);
    for (const StreamId id : {head.last, first_, head.max_deleted}) {
      AppendRdbLength(out, id.ms);
      AppendRdbLength(out, id.sequence);
    }
    AppendRdbLength(out, head.added);
    AppendRdbLength(out, groups_.size());
  }

  const uint64_t entries_;
  const uint64_t per_node_;
  RdbGroupWriter groups_;
  uint64_t written_ = 0;
  StreamId first_;
  StreamId master_;
  std::string master_names_;
  std::string listpack_;
  std::optional<ListpackWriter> node_;
};

}  // namespace

Result<void> ReadStreamNode(std::string_view master_id, std::string_view listpack,
                            FunctionRef<Result<void>(StreamId, std::string_view)> take) {
  if (master_id.size() != sizeof(StreamId::Name))
    return Fail(Code::kInvalid, "expected the 16-byte id of a stream node");
  std::string elements;
  TRY_VOID(ForEachInListpack(listpack, [&elements](std::string_view each) {
    AppendSized(elements, each);
    return true;
  }));
  const StreamId master = StreamId::Of(master_id);
  ByteReader node(elements);
  uint64_t live = ReadNodeNumber(node);
  (void)ReadNodeNumber(node);
  const uint64_t master_count = ReadNodeNumber(node);
  const std::string_view master_names = ReadNodeStrings(node, master_count);
  if (ReadNodeNumber(node) != 0) node.Fail();
  for (std::string names, values, encoded; node.left() > 0;
       names.clear(), values.clear(), encoded.clear()) {
    const uint64_t flags = ReadNodeNumber(node);
    const StreamId id{master.ms + ReadNodeNumber(node), master.sequence + ReadNodeNumber(node)};
    const bool shares = (flags & kEntryHasMasterFields) != 0;
    for (uint64_t left = shares ? master_count : ReadNodeNumber(node); left > 0 && node.ok();
         --left) {
      if (!shares) names += ReadNodeStrings(node, 1);
      values += ReadNodeStrings(node, 1);
    }
    (void)ReadNodeNumber(node);
    if (values.empty()) node.Fail();
    if (!node.ok() || (flags & kEntryIsDeleted) != 0) continue;
    StreamFields{shares ? master_names : names, values}.AppendTo(encoded);
    TRY_VOID(take(id, encoded));
    --live;
  }
  if (!node.ok() || live != 0) return Fail(Code::kInvalid, "expected the entries of a stream node");
  return {};
}

std::unique_ptr<ElementWriter> BeginRdbStream(std::string& out, const Entry& entry,
                                              TimeMs wall_offset_ms) {
  // An RDB stream starts with its node count, so all nodes get the same number of entries. A huge
  // stream gets one entry per node, because two could exceed the size limit of a listpack.
  const StreamView stream(&entry);
  const uint64_t entries = stream.size();
  const size_t bytes = stream.size_bytes();
  const uint64_t per_node =
      bytes > StreamFields::kBytesMax ? 1 : EntriesPerRedisNode(entries, bytes);
  AppendRdbLength(out, (entries + per_node - 1) / per_node);
  return std::make_unique<RdbStreamWriter>(stream, per_node, wall_offset_ms);
}

}  // namespace cloakroom
