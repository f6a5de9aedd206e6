// Long strings, which replies and snapshots read in place.

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "store/keyspace/memory_plan.h"
#include "tests/support/keyspace_log.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

SharedBytes ReadInPlace(const Entry& entry) {
  return SharedBytes::Of(*entry.shared(), entry.value());
}

TEST(SharedValueTest, RenamingALongStringDoesNotMoveIt) {
  KeyspaceLog log;
  log.Put("a", std::string(100'000, 'v'), log.now + 1000);
  const char* const stored = log.Find("a")->value().data();
  const std::string name(300, 'n');
  log.batch.Rename(0, log.keys.Ref("a"), 1, log.keys.Ref(name));
  log.Apply();
  const Entry& renamed = *log.Find(name, 1);
  EXPECT_EQ(static_cast<const void*>(renamed.value().data()), stored);
  EXPECT_EQ(renamed.deadline(), log.now + 1000);
  EXPECT_EQ(log.keys.memory(0).block_bytes, 0U);
  EXPECT_GT(log.keys.memory(1).block_bytes, 100'000U);
}

TEST(SharedValueTest, ACopySharesItsStringUntilEitherChangesAndCountsInFull) {
  KeyspaceLog log;
  const std::string text(100'000, 'v');
  log.Put("a", text);
  log.batch.Copy(0, log.keys.Ref("a"), 0, log.keys.Ref("b"));
  log.Apply();
  EXPECT_EQ(log.Find("a")->shared(), log.Find("b")->shared());
  const size_t counted = log.keys.memory(0).block_bytes;
  EXPECT_GT(counted, 2 * text.size());
  log.batch.WriteString(0, log.keys.Ref("a"), 0, "w");
  log.Apply();
  EXPECT_EQ(log.Find("a")->value()[0], 'w');
  EXPECT_TRUE(log.Find("b")->value() == text);
  EXPECT_EQ(log.keys.memory(0).block_bytes, counted) << "the change needs no further memory";
}

TEST(SharedValueTest, AReaderOutlivesTheKeyspace) {
  SharedBytes read;
  {
    KeyspaceLog log;
    log.Put("a", std::string(100'000, 'v'));
    read = ReadInPlace(*log.Find("a"));
  }
  EXPECT_EQ(read.owner->entries, 0U);
  EXPECT_TRUE(read.bytes == std::string(100'000, 'v'));
}

/// Applies random ops to a few strings near the size from which they are shared, and to a model.
class LongStringWrites {
 public:
  explicit LongStringWrites(uint64_t seed) : random_(seed) {}

  void AddOne(KeyspaceLog& log) {
    const std::string name = Name();
    const KeyRef key = log.keys.Ref(name);
    const std::string text(random_() % 2 == 0 ? 3 : 65'533 + random_() % 6, Letter());
    const uint64_t kind = random_() % 8;
    if (kind < 3 || !model.contains(name)) {
      log.batch.PutString(0, key, model[name] = text, kNoDeadline);
    } else if (std::string& value = model[name]; kind == 3) {
      log.batch.AppendString(0, key, value.size(), text);
      value += text;
    } else if (kind == 4) {
      const size_t offset = random_() % value.size();
      log.batch.WriteString(0, key, offset, text);
      value.replace(offset, text.size(), text);
    } else if (const std::string other = Name(); kind == 5 || other == name) {
      log.batch.Delete(0, key);
      model.erase(name);
    } else if (kind == 6) {
      log.batch.Copy(0, key, 0, log.keys.Ref(other));
      model[other] = value;
    } else {
      log.batch.Rename(0, key, 0, log.keys.Ref(other));
      model[other] = value;
      model.erase(name);
    }
  }
  std::string Name() { return std::string(1 + 100 * (random_() % 4), 'k'); }

  std::map<std::string, std::string> model;

 private:
  char Letter() { return static_cast<char>('a' + random_() % 26); }

  std::mt19937_64 random_;
};

TEST(SharedValueTest, NoChangeReachesAReaderAndMemoryIsCounted) {
  constexpr size_t kNewTableBytes = 80 << 10;
  constexpr size_t kSlabClassesBytes = 4 << 10;
  for (uint64_t seed = 1; seed <= SeedCount(2); ++seed) {
    KeyspaceLog log;
    LongStringWrites writes(seed);
    std::vector<std::pair<SharedBytes, std::string>> readers(3);
    for (size_t step = 0; step < 600; ++step) {
      SCOPED_TRACE(testing::Message() << "seed " << seed << ", step " << step);
      writes.AddOne(log);
      const size_t allowed = log.keys.Use().used + MemoryFor(log.keys, log.batch);
      log.Apply();
      log.records.clear();
      const Table::Memory memory = log.keys.memory(0);
      ASSERT_LE(log.keys.Use().used - memory.freeing_bytes,
                allowed + (step == 0 ? kNewTableBytes : kSlabClassesBytes));
      ASSERT_EQ(memory.block_bytes - memory.freeing_bytes, log.keys.CountBlockBytes());
      for (const auto& [name, value] : writes.model) {
        ASSERT_TRUE(log.Find(name)->value() == value);
        ASSERT_EQ(log.Find(name)->is_shared(), value.size() > Entry::kShortValueMax);
      }
      for (const auto& [read, value] : readers) ASSERT_TRUE(read.bytes == value);
      if (const Entry* const entry = log.Find(writes.Name()); entry && entry->is_shared())
        readers[step % readers.size()] = {ReadInPlace(*entry), std::string(entry->value())};
    }
  }
}

// Returning them to the kernel would make each write fault in its pages again.
TEST(SharedValueTest, AValueThatIsReplacedLeavesItsPagesToTheNextOne) {
  KeyspaceLog log;
  for (size_t i = 0; i < 20; ++i) {
    log.Put("page", std::string(1'000'000 + i, 'v'));
    log.records.clear();
    ASSERT_EQ(log.keys.memory(0).freeing_bytes, 0U);
  }
  for (int i = 0; i < 20; ++i) log.Put(std::to_string(i), std::string(1'000'000, 'v'));
  for (int i = 0; i < 20; ++i) log.batch.Delete(0, log.keys.Ref(std::to_string(i)));
  log.Apply();
  EXPECT_GE(log.keys.memory(0).freeing_bytes, 15'000'000U) << "much at once is freed in steps";
}

}  // namespace
}  // namespace cloakroom
