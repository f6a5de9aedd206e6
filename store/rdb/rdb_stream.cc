#include "store/rdb/rdb_stream.h"

#include <fmt/format.h>

#include <algorithm>

#include "store/base/number.h"
#include "store/collections/stream_value.h"
#include "store/rdb/listpack_reader.h"
#include "store/rdb/listpack_writer.h"
#include "store/rdb/rdb_encode.h"
#include "store/rdb/rdb_groups.h"

namespace cloakroom {
namespace {

// The flags of an entry in a stream node.
constexpr uint64_t kEntryIsDeleted = 1;
constexpr uint64_t kEntryHasMasterFields = 2;

/// Reads the elements of a stream node. After a missing or unsuitable one, it is no longer ok.
struct StreamNodeReader {
  ListpackReader listpack;
  bool ok = true;

  uint64_t Number() {
    int64_t number = 0;
    if (!listpack.Next())
      ok = false;
    else if (listpack.is_integer())
      return static_cast<uint64_t>(listpack.integer());
    else
      ok = ParseInteger(listpack.Text(), number) && ok;
    return static_cast<uint64_t>(number);
  }
  /// Appends the next element to `out`, with its size.
  void String(ByteBuffer& out) {
    if (listpack.Next())
      out.AppendSized(listpack.Text());
    else
      ok = false;
  }
};

class RdbStreamWriter final : public ElementWriter {
 public:
  /// An RDB stream starts with its node count, so all nodes get the same number of entries. A huge
  /// stream gets one entry per node, because two could exceed the size limit of a listpack.
  RdbStreamWriter(const StreamView& stream, TimeMs wall_offset_ms, ListpackForm form,
                  std::string& out)
      : entries_(stream.size()),
        per_node_(stream.size_bytes() > StreamFields::kBytesMax
                      ? 1
                      : EntriesPerRedisNode(entries_, stream.size_bytes())),
        groups_(stream.groups(), wall_offset_ms),
        node_(form) {
    AppendRdbLength(out, (entries_ + per_node_ - 1) / per_node_);
  }

  void Append(std::string& out, const Element& element) override {
    if (GroupElement::IsName(element.name))
      return groups_.Append(out, GroupElement::Of(element.name, element.value));
    const StreamId id = StreamId::Of(element.name);
    if (id == kZeroStreamId) return AppendEnd(out, StreamHead::Of(element.value));
    AppendEntry(out, id, StreamFields::Of(element.value));
  }
  /// Appends all elements of `stream`, which saves encoding each for Append.
  void AppendAll(std::string& out, const StreamView& stream) {
    stream.items().ForEach(stream.items().all(), false, [&](std::string_view item) {
      const StreamEntry entry = stream.EntryOf(item);
      AppendEntry(out, entry.id, entry.fields);
    });
    AppendEnd(out, stream.head());
    stream.groups().While({}, [&](const GroupElement& each) {
      groups_.Append(out, each);
      for (const std::string& piece : groups_.TakePieces()) out += piece;
      return true;
    });
  }
  std::vector<std::string> TakePieces() override { return groups_.TakePieces(); }

 private:
  void AppendEntry(std::string& out, StreamId id, const StreamFields& fields) {
    if (written_ == 0) first_ = id;
    if (node_.empty()) BeginNode(id, fields);
    const bool shares = fields.names == master_names_;
    const size_t count = shares ? master_count_ : fields.Count();
    AddNumber(shares ? kEntryHasMasterFields : 0);
    AddNumber(id.ms - master_.ms);
    AddNumber(id.sequence - master_.sequence);
    if (!shares) AddNumber(count);
    for (ByteReader names(fields.names), values(fields.values); values.left() > 0;) {
      if (!shares) node_.Add(names.Sized());
      node_.Add(values.Sized());
    }
    AddNumber(shares ? 3 + count : 4 + 2 * count);
    if (++written_ < node_end_) return;
    AppendRdbString(out, master_.name().view());
    AppendRdbString(out, node_.Finish());
    node_.Clear();
  }

  void AddNumber(uint64_t number) { node_.AddInteger(static_cast<int64_t>(number)); }

  void BeginNode(StreamId id, const StreamFields& fields) {
    master_ = id;
    master_names_ = fields.names;
    master_count_ = fields.Count();
    node_end_ = std::min(written_ + per_node_, entries_);
    AddNumber(node_end_ - written_);
    AddNumber(0);
    AddNumber(master_count_);
    fields.ForEach([this](std::string_view name, std::string_view /*value*/) { node_.Add(name); });
    AddNumber(0);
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
  size_t master_count_ = 0;
  uint64_t node_end_ = 0;  // the value of written_ that completes the node
  ListpackWriter node_;
};

bool HasVersionDependentField(const StreamFields& fields) {
  bool found = false;
  fields.ForEach([&found](std::string_view name, std::string_view value) {
    found = found || IsVersionDependent(name.size()) || IsVersionDependent(value.size());
  });
  return found;
}

}  // namespace

Result<void> ReadStreamNode(std::string_view master_id, std::string_view listpack,
                            FunctionRef<Result<void>(StreamId, const StreamFields&)> take) {
  if (master_id.size() != sizeof(StreamId::Name))
    return Fail(Code::kInvalid, "expected the 16-byte id of a stream node");
  const StreamId master = StreamId::Of(master_id);
  StreamNodeReader node{ListpackReader(listpack)};
  uint64_t live = node.Number();
  (void)node.Number();
  const uint64_t master_count = node.Number();
  ByteBuffer master_names;
  for (uint64_t left = master_count; left > 0 && node.ok; --left) node.String(master_names);
  if (node.Number() != 0) node.ok = false;
  for (ByteBuffer names, values; node.ok && node.listpack.more(); names.Clear(), values.Clear()) {
    const uint64_t flags = node.Number();
    const StreamId id{master.ms + node.Number(), master.sequence + node.Number()};
    const bool shares = (flags & kEntryHasMasterFields) != 0;
    for (uint64_t left = shares ? master_count : node.Number(); left > 0 && node.ok; --left) {
      if (!shares) node.String(names);
      node.String(values);
    }
    (void)node.Number();
    if (values.size() == 0) node.ok = false;
    if (!node.ok || (flags & kEntryIsDeleted) != 0) continue;
    TRY_VOID(take(id, {(shares ? master_names : names).view(), values.view()}));
    --live;
  }
  TRY_VOID(node.listpack.Finish());
  if (!node.ok || live != 0) return Fail(Code::kInvalid, "expected the entries of a stream node");
  return {};
}

std::unique_ptr<ElementWriter> BeginRdbStream(std::string& out, const Entry& entry,
                                              TimeMs wall_offset_ms, ListpackForm form) {
  return std::make_unique<RdbStreamWriter>(StreamView(&entry), wall_offset_ms, form, out);
}

void AppendRdbStream(std::string& out, const Entry& entry, TimeMs wall_offset_ms,
                     ListpackForm form) {
  const StreamView stream(&entry);
  RdbStreamWriter(stream, wall_offset_ms, form, out).AppendAll(out, stream);
}

bool DependsOnListpackForm(const Element& element) {
  return element.value.size() >= kVersionDependentBytesMin && !GroupElement::IsName(element.name) &&
         HasVersionDependentField(StreamFields::Of(element.value));
}

bool DependsOnListpackForm(const Entry& stream) {
  const StreamView view(&stream);
  bool found = false;
  view.items().ForEach(view.items().all(), false, [&](std::string_view item) {
    const StreamFields fields = view.EntryOf(item).fields;
    found = found ||
            (fields.size_bytes() >= kVersionDependentBytesMin && HasVersionDependentField(fields));
  });
  return found;
}

std::string ListpackFormWarning(ListpackForm form) {
  const bool is_old = form == ListpackForm::kOld;
  return fmt::format(
      "{} crash when they read a stream with a name or value of exactly 16378, 2097146 or "
      "268435450 "
      "bytes in this form. For those versions, use the option rdb-stream-form {}",
      is_old ? "Redis 8.8, Valkey 9.1 and later" : "Versions before Redis 8.8 and Valkey 9.1",
      is_old ? "new" : "old");
}

}  // namespace cloakroom
