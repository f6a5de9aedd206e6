#include "store/merge/merge_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "store/merge/merge_report.h"
#include "tests/unit/store/merge/two_shards.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

// Slots 100 to 199 go from shard 0 to shard 1.
constexpr uint32_t kMoved = 150;
Topology Before() { return TwoShards(5, 200); }
Topology During() { return Handing(TwoShards(6, 200), 100); }
Topology After() { return TwoShards(7, 100); }

/// A backup that ends with record `sequence`, so many seconds after 1970.
MergeSource Backup(std::string path, ShardId shard, uint64_t sequence,
                   const std::optional<Topology>& origin) {
  return {.path = std::move(path),
          .end = {.sequence = sequence,
                  .epoch = FirstEpochOf(shard),
                  .time_ms = static_cast<TimeMs>(sequence) * 1000},
          .origin = origin ? DocumentOf(*origin) : nullptr};
}

MergeSource Directory(std::string path, NodeId node, uint64_t sequence, const Topology& vote,
                      const std::optional<Topology>& origin) {
  MergeSource source = Backup(std::move(path), node == 1 ? 0 : 1, sequence, origin);
  source.is_directory = true;
  source.log_directory = "log";
  source.vote = DocumentOf(vote);
  source.node = node;
  return source;
}

/// The path of the source that gives `slot`, which must be the same for each order of the sources.
std::string GiverOf(std::vector<MergeSource> sources, uint32_t slot = kMoved) {
  std::ranges::sort(sources, {}, &MergeSource::path);
  std::optional<std::string> first;
  do {
    const MergePlan plan = *PlanMerge(sources, WithoutTopology::kNewerSource);
    std::string giver;
    for (const MergePart& part : plan.parts)
      if (part.slots[slot]) giver += part.source->path;
    for (const auto& [shard, slots] : plan.missing)
      if (slots[slot]) giver += "missing";
    EXPECT_EQ(first.value_or(giver), giver);
    first = giver;
  } while (std::ranges::next_permutation(sources, {}, &MergeSource::path).found);
  return *first;
}

MergeReport ReportFor(const std::vector<MergeSource>& sources) {
  return ReportOf(*PlanMerge(sources, WithoutTopology::kNewerSource), sources);
}

TEST(MergePlanTest, TheLastOwnerGivesASlot) {
  EXPECT_EQ(GiverOf({Backup("a", 0, 1, Before()), Backup("b", 1, 2, Before())}), "a");
  EXPECT_EQ(GiverOf({Backup("a", 0, 2, After()), Backup("b", 1, 1, After())}), "b");
  EXPECT_EQ(GiverOf({Backup("a", 0, 9, Before()), Backup("b", 1, 1, After())}), "b");
}

TEST(MergePlanTest, SlotsThatHaveArrivedCountOnceTheOwnerHasChanged) {
  EXPECT_EQ(GiverOf({Backup("a", 0, 1, Before()), Backup("b", 1, 2, During())}), "a");
  EXPECT_EQ(GiverOf({Backup("a", 0, 2, After()), Backup("b", 1, 1, During())}), "b");
}

// The receiver's state is of the middle of the move, and the sender's of after it.
TEST(MergePlanTest, NeitherAPartialCopyNorLeftoversCount) {
  const std::vector sources = {Directory("a", 1, 9, After(), After()),
                               Directory("b", 3, 1, After(), Before())};
  EXPECT_EQ(GiverOf(sources), "missing");
  EXPECT_THAT(ReportFor(sources).missing,
              ElementsAre("missing: shard 1, 100 slots (100-199). Its nodes were node:2, node:3"));
  EXPECT_THAT(ReportFor(sources).warnings,
              ElementsAre(HasSubstr("b is of a node that was not in")));
}

TEST(MergePlanTest, WithoutOriginsTheVotesTell) {
  const auto old = [](const char* path, NodeId node, const Topology& vote) {
    return Directory(path, node, 1, vote, std::nullopt);
  };
  EXPECT_EQ(GiverOf({old("a", 1, During()), old("b", 2, During())}), "a");
  EXPECT_EQ(GiverOf({old("a", 1, During()), old("b", 2, After())}), "b");
  EXPECT_EQ(GiverOf({old("a", 1, After()), old("b", 2, During())}), "b");
  EXPECT_EQ(GiverOf({old("a", 1, After()), old("not in step", 3, During())}), "missing");
  EXPECT_EQ(GiverOf({old("a", 1, During()), Backup("b", 1, 9, std::nullopt)}), "a");
  EXPECT_EQ(GiverOf({old("a", 1, After()), Backup("b", 1, 9, std::nullopt)}), "b");
}

TEST(MergePlanTest, TheMostAdvancedSourceOfAShardCounts) {
  MergeSource promoted = Directory("promoted", 3, 7, After(), After());
  ++promoted.end.epoch;
  MergeSource witness = Directory("witness", 3, 0, After(), std::nullopt);
  witness.has_state = false;
  EXPECT_EQ(GiverOf({Backup("backup", 1, 3, After()), Directory("b", 2, 8, After(), After())}),
            "b");
  EXPECT_EQ(GiverOf({promoted, Directory("diverged", 2, 8, After(), After()), witness}),
            "promoted");
}

TEST(MergePlanTest, ABackupOfTheFormerOwnerFillsWhatHasMovedToALostShard) {
  const std::vector sources = {Directory("a", 1, 9, After(), After()),
                               Backup("old a", 0, 1, Before()), Backup("old b", 1, 1, Before())};
  EXPECT_EQ(GiverOf(sources, 0), "a");
  EXPECT_EQ(GiverOf(sources), "old a");
  EXPECT_THAT(ReportFor(sources).warnings, ElementsAre(HasSubstr("100 slots (100-199) that have")));
  EXPECT_THAT(ReportFor(sources).missing, ElementsAre());
}

TEST(MergePlanTest, ADirectoryDoesNotStandInForAMissingOwner) {
  EXPECT_EQ(GiverOf({Directory("a", 1, 9, After(), Before())}), "missing");
}

TEST(MergePlanTest, SourcesOfTwoClustersAreRefused) {
  Topology other = Before();
  other.cluster = 0xc2;
  const std::vector sources = {Backup("a", 0, 1, Before()), Backup("b", 1, 1, other)};
  EXPECT_EQ(PlanMerge(sources, WithoutTopology::kLaterSource).error().message,
            "the inputs are from different clusters: a is from cluster 00000000000000c1, and b "
            "from cluster 00000000000000c2");
}

TEST(MergePlanTest, WithoutAnyTopologyTheCallerChoosesTheOrder) {
  const std::vector sources = {Backup("new a", 0, 3, std::nullopt), Backup("b", 1, 2, std::nullopt),
                               Backup("old a", 0, 1, std::nullopt)};
  const auto order = [&sources](WithoutTopology rule) {
    const MergePlan plan = *PlanMerge(sources, rule);
    std::vector<std::string> paths;
    paths.reserve(plan.parts.size());
    for (const MergePart& part : plan.parts) paths.push_back(part.source->path);
    return paths;
  };
  EXPECT_THAT(order(WithoutTopology::kLaterSource), ElementsAre("new a", "b", "old a"));
  EXPECT_THAT(order(WithoutTopology::kNewerSource), ElementsAre("b", "new a"));
}

}  // namespace
}  // namespace cloakroom
