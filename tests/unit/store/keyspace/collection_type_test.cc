// Tests the contract of CollectionType with every type whose elements are arbitrary strings.

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "store/collections/value_types.h"
#include "store/keyspace/keyspace_load.h"
#include "store/op/op_reader.h"
#include "tests/support/keyspace_log.h"

namespace cloakroom {
namespace {

std::vector<ValueType> AllCollectionTypes() {
  std::vector<ValueType> types;
  for (uint8_t number = 0; number < 16; ++number)
    if (FindCollectionType(ValueType{number}) != nullptr && ValueType{number} != ValueType::kStream)
      types.push_back(ValueType{number});
  return types;
}

class CollectionTypeTest : public testing::TestWithParam<ValueType> {
 protected:
  using Contents = std::map<std::string, std::string>;
  static constexpr int kSmall = 3;
  static constexpr int kLarge = 2000;

  /// Makes `count` elements with integer names. Values have 8 bytes, the size of a sorted set
  /// score.
  [[nodiscard]] Contents Make(int count) const {
    Contents made;
    for (int i = 0; i < count; ++i)
      made[std::to_string(10'000'000 + i)] =
          type.has_values() ? std::to_string(20'000'000 + i) : "";
    return made;
  }
  void Put(const Contents& contents, TimeMs key_deadline = kNoDeadline) {
    std::vector<Element> elements;
    for (const auto& [name, value] : contents) elements.push_back({name, value});
    type.Put(0, log.keys.Ref("k"), elements, key_deadline, log.batch);
  }
  void Remove(const Contents& contents) {
    std::vector<std::string_view> names;
    for (const auto& [name, value] : contents) names.push_back(name);
    if (type.named() != nullptr)
      type.named()->Remove(0, log.keys.Ref("k"), names, log.batch);
    else
      log.batch.ListRemove(0, log.keys.Ref("k"), 0, names.size());
  }
  [[nodiscard]] Contents Stored() const {
    Contents stored;
    type.ForEach(*log.Find("k"), log.now,
                 [&](const Element& each) { stored.emplace(each.name, each.value); });
    return stored;
  }

  const CollectionType& type = TypeOf(GetParam());
  KeyspaceLog log;
};

TEST_P(CollectionTypeTest, CollectionElementsCanBeAddedReadAndRemoved) {
  for (const int count : {kSmall, kLarge}) {
    const Contents contents = Make(count);
    Put(contents, log.now + 1000);
    log.Apply();
    const Entry& entry = *log.Find("k");
    EXPECT_EQ(entry.type(), GetParam());
    EXPECT_EQ(entry.encoding() == Encoding::kTable, count == kLarge);
    EXPECT_EQ(entry.deadline(), log.now + 1000);
    EXPECT_EQ(type.Size(entry, log.now), contents.size());
    EXPECT_EQ(Stored(), contents);

    if (const NamedType* const named = type.named()) {
      Contents found;
      const auto add = [&](const Element& each) { found.emplace(each.name, each.value); };
      EXPECT_FALSE(named->Find(entry, "99999999", log.now, add));
      for (const auto& [name, value] : contents)
        EXPECT_TRUE(named->Find(entry, name, log.now, add));
      EXPECT_EQ(found, contents);
    }

    Remove(contents);
    log.Apply();
    EXPECT_EQ(log.Find("k"), nullptr) << "no stored collection is empty";
  }
}

// Logging an expiry time for a key that was never created would crash the server.
TEST_P(CollectionTypeTest, AddingOrRemovingZeroElementsLogsNothing) {
  Put({}, log.now + 1000);
  Remove({});
  EXPECT_TRUE(log.batch.empty());
}

// A live migration resends only the elements that ReadOp reports, so ReadOp must report them all.
TEST_P(CollectionTypeTest, LoggedCollectionOperationsListTheirElements) {
  const Contents contents = Make(kSmall);
  Put(contents);
  Remove(contents);
  OpReader reader(log.batch.bytes());
  for (const auto effect : {CollectionOp::Effect::kPut, CollectionOp::Effect::kRemove}) {
    Op op;
    ASSERT_TRUE(reader.Next(op));
    const CollectionOp known = CollectionOpOf(op.kind).value_or(CollectionOp{});
    EXPECT_EQ(known.type, GetParam());
    EXPECT_EQ(known.effect, effect);
    if (type.named() == nullptr) continue;
    size_t named = 0;
    type.named()->ReadOp(
        op, nullptr, [&](const Element& each) { named += contents.count(std::string(each.name)); });
    EXPECT_EQ(named, contents.size());
  }
}

TEST_P(CollectionTypeTest, SnapshotLoaderRejectsMalformedAndDuplicateElements) {
  const Contents contents = Make(1);
  const Element element{contents.begin()->first, contents.begin()->second};
  KeyspaceLoader loader(log.keys, log.now);
  ASSERT_TRUE(loader.Begin({0, 0, "k", GetParam(), Encoding::kTable, kNoDeadline, 3}));
  EXPECT_FALSE(loader.AddElements(0, {&element, 1}, !type.has_values()));
  ASSERT_TRUE(loader.AddElements(0, {&element, 1}, type.has_values()));
  EXPECT_EQ(loader.AddElements(0, {&element, 1}, type.has_values()).has_value(),
            type.named() == nullptr)
      << "it comes twice";
}

TEST_P(CollectionTypeTest, SnapshotLoaderRejectsRepeatsAndExcessWithinARun) {
  const Contents contents = Make(kSmall);
  std::vector<Element> run;
  for (const auto& [name, value] : contents) run.push_back({name, value});
  run.push_back({run[0].name, type.has_values() ? "99999999" : ""});
  KeyspaceLoader loader(log.keys, log.now);
  ASSERT_TRUE(loader.Begin({0, 0, "k", GetParam(), Encoding::kTable, kNoDeadline, kSmall - 1}));
  EXPECT_FALSE(loader.AddElements(0, ElementRun(run).first(kSmall), type.has_values()));
  ASSERT_TRUE(loader.Begin({0, 0, "l", GetParam(), Encoding::kTable, kNoDeadline, run.size()}));
  EXPECT_EQ(loader.AddElements(1, run, type.has_values()).has_value(), type.named() == nullptr);
}

INSTANTIATE_TEST_SUITE_P(All, CollectionTypeTest, testing::ValuesIn(AllCollectionTypes()),
                         [](const auto& each) { return std::string(TypeName(each.param)); });

}  // namespace
}  // namespace cloakroom
