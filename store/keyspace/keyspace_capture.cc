#include "store/keyspace/keyspace_capture.h"

#include <algorithm>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/collections/hash_value.h"
#include "store/collections/value_types.h"
#include "store/keyspace/databases.h"
#include "store/sessions/session_capture.h"
#include "store/table/table_capture.h"

namespace cloakroom {
namespace {

constexpr size_t kPartBytes = 64 << 10;  // Strings above this size are emitted in parts.
static_assert(kPartBytes >= Entry::kShortValueMax, "such strings have a SharedValue");
constexpr size_t kBytesAUnit = 1 << 10;  // string bytes emitted per unit of budget
constexpr size_t kElementsAtOnce = 64;   // Collections up to this size are emitted in one step.

}  // namespace

struct KeyspaceCapture::Impl {
  /// The scan of one database, which keeps the number that it had when the capture began.
  struct DatabaseWalk final : TableCapture::Sink {
    DatabaseWalk(Impl& capture, uint32_t number, Table& table)
        : owner(capture), db(number), walk(table, *this) {}
    void Take(const Entry& entry) override { owner.TakeEntry(db, entry); }

    Impl& owner;
    const uint32_t db;
    TableCapture walk;
  };

  /// A large string that is being emitted.
  struct LongString {
    uint64_t number;
    SharedBytes rest;
  };

  Impl(Keyspace& captured, TimeMs at, CaptureSink& to)
      : keys(captured), time(at), sink(to), sessions(captured.sessions(), at, to) {
    CHECK(time >= keys.applied_time());
    expected = sessions.expected();
    for (const uint32_t db : keys.stored().used()) {
      Table& table = *keys.stored()[db].table();
      expected += table.size();
      databases.push_back(std::make_unique<DatabaseWalk>(*this, db, table));
    }
  }

  void TakeEntry(uint32_t db, const Entry& entry) {
    if (!KeyLives(entry, time)) return;
    if (entry.encoding() == Encoding::kTable || IsTimedHash(entry.type(), entry.encoding()))
      return TakeElements(db, entry);
    if (entry.compressed()) return sink.OnEntry(db, keys.Plain(entry));
    if (entry.value_size() <= kPartBytes || entry.type() != ValueType::kString)
      return sink.OnEntry(db, entry);
    strings.push_back({begun, SharedBytes::Of(*entry.shared(), entry.value())});
    Begin(db, entry, entry.value_size());
  }

  /// Emits a collection's elements: all at once if there are few, otherwise incrementally.
  void TakeElements(uint32_t db, const Entry& entry) {
    const CollectionType& type = TypeOf(entry.type());
    const auto take = [&to = sink, number = begun, of = entry.type()](const Element& element) {
      to.OnElement(number, of, element);
    };
    Begin(db, entry, type.Size(entry, time));
    Collection* const large = entry.encoding() == Encoding::kTable ? CollectionOf(entry) : nullptr;
    if (large != nullptr &&
        (large->size() > kElementsAtOnce || large->memory().block_bytes > kPartBytes))
      insides.push_back(large->BeginCapture(time, take));
    else
      type.ForEach(entry, time, take);
  }

  void Begin(uint32_t db, const Entry& entry, size_t size) {
    sink.OnLarge(
        {begun++, db, entry.key(), entry.type(), entry.encoding(), entry.deadline(), size, &entry});
  }

  void StepString(size_t& budget) {
    LongString& string = strings.front();
    const std::string_view part = string.rest.bytes.substr(0, kPartBytes);
    sink.OnBytes(string.number, part);
    string.rest.bytes.remove_prefix(part.size());
    budget -= std::min(budget, part.size() / kBytesAUnit + 1);
    if (string.rest.bytes.empty()) strings.pop_front();
  }

  Keyspace& keys;
  const TimeMs time;
  CaptureSink& sink;
  SessionCapture sessions;
  size_t expected = 0;
  uint64_t begun = 0;                                    // the number of large entries started
  std::vector<std::unique_ptr<DatabaseWalk>> databases;  // databases not yet fully scanned
  std::deque<std::unique_ptr<Collection::Capture>> insides;
  std::deque<LongString> strings;
};

KeyspaceCapture::KeyspaceCapture(Keyspace& keys, TimeMs time, CaptureSink& sink)
    : impl_(std::make_unique<Impl>(keys, time, sink)) {}

KeyspaceCapture::~KeyspaceCapture() = default;

// Finishes large entries before starting new ones, so that few are in progress at a time.
bool KeyspaceCapture::Step(size_t budget) {
  Impl& impl = *impl_;
  while (budget > 0) {
    if (!impl.strings.empty()) {
      impl.StepString(budget);
    } else if (!impl.insides.empty()) {
      if (impl.insides.front()->Step(budget)) impl.insides.pop_front();
    } else if (!impl.databases.empty()) {
      if (impl.databases.back()->walk.Step(budget)) impl.databases.pop_back();
    } else {
      return impl.sessions.Step(budget);
    }
  }
  return false;
}

size_t KeyspaceCapture::expected() const { return impl_->expected; }

size_t KeyspaceCapture::memory_bytes() const {
  size_t bytes = impl_->sessions.memory_bytes();
  for (const auto& database : impl_->databases) bytes += database->walk.memory_bytes();
  for (const auto& inside : impl_->insides) bytes += inside->memory_bytes();
  for (const Impl::LongString& string : impl_->strings) {
    const SharedValue& value = *string.rest.owner;
    bytes += sizeof string + (value.entries == 0 ? value.block_bytes : 0);
  }
  return bytes;
}

}  // namespace cloakroom
