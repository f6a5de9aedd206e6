#include "store/replication/protocol/lineage.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace cloakroom {
namespace {

using testing::Optional;

HistoryId History(char name) {
  HistoryId id{};
  id.fill(name);
  return id;
}

Lineage Made(std::initializer_list<Lineage::Step> steps) {
  Lineage lineage;
  for (const Lineage::Step& step : steps) lineage.Add(step);
  return lineage;
}

const Lineage::Step kFirst{History('a'), 1, 1};

TEST(LineageTest, OneHistoryIsSharedAsFarAsBothGo) {
  const Lineage one = Lineage::Of(History('a'), 1);
  EXPECT_THAT(one.CommonWith(one, 100, 70), Optional(70));
  EXPECT_THAT(one.CommonWith(one, 70, 100), Optional(70));
  EXPECT_EQ(one.CommonWith(Lineage::Of(History('b'), 1), 70, 70), std::nullopt);
}

// The former primary wrote more records after its successor had taken over.
TEST(LineageTest, AForkEndsWhatIsShared) {
  const Lineage promoted = Made({kFirst, {History('b'), 2, 101}});
  const Lineage former = Lineage::Of(History('a'), 1);
  EXPECT_THAT(promoted.CommonWith(former, 300, 120), Optional(100));
  EXPECT_THAT(promoted.CommonWith(former, 300, 90), Optional(90)) << "it was behind: no fork";
  EXPECT_THAT(former.CommonWith(promoted, 120, 300), Optional(100));
}

// An operator has promoted two replicas. They are equal only up to the earlier promotion, although
// later records have the same numbers and epochs.
TEST(LineageTest, TwoPromotionsNeverMix) {
  const Lineage one = Made({kFirst, {History('b'), 2, 101}});
  const Lineage other = Made({kFirst, {History('c'), 2, 105}});
  EXPECT_THAT(one.CommonWith(other, 200, 200), Optional(100));
  EXPECT_THAT(other.CommonWith(one, 200, 200), Optional(100));
  const Lineage follower = Made({kFirst, {History('b'), 2, 101}, {History('d'), 3, 150}});
  EXPECT_THAT(follower.CommonWith(one, 160, 140), Optional(140));
  EXPECT_THAT(follower.CommonWith(one, 160, 155), Optional(149));
}

// Two steps with one history id but different beginnings are different steps: a number that was
// drawn twice proves nothing.
TEST(LineageTest, AStepIsTheSameOnlyAsAWhole) {
  EXPECT_EQ(Lineage::Of(History('a'), 1).CommonWith(Made({{History('a'), 1, 7}}), 10, 10),
            std::nullopt);
}

TEST(LineageTest, ForgetsTheOldestSteps) {
  Lineage lineage = Lineage::Of(History('a'), 1);
  for (uint64_t i = 2; i <= Lineage::kStepsMax + 5; ++i)
    lineage.Add({History(static_cast<char>(i)), i, i * 10});
  EXPECT_EQ(lineage.steps().size(), Lineage::kStepsMax);
  EXPECT_EQ(lineage.newest().epoch, Lineage::kStepsMax + 5);
}

TEST(LineageTest, WhatIsWrittenIsRead) {
  const Lineage lineage = Made({kFirst, {History('b'), 2, 101}, {History('c'), 7, 1'000'000}});
  std::string bytes;
  lineage.AppendTo(bytes);
  const size_t size = bytes.size();
  bytes += "rest";
  std::string_view in = bytes;
  const Result<Lineage> read = Lineage::Decode(in);
  ASSERT_TRUE(read.has_value()) << read.error().message;
  EXPECT_EQ(*read, lineage);
  EXPECT_EQ(in, "rest");
  for (size_t cut = 0; cut < size; ++cut) {
    in = std::string_view(bytes).substr(0, cut);
    EXPECT_FALSE(Lineage::Decode(in).has_value()) << cut;
  }
}

TEST(LineageTest, RefusesALineageThatGoesBack) {
  std::string bytes("\x02", 1);
  for (const char first : {'\x09', '\x08'}) {
    bytes.append(16, 'h');
    bytes += '\x01';
    bytes += first;
  }
  std::string_view in = bytes;
  EXPECT_FALSE(Lineage::Decode(in).has_value());
}

TEST(LineageTest, KeepsTheRecordsOfAnEpochUpToTheNextOne) {
  Lineage lineage = Lineage::Of({1}, 2);
  lineage.Add({{2}, 4, 10});
  EXPECT_TRUE(lineage.Keeps(2, 9));
  EXPECT_FALSE(lineage.Keeps(2, 10));
  EXPECT_FALSE(lineage.Keeps(3, 5)) << "the primary of that epoch may have had another record 5";
  EXPECT_TRUE(lineage.Keeps(4, 11));
}

}  // namespace
}  // namespace cloakroom
