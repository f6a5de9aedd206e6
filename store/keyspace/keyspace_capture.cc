#include "store/keyspace/keyspace_capture.h"

#include <algorithm>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/keyspace/keyspace_impl.h"
#include "store/sessions/session_capture.h"
#include "store/table/table_capture.h"

namespace cloakroom {
namespace {

constexpr size_t kPartBytes = 64 << 10;  // longer strings are handed out in parts
constexpr size_t kBytesAUnit = 1 << 10;  // of a string, for one unit of the budget
constexpr size_t kElementsAtOnce = 64;   // a collection with no more elements is handed out at once

void TakeElement(CaptureSink& sink, uint64_t number, ValueType type, const Entry& element,
                 TimeMs time) {
  if (!element.LiveAt(time)) return;
  if (type == ValueType::kHash)
    sink.OnField(number, element.key(), element.value(), element.deadline());
  else
    sink.OnMember(number, element.key());
}

}  // namespace

struct KeyspaceCapture::Impl {
  /// One database, under the number that it had when the capture began.
  struct Database final : TableCapture::Sink {
    Database(Impl& capture, uint32_t number, Table& of)
        : owner(capture), db(number), table(of), walk(of, *this) {}
    void Take(const Entry& entry) override { owner.TakeEntry(*this, entry); }
    void BeforeChange(const Position& position) override { owner.CopyRest(*this, position); }

    Impl& owner;
    const uint32_t db;
    Table& table;
    TableCapture walk;
  };

  /// The members of a large collection.
  struct Inside final : TableCapture::Sink {
    Inside(CaptureSink& to, uint64_t number_of, ValueType type_of, Collection& collection,
           TimeMs at)
        : sink(to), number(number_of), type(type_of), time(at), walk(collection.table, *this) {}
    void Take(const Entry& element) override { TakeElement(sink, number, type, element, time); }

    CaptureSink& sink;
    const uint64_t number;
    const ValueType type;
    const TimeMs time;
    TableCapture walk;
  };

  /// A large string, of which `done` bytes are handed out. It is read where it is stored until it
  /// changes.
  struct LongString {
    Database* database;
    std::string key;
    Position position;
    uint64_t number;
    size_t size;
    size_t done;
    bool copied;
    std::string rest;  // if copied: the bytes from `rest_at` on
    size_t rest_at;

    [[nodiscard]] KeyRef ref() const { return {key, position}; }
    [[nodiscard]] std::string_view Next() const {
      const std::string_view all = copied ? rest : database->table.Find(ref())->value();
      return all.substr(done - (copied ? rest_at : 0), kPartBytes);
    }
  };

  Impl(Keyspace::Impl& captured, TimeMs at, CaptureSink& to)
      : keys(captured), time(at), sink(to), sessions(captured.sessions, at, to) {
    CHECK(time >= keys.time_ms);
    expected = sessions.expected();
    for (const uint32_t db : keys.used) {
      Table& table = *keys.databases[db].table;
      expected += table.size();
      databases.push_back(std::make_unique<Database>(*this, db, table));
    }
  }

  void TakeEntry(Database& database, const Entry& entry) {
    if (!KeyLives(entry, time)) return;
    if (entry.encoding() == Encoding::kTable) return TakeCollection(database.db, entry);
    if (IsTimed(entry.encoding())) return TakeTimed(database.db, entry);
    if (entry.compressed()) return sink.OnEntry(database.db, keys.compressed.PlainCopy(entry));
    if (entry.value_size() <= kPartBytes || entry.type() != ValueType::kString)
      return sink.OnEntry(database.db, entry);
    Begin(database.db, entry, entry.value_size());
    const Position position = keys.Locate(entry.key());
    strings.push_back({&database,
                       std::string(entry.key()),
                       position,
                       begun - 1,
                       entry.value_size(),
                       0,
                       false,
                       {},
                       0});
    database.walk.Watch(position);
  }

  void TakeTimed(uint32_t db, const Entry& entry) {
    Begin(db, entry, HashSize(entry, time));
    HashForEach(entry, time, [this](const FieldValue& field) {
      sink.OnField(begun - 1, field.field, field.value, field.deadline);
    });
  }

  void TakeCollection(uint32_t db, const Entry& entry) {
    Collection& collection = *CollectionOf(entry);
    Table& table = collection.table;
    Begin(db, entry, collection.CountLive(time));
    if (table.size() > kElementsAtOnce || table.memory().block_bytes > kPartBytes) {
      insides.push_back(std::make_unique<Inside>(sink, begun - 1, entry.type(), collection, time));
      return;
    }
    uint64_t cursor = 0;
    do {
      cursor = table.Scan(cursor, [&](const Entry& element) {
        TakeElement(sink, begun - 1, entry.type(), element, time);
      });
    } while (cursor != 0);
  }

  void Begin(uint32_t db, const Entry& entry, size_t size) {
    sink.OnLarge(
        {begun++, db, entry.key(), entry.type(), entry.encoding(), entry.deadline(), size});
  }

  /// Copies the rest of the strings at `position`, because they are about to change.
  void CopyRest(Database& database, const Position& position) {
    for (LongString& string : strings) {
      if (string.copied || string.database != &database || string.position != position) continue;
      string.rest = database.table.Find(string.ref())->value().substr(string.done);
      string.rest_at = string.done;
      string.copied = true;
      database.walk.Unwatch(position);
    }
  }

  void StepString(size_t& budget) {
    LongString& string = strings.front();
    const std::string_view part = string.Next();
    sink.OnBytes(string.number, part);
    string.done += part.size();
    budget -= std::min(budget, part.size() / kBytesAUnit + 1);
    if (string.done < string.size) return;
    if (!string.copied) string.database->walk.Unwatch(string.position);
    strings.pop_front();
  }

  Keyspace::Impl& keys;
  const TimeMs time;
  CaptureSink& sink;
  SessionCapture sessions;
  size_t expected = 0;
  uint64_t begun = 0;                                // how many large entries have begun
  std::vector<std::unique_ptr<Database>> databases;  // those that are not done
  std::deque<std::unique_ptr<Inside>> insides;
  std::deque<LongString> strings;
};

KeyspaceCapture::KeyspaceCapture(Keyspace& keys, TimeMs time, CaptureSink& sink)
    : impl_(std::make_unique<Impl>(*keys.impl_, time, sink)) {}

KeyspaceCapture::~KeyspaceCapture() = default;

// Finishes large entries before it begins others, so that few are under way at once.
bool KeyspaceCapture::Step(size_t budget) {
  Impl& impl = *impl_;
  while (budget > 0) {
    if (!impl.strings.empty()) {
      impl.StepString(budget);
    } else if (!impl.insides.empty()) {
      if (impl.insides.front()->walk.Step(budget)) impl.insides.pop_front();
    } else if (!impl.databases.empty()) {
      if (impl.databases.back()->walk.Step(budget) && impl.strings.empty())
        impl.databases.pop_back();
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
  for (const auto& inside : impl_->insides) bytes += sizeof *inside + inside->walk.memory_bytes();
  for (const Impl::LongString& string : impl_->strings)
    bytes += sizeof string + string.key.capacity() + string.rest.capacity();
  return bytes;
}

}  // namespace cloakroom
