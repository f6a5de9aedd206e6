#include "store/collections/stream_groups.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "store/collections/stream_value.h"
#include "tests/support/seeded_random.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

using enum GroupElement::Kind;
using Owners = std::map<StreamId, std::string>;

Owners OwnersIn(const StreamGroup& group, const StreamConsumer* owner) {
  Owners owners;
  group.WhilePending(kZeroStreamId, owner, [&](const PendingEntry& each) {
    EXPECT_TRUE(owners.empty() || owners.rbegin()->first < each.id);
    return owners.emplace(each.id, group.OwnerOf(each)).second;
  });
  return owners;
}

std::vector<std::string> NamesIn(const StreamGroups& groups) {
  std::vector<std::string> names;
  groups.While({}, [&names](const GroupElement& each) {
    names.push_back(NameOf(each).append(each.consumer));
    return true;
  });
  return names;
}

void AddPending(StreamGroups& groups, uint64_t count) {
  groups.Put({kGroup, "g"});
  groups.Put({kConsumer, "g", "c"});
  for (uint64_t ms = 1; ms <= count; ++ms) groups.Put({kPending, "g", "c", {ms, 0}});
}

// Some consumers own many entries and others few, because they are removed in different ways. Many
// ids share their first part or are huge, so that the keys of the trees tie.
TEST(StreamGroupsTest, BothOrdersOfPendingEntriesFollowAModelAndSnapshotsStay) {
  for (uint64_t seed = 1; seed <= SeedCount(3); ++seed) {
    SeededRandom random(seed);
    StreamGroups groups;
    groups.Put({kGroup, "g"});
    Owners model;
    for (int round = 0; round < 12; ++round) {
      const StreamGroups snapshot = groups.Snapshot();
      const std::vector<std::string> before = NamesIn(groups);
      for (int i = 0; i < 1500; ++i) {
        const std::string name = std::to_string(random.Below(1 + random.Below(30)));
        const StreamId id{random.Below(40) << (random.Below(2) * 58), random.Below(100)};
        if (random.Below(500) == 0) {
          groups.Remove({kConsumer, "g", name});
          std::erase_if(model, [&name](const auto& each) { return each.second == name; });
        } else if (random.Below(5) == 0) {
          groups.Remove({kPending, "g", {}, id});
          model.erase(id);
        } else {
          groups.Put({kConsumer, "g", name});
          groups.Put({kPending, "g", name, id});
          model[id] = name;
        }
      }
      const StreamGroup& group = *groups.Find("g");
      Owners by_consumer;
      for (const auto& [name, consumer] : group.consumers()) {
        Owners own = OwnersIn(group, &consumer);
        ASSERT_EQ(own.size(), consumer.pending);
        by_consumer.merge(own);
      }
      ASSERT_TRUE(OwnersIn(group, nullptr) == model && by_consumer == model) << "seed " << seed;
      ASSERT_TRUE(NamesIn(snapshot) == before) << "seed " << seed;
      ASSERT_EQ(groups.size(), 1 + group.consumers().size() + model.size());
      ASSERT_EQ(groups.memory_bytes(), groups.CountBytes());
      ASSERT_EQ(group.pending().tree().node_bytes(), group.pending().tree().CountNodeBytes());
    }
  }
}

TEST(StreamGroupsTest, CaptureAndDrainKeepToTheirBudgets) {
  LargeStream stream;
  AddPending(stream.groups(), 10'000);
  EXPECT_LT(stream.memory().Total(), 10'000U * 90);
  size_t taken = 0;
  auto capture = stream.BeginCapture(0, [&taken](const Element& /*each*/) { ++taken; });
  EXPECT_LT(capture->memory_bytes(), 10'000U);
  stream.groups().Remove({kConsumer, "g", "c"});
  for (bool done = false; !done;) {
    size_t budget = 100;
    const size_t before = taken;
    done = capture->Step(budget);
    ASSERT_LE(taken - before, 101U);
  }
  EXPECT_EQ(taken, 10'003U);
  capture.reset();

  AddPending(stream.groups(), 10'000);
  int steps = 1;
  while (!stream.Drain(100)) ++steps;
  EXPECT_EQ(steps, 101);
  EXPECT_EQ(stream.groups().memory_bytes(), 0U);
}

TEST(StreamGroupsTest, LoadRefusesRepeatedOrphanedAndTruncatedElements) {
  LargeStream stream;
  const auto load = [&stream](const GroupElement& element) {
    bool loaded = false;
    VisitGroupElement(element, [&](const Element& each) {
      EXPECT_FALSE(stream.Load(std::array{Element{each.name.substr(0, 17), each.value}}));
      EXPECT_FALSE(stream.Load(std::array{Element{each.name, each.value.substr(0, 1)}}));
      loaded = stream.Load({&each, 1});
    });
    return loaded;
  };
  const std::vector<GroupElement> path = {
      {kGroup, "g"}, {kConsumer, "g", "c"}, {kPending, "g", "c", {1, 1}}};
  for (size_t i = 0; i < path.size(); ++i) {
    for (size_t later = i + 1; later < path.size(); ++later) EXPECT_FALSE(load(path[later]));
    EXPECT_TRUE(load(path[i]));
    EXPECT_FALSE(load(path[i]));
  }
  EXPECT_FALSE(load({kConsumer, "g", "late", {}, 0, kDeadlineMax + 1}));
}

}  // namespace
}  // namespace cloakroom
