// A collection that is built from runs of elements must equal one built element by element.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "store/collections/element_buffer.h"
#include "store/collections/sorted_value.h"
#include "store/collections/stream_value.h"
#include "store/collections/value_types.h"
#include "store/keyspace/keyspace_digest.h"
#include "store/keyspace/keyspace_load.h"
#include "store/rdb/rdb_dump.h"
#include "store/rdb/rdb_import.h"
#include "tests/support/keyspace_log.h"
#include "tests/support/seeded_random.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

class BulkBuildTest : public testing::TestWithParam<ValueType> {
 protected:
  /// Mostly short, sometimes a number, and sometimes longer than a leaf.
  std::string Text() {
    if (random.Below(4) == 0) return std::to_string(random.Next() >> random.Below(64));
    return std::string(random.Below(random.Below(100) == 0 ? 1500 : 30), 'x');
  }

  /// The elements come in stretches that ascend, descend or are random. Some names repeat.
  ElementBuffer Make(size_t count) {
    ElementBuffer made;
    for (uint64_t order = random.Below(3); made.size() < count;) {
      if (random.Below(300) == 0) order = random.Below(3);
      ++serial;
      const uint64_t number =
          order == 2 || random.Below(100) == 0 ? 1 + random.Below(serial) : serial;
      const std::string name = fmt::format("{:05}", number);
      const double score = static_cast<double>(order == 2 ? number / 3 : serial / 3);
      if (GetParam() == ValueType::kStream)
        AddToStream(made, {number / 4, number % 4});
      else if (GetParam() == ValueType::kSortedSet)
        made.Add(Scored{name, order == 1 ? -score : score}.AsElement());
      else if (GetParam() == ValueType::kHash)
        made.Add({name, Text()});
      else
        made.Add({GetParam() == ValueType::kSet ? name : Text()});
    }
    if (GetParam() == ValueType::kStream)
      VisitHead({.added = 2 * serial}, [&made](const Element& head) { made.Add(head); });
    return made;
  }
  /// Entries have more lists of field names than a stream can share.
  void AddToStream(ElementBuffer& made, StreamId id) {
    const auto add = [&made](const Element& each) { made.Add(each); };
    if (random.Below(200) == 0) adds_to_groups = !adds_to_groups;
    if (adds_to_groups) {
      const std::string group = random.Below(40) == 0 ? "rare" : "usual";
      const std::string consumer = std::to_string(random.Below(5));
      const auto kind = static_cast<GroupElement::Kind>(std::min<uint64_t>(random.Below(30), 2));
      const auto count = static_cast<int64_t>(random.Below(9));
      return VisitGroupElement({kind, group, consumer, id, count, 5, 5}, add);
    }
    std::string names, values;
    AppendSized(names, std::to_string(random.Below(1 + random.Below(90))));
    AppendSized(values, Text());
    ByteBuffer scratch;
    StreamEntry{id, {names, values}}.Visit(scratch, add);
  }

  void Put(KeyspaceLog& log, ElementRun elements) const {
    type.Put(0, log.keys.Ref("k"), elements, kNoDeadline, log.batch);
    log.Apply();
  }
  /// Removes about half of the elements.
  void RemoveSome(KeyspaceLog& log) const {
    const KeyRef key = log.keys.Ref("k");
    if (GetParam() == ValueType::kList) log.batch.ListRemove(0, key, 1, serial / 4);
    if (GetParam() == ValueType::kStream) log.batch.StreamTrim(0, key, {serial / 8, 0});
    for (uint64_t number = 0; type.named() != nullptr && number < serial; number += 2)
      type.named()->Remove(0, key, std::array<std::string_view, 1>{fmt::format("{:05}", number)},
                           log.batch);
    log.Apply();
  }

  /// Loads the value of `from` into `to`, as a snapshot does.
  void Load(const KeyspaceLog& from, KeyspaceLog& to) {
    ElementBuffer all;
    type.ForEach(*from.Find("k"), from.now, [&all](const Element& each) { all.Add(each); });
    KeyspaceLoader loader(to.keys, to.now);
    ASSERT_TRUE(loader.Begin({0, 0, "k", GetParam(), Encoding::kTable, kNoDeadline, all.size()}));
    const std::vector<Element> elements = all.View();
    for (ElementRun rest = elements; !rest.empty();) {
      const size_t count = std::min<size_t>(rest.size(), 1 + random.Below(kRunElementsMax));
      ASSERT_TRUE(loader.AddElements(0, rest.first(count), type.has_values()));
      rest = rest.subspan(count);
    }
    ASSERT_TRUE(loader.Finish());
  }
  /// Imports a dump of the value of `from` into `to`, in several batches.
  static void Import(const KeyspaceLog& from, KeyspaceLog& to) {
    std::string dump;
    AppendDump(dump, *from.Find("k"), {.now = from.now}, RdbDialect::kRedis);
    const auto commit = [&to](WriteBatch& batch) {
      to.batch = std::exchange(batch, {});
      to.Apply();
      return Result<void>();
    };
    RdbImport import(to.keys, {.now = to.now, .batch_bytes_max = 20'000}, commit);
    ASSERT_TRUE(ReadDump(dump, import) && import.Finish());
    to.batch.Rename(0, to.keys.Ref(""), 0, to.keys.Ref("k"));
    to.Apply();
  }

  /// Checks the memory accounting and the indexes, and returns the digest.
  std::string CheckedDigest(KeyspaceLog& log) const {
    log.keys.SweepDetached();
    EXPECT_EQ(log.keys.memory().block_bytes, log.keys.CountBlockBytes());
    if (const Entry* const entry = log.Find("k")) CheckIndexes(*entry);
    KeyspaceDigest digest(log.keys, log.now);
    while (!digest.Step(1000)) continue;
    return digest.Text();
  }
  void CheckIndexes(const Entry& entry) const {
    size_t rank = 0;
    type.ForEach(entry, 0, [&](const Element& each) {
      if (type.named() != nullptr) {
        ASSERT_TRUE(type.named()->Find(entry, each.name, 0, [](const Element&) {}));
      }
      if (GetParam() == ValueType::kSortedSet) {
        const Scored scored{each.name, Scored::ScoreOfValue(each.value)};
        ASSERT_EQ(SortedRank(ItemView(&entry), scored), rank++);
      } else if (GetParam() == ValueType::kStream && rank < StreamView(&entry).size()) {
        ASSERT_EQ(StreamView(&entry).CountThrough(StreamId::Of(each.name)), ++rank);
      }
    });
    if (GetParam() != ValueType::kStream) return;
    for (const auto& named : StreamView(&entry).groups().all()) CheckOwners(named.second);
  }
  static void CheckOwners(const StreamGroup& group) {
    for (const auto& consumer : group.consumers()) {
      std::vector<StreamId> by_id, by_consumer;
      group.WhilePending({}, nullptr, [&](const PendingEntry& each) {
        if (each.consumer == consumer.second.number) by_id.push_back(each.id);
        return true;
      });
      group.WhilePending({}, &consumer.second, [&](const PendingEntry& each) {
        by_consumer.push_back(each.id);
        return true;
      });
      EXPECT_TRUE(by_id == by_consumer);
      EXPECT_EQ(by_id.size(), consumer.second.pending);
    }
  }

  const CollectionType& type = TypeOf(GetParam());
  SeededRandom random{1};
  uint64_t serial = 0;
  bool adds_to_groups = false;
};

// The sizes are around those of a compact value, a run, a part of a dump, and two levels of a tree.
TEST_P(BulkBuildTest, OpsSnapshotsImportsAndCopiesBuildWhatSingleElementsBuild) {
  for (uint64_t seed = 1; seed <= SeedCount(1); ++seed) {
    for (const size_t size : {15, 16, 128, 129, 260, 261, 513, 2689}) {
      SCOPED_TRACE(fmt::format("seed {}, size {}", seed, size));
      serial = 0;
      KeyspaceLog singly, at_once, loaded, imported, copied;
      const auto put = [&](std::initializer_list<KeyspaceLog*> logs) {
        const ElementBuffer made = Make(size);
        for (const Element& each : made.View()) Put(singly, {&each, 1});
        for (KeyspaceLog* const log : logs) Put(*log, made.View());
      };
      put({&at_once, &copied});
      Load(singly, loaded);
      Import(singly, imported);
      copied.batch.Copy(0, copied.keys.Ref("k"), 0, copied.keys.Ref("copy"));
      copied.batch.Rename(0, copied.keys.Ref("copy"), 0, copied.keys.Ref("k"));
      copied.Apply();

      const std::initializer_list<KeyspaceLog*> others = {&at_once, &loaded, &imported, &copied};
      const auto compare = [&] {
        const std::string expected = CheckedDigest(singly);
        for (KeyspaceLog* const log : others) EXPECT_EQ(CheckedDigest(*log), expected);
      };
      compare();
      RemoveSome(singly);
      for (KeyspaceLog* const log : others) RemoveSome(*log);
      put(others);
      compare();
    }
  }
}

INSTANTIATE_TEST_SUITE_P(All, BulkBuildTest,
                         testing::Values(ValueType::kHash, ValueType::kSet, ValueType::kList,
                                         ValueType::kSortedSet, ValueType::kStream),
                         [](const auto& each) { return std::string(TypeName(each.param)); });

}  // namespace
}  // namespace cloakroom
