#include "store/rdb/redis_form.h"

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/double_text.h"
#include "store/collections/collection.h"
#include "store/collections/hash_value.h"
#include "store/collections/item_sequence.h"
#include "store/collections/scored.h"
#include "store/collections/set_value.h"
#include "store/collections/value_types.h"
#include "store/rdb/listpack_writer.h"
#include "store/rdb/rdb_encode.h"
#include "store/rdb/rdb_stream.h"

namespace cloakroom {
namespace {

/// Whether a small hash or sorted set can be a listpack that all versions read.
bool FitsListpack(const Entry& entry) {
  constexpr size_t kListpackBytesMax = 1 << 20;
  if (entry.value_size() < kVersionDependentBytesMin) return true;
  if (entry.value_size() > kListpackBytesMax) return false;
  bool fits = true;
  TypeOf(entry.type()).ForEach(entry, kBeforeAllDeadlines, [&fits](const Element& each) {
    fits = fits && !IsVersionDependent(each.name.size()) && !IsVersionDependent(each.value.size());
  });
  return fits;
}

DoubleText ScoreTextOf(const Element& member) {
  return {Scored::ScoreOfValue(member.value), DoubleStyle::k17Digits};
}

/// Appends a listpack as an RDB string, calling `add` to encode each element of `entry`.
void AppendListpack(std::string& out, const Entry& entry, TimeMs now,
                    FunctionRef<void(const Element&, ListpackWriter&)> add) {
  ListpackWriter writer;
  TypeOf(entry.type()).ForEach(entry, now, [&](const Element& each) { add(each, writer); });
  AppendRdbString(out, writer.Finish());
}

/// A type that a dump stores as a count, followed by independent elements.
class CountedForm : public RedisForm {
 public:
  [[nodiscard]] std::unique_ptr<ElementWriter> BeginElements(std::string& out,
                                                             const Entry& /*entry*/, uint64_t count,
                                                             TimeMs /*wall_offset_ms*/,
                                                             ListpackForm /*form*/) const final {
    AppendRdbLength(out, count);
    return std::make_unique<Writer>(*this);
  }
  virtual void AppendElement(std::string& out, const Element& element) const = 0;

 protected:
  ~CountedForm() = default;

 private:
  struct Writer final : ElementWriter {
    explicit Writer(const CountedForm& its_form) : form(its_form) {}
    void Append(std::string& out, const Element& each) override { form.AppendElement(out, each); }

    const CountedForm& form;
  };
};

class RedisHash final : public CountedForm {
 public:
  [[nodiscard]] std::string_view put_command() const override { return "HSET"; }
  void ForEachString(const Element& field,
                     FunctionRef<void(std::string_view)> visit) const override {
    visit(field.name);
    visit(field.value);
  }
  [[nodiscard]] std::string_view remove_command() const override { return "HDEL"; }

  [[nodiscard]] uint8_t ElementsType(std::optional<RdbDialect> timed) const override {
    if (!timed) return kRdbHash;
    return *timed == RdbDialect::kValkey ? kRdbValkeyTimedHash : kRdbRedisTimedHash;
  }
  void AppendElement(std::string& out, const Element& field) const override {
    AppendRdbString(out, field.name);
    AppendRdbString(out, field.value);
  }

  [[nodiscard]] std::optional<uint8_t> CompactType(const Entry& hash) const override {
    if (!HashIsSmall(hash) || !FitsListpack(hash)) return std::nullopt;
    return kRdbHashListpack;
  }
  void AppendCompact(std::string& out, const Entry& hash, TimeMs now) const override {
    AppendListpack(out, hash, now, [](const Element& field, ListpackWriter& writer) {
      writer.Add(field.name);
      writer.Add(field.value);
    });
  }
};

class RedisSet final : public CountedForm {
 public:
  [[nodiscard]] std::string_view put_command() const override { return "SADD"; }
  void ForEachString(const Element& member,
                     FunctionRef<void(std::string_view)> visit) const override {
    visit(member.name);
  }
  [[nodiscard]] std::string_view remove_command() const override { return "SREM"; }

  [[nodiscard]] uint8_t ElementsType(std::optional<RdbDialect> /*timed*/) const override {
    return kRdbSet;
  }
  void AppendElement(std::string& out, const Element& member) const override {
    AppendRdbString(out, member.name);
  }

  [[nodiscard]] std::optional<uint8_t> CompactType(const Entry& set) const override {
    return SetIsIntset(set) ? std::optional(kRdbSetIntset) : std::nullopt;
  }
  /// Redis's intset differs from ours only in its header.
  void AppendCompact(std::string& out, const Entry& set, TimeMs /*now*/) const override {
    const auto width = static_cast<uint32_t>(static_cast<uint8_t>(set.value()[0]));
    const std::string_view integers = set.value().substr(1);
    std::string compact;
    AppendInt(compact, width);
    AppendInt(compact, static_cast<uint32_t>(integers.size() / width));
    AppendRdbString(out, compact.append(integers));
  }
};

class RedisList final : public CountedForm {
 public:
  [[nodiscard]] std::string_view put_command() const override { return "RPUSH"; }
  void ForEachString(const Element& each,
                     FunctionRef<void(std::string_view)> visit) const override {
    visit(each.name);
  }
  [[nodiscard]] std::string_view remove_command() const override { return {}; }

  [[nodiscard]] uint8_t ElementsType(std::optional<RdbDialect> /*timed*/) const override {
    return kRdbList;
  }
  void AppendElement(std::string& out, const Element& element) const override {
    AppendRdbString(out, element.name);
  }

  /// A huge list may have an element that exceeds Redis's limit for a listpack.
  [[nodiscard]] std::optional<uint8_t> CompactType(const Entry& list) const override {
    constexpr size_t kListBytesMax = 1 << 30;
    return ValueMemory(list) < kListBytesMax ? std::optional(kRdbListNodes) : std::nullopt;
  }
  /// Nodes have Redis's default size. They compress better and faster than single elements.
  void AppendCompact(std::string& out, const Entry& list, TimeMs /*now*/) const override {
    constexpr size_t kNodeBytesMax = (8 << 10) - 16;
    const size_t start = out.size();
    ListpackWriter node;
    uint64_t nodes = 0;
    const auto end_node = [&] {
      AppendRdbLength(out, kRdbListpackNode);
      AppendRdbString(out, node.Finish());
      node.Clear();
      ++nodes;
    };
    const ItemView items(&list);
    items.ForEach(items.all(), false, [&](std::string_view element) {
      if (node.size_bytes() + element.size() > kNodeBytesMax && !node.empty()) end_node();
      if (element.size() <= kNodeBytesMax) return node.Add(element);
      // Servers disagree on the encoding of some longer listpack entries: see ListpackForm.
      AppendRdbLength(out, kRdbPlainNode);
      AppendRdbString(out, element);
      ++nodes;
    });
    if (!node.empty()) end_node();
    std::string count;
    AppendRdbLength(count, nodes);
    out.insert(start, count);
  }
};

class RedisSortedSet final : public CountedForm {
 public:
  [[nodiscard]] std::string_view put_command() const override { return "ZADD"; }
  void ForEachString(const Element& each,
                     FunctionRef<void(std::string_view)> visit) const override {
    visit(ScoreTextOf(each).view());
    visit(each.name);
  }
  [[nodiscard]] std::string_view remove_command() const override { return "ZREM"; }

  [[nodiscard]] uint8_t ElementsType(std::optional<RdbDialect> /*timed*/) const override {
    return kRdbSortedSet;
  }
  void AppendElement(std::string& out, const Element& element) const override {
    AppendRdbString(out, element.name);
    out += element.value;
  }

  [[nodiscard]] std::optional<uint8_t> CompactType(const Entry& set) const override {
    if (set.encoding() != Encoding::kPlain || !FitsListpack(set)) return std::nullopt;
    return kRdbSortedListpack;
  }
  void AppendCompact(std::string& out, const Entry& set, TimeMs now) const override {
    AppendListpack(out, set, now, [](const Element& each, ListpackWriter& writer) {
      writer.Add(each.name);
      writer.Add(ScoreTextOf(each).view());
    });
  }
};

class RedisStream final : public RedisForm {
 public:
  [[nodiscard]] std::string_view put_command() const override { return "XADD"; }
  void ForEachString(const Element& entry,
                     FunctionRef<void(std::string_view)> visit) const override {
    visit(StreamIdText(StreamId::Of(entry.name)).view());
    StreamFields::Of(entry.value).ForEach([&visit](std::string_view name, std::string_view value) {
      visit(name);
      visit(value);
    });
  }
  [[nodiscard]] std::string_view remove_command() const override { return {}; }

  [[nodiscard]] uint8_t ElementsType(std::optional<RdbDialect> /*timed*/) const override {
    return kRdbStream;
  }
  [[nodiscard]] std::unique_ptr<ElementWriter> BeginElements(std::string& out, const Entry& entry,
                                                             uint64_t /*count*/,
                                                             TimeMs wall_offset_ms,
                                                             ListpackForm form) const override {
    return BeginRdbStream(out, entry, wall_offset_ms, form);
  }
};

const RedisForm* FindRedisForm(ValueType type) {
  static constexpr RedisHash kHash;
  static constexpr RedisSet kSet;
  static constexpr RedisList kList;
  static constexpr RedisSortedSet kSortedSet;
  static constexpr RedisStream kStream;
  switch (type) {
    case ValueType::kHash:
      return &kHash;
    case ValueType::kSet:
      return &kSet;
    case ValueType::kList:
      return &kList;
    case ValueType::kSortedSet:
      return &kSortedSet;
    case ValueType::kStream:
      return &kStream;
    case ValueType::kString:
    case ValueType::kSession:
    case ValueType::kTombstone:
    case ValueType::kUserIndex:
      break;
  }
  return nullptr;
}

}  // namespace

const RedisForm& RedisFormOf(ValueType type) {
  const RedisForm* const form = FindRedisForm(type);
  CHECK(form != nullptr);
  return *form;
}

RdbElements::RdbElements(ValueType type, std::optional<RdbDialect> timed, TimeMs earliest,
                         TimeMs wall_offset_ms)
    : form_(RedisFormOf(type)),
      type_(form_.ElementsType(timed)),
      earliest_(RdbDeadline(earliest, wall_offset_ms)),
      wall_offset_ms_(wall_offset_ms) {}

void RdbElements::Begin(std::string& out, const Entry& entry, uint64_t count, ListpackForm form) {
  if (type_ == kRdbRedisTimedHash) AppendInt(out, earliest_);
  writer_ = form_.BeginElements(out, entry, count, wall_offset_ms_, form);
}

// Redis precedes each field with its deadline relative to the earliest one, plus 1, or with 0 if it
// has none. Valkey follows each value with the absolute deadline, or with -1.
void RdbElements::Append(std::string& out, const Element& element) {
  const bool timed = element.deadline != kNoDeadline;
  const TimeMs deadline = timed ? RdbDeadline(element.deadline, wall_offset_ms_) : -1;
  if (type_ == kRdbRedisTimedHash)
    AppendRdbLength(out, timed ? static_cast<uint64_t>(deadline - earliest_ + 1) : 0);
  writer_->Append(out, element);
  if (type_ == kRdbValkeyTimedHash) AppendInt(out, deadline);
}

uint8_t RdbTypeOf(const Entry& entry, TimeMs now, RdbDialect dialect) {
  if (entry.type() == ValueType::kString) return kRdbString;
  const RedisForm& form = RedisFormOf(entry.type());
  if (HasFieldDeadlines(entry, now)) return form.ElementsType(dialect);
  return form.CompactType(entry).value_or(form.ElementsType(std::nullopt));
}

void AppendRdbValue(std::string& out, const Entry& entry, const RdbTimes& times, RdbDialect dialect,
                    ListpackForm listpack_form) {
  if (entry.type() == ValueType::kString) return AppendRdbString(out, entry.value());
  if (entry.type() == ValueType::kStream)
    return AppendRdbStream(out, entry, times.wall_offset_ms, listpack_form);
  const RedisForm& form = RedisFormOf(entry.type());
  const bool timed = HasFieldDeadlines(entry, times.now);
  if (!timed && form.CompactType(entry)) return form.AppendCompact(out, entry, times.now);
  RdbElements elements(entry.type(), timed ? std::optional(dialect) : std::nullopt,
                       timed ? HashNextDeadline(entry, times.now) : times.now,
                       times.wall_offset_ms);
  const CollectionType& type = TypeOf(entry.type());
  elements.Begin(out, entry, type.Size(entry, times.now), listpack_form);
  type.ForEach(entry, times.now, [&](const Element& each) { elements.Append(out, each); });
}

}  // namespace cloakroom
