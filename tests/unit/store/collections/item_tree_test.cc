#include "store/collections/item_tree.h"

#include <gtest/gtest.h>

#include <cmath>
#include <deque>
#include <map>
#include <set>
#include <string>

#include "store/collections/item_sequence.h"
#include "store/collections/sorted_value.h"
#include "tests/support/seeded_random.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

using ItemModel = std::deque<std::string>;

ItemModel ItemsOf(const ItemTree& tree, bool backwards) {
  ItemModel items;
  const ItemView view(tree);
  view.ForEach(view.all(), backwards, [&](std::string_view item) {
    items.emplace(backwards ? items.begin() : items.end(), item);
  });
  return items;
}

// With items of 300 bytes, the tree needs only few items to become three levels deep.
TEST(ItemTreeTest, ItemTreeBehavesLikeADequeWithImmutableSnapshots) {
  for (uint64_t seed = 1; seed <= SeedCount(1); ++seed) {
    SeededRandom random(seed);
    ItemTree tree;
    ItemModel model;
    for (int round = 0; round < 8; ++round) {
      const std::unique_ptr<ItemTree> snapshot = tree.Snapshot();
      const ItemModel then = model;
      for (int i = 0; i < 2500; ++i) {
        const size_t at =
            random.Below(4) == 0 ? random.Below(model.size() + 1) : random.Below(2) * model.size();
        const auto place = model.begin() + static_cast<ptrdiff_t>(at);
        if (round < 4 || i % 4 == 0) {
          const std::string item(random.Below(random.Below(50) == 0 ? 3000 : 600),
                                 static_cast<char>(i));
          tree.Insert(at, item);
          model.insert(place, item);
        } else {
          const size_t count = std::min(model.size() - at, random.Below(i % 500 == 1 ? 900 : 5));
          tree.Erase(at, count);
          model.erase(place, place + static_cast<ptrdiff_t>(count));
        }
      }
      ASSERT_TRUE(ItemsOf(tree, round % 2 == 0) == model) << "seed " << seed;
      ASSERT_TRUE(ItemsOf(*snapshot, false) == then) << "seed " << seed;
      ASSERT_EQ(tree.node_bytes(), tree.CountNodeBytes()) << "seed " << seed;
      ItemTree copy;
      copy.CopyFrom(*snapshot);
      ASSERT_TRUE(ItemsOf(copy, false) == then) << "seed " << seed;
      ASSERT_EQ(copy.node_bytes(), copy.CountNodeBytes()) << "seed " << seed;
    }
  }
}

TEST(ItemTreeTest, ItemTreeFillsItsNodesAndFreesThemOnErase) {
  for (const bool at_front : {false, true}) {
    ItemTree tree;
    const size_t empty_bytes = tree.node_bytes();
    for (int i = 0; i < 20'000; ++i) tree.Insert(at_front ? 0 : tree.size(), "sixteen bytes ..");
    EXPECT_LT(tree.node_bytes(), 18 * tree.size());
    // After nine in ten items are erased, the sparse leaves must be merged.
    for (size_t at = 0; at < tree.size(); ++at) tree.Erase(at, 10 - 1);
    EXPECT_LT(tree.node_bytes(), 30 * tree.size());
    tree.Erase(0, tree.size());
    EXPECT_EQ(tree.node_bytes(), empty_bytes);
  }
}

TEST(ScoredTest, SortedSetScoresRoundTripExactly) {
  for (const double score : {0.0, -0.0, 15.0, -16.0, 16.0, 0.1, 1.7e12, 0x1p52 - 1, -0x1p52 + 1,
                             0x1p52, 1e300, HUGE_VAL, -HUGE_VAL}) {
    for (const std::string_view member : {"", "a long member"}) {
      std::string item;
      Scored{member, score}.AppendTo(item);
      const Scored read = Scored::Of(item);
      EXPECT_EQ(read.member, member);
      EXPECT_EQ(Scored::ValueOf(read.score), Scored::ValueOf(score)) << score;
    }
  }
}

// The test uses few distinct scores, so that the member name decides most comparisons.
TEST(LargeSortedSetTest, SortedSetRanksAndScansStayCorrectUnderRandomWrites) {
  for (uint64_t seed = 1; seed <= SeedCount(1); ++seed) {
    SeededRandom random(seed);
    LargeSortedSet set(seed);
    std::map<std::string, double> model;
    const auto put = [&](const std::string& member) {
      std::string scratch;
      set.Put({member, model[member] = static_cast<double>(random.Below(50)) / 4}, scratch);
    };
    std::set<std::string> unseen;
    for (int i = 0; i < 500; ++i) put(*unseen.insert("stays " + std::to_string(i)).first);
    uint64_t cursor = 0;
    int steps = 0;
    do {  // the set grows to 13 times its size, and shrinks again
      cursor =
          set.Scan(cursor, [&](const Scored& each) { unseen.erase(std::string(each.member)); });
      put("stays " + std::to_string(random.Below(500)));
      for (int i = 0; i < 200 && steps < 60; ++i) {
        const std::string member = std::to_string(steps % 30 * 200 + i);
        if (steps < 30) {
          put(member);
        } else if (i % 10 != 0) {
          set.Remove(member);
          model.erase(member);
        }
      }
      ++steps;
    } while (cursor != 0);
    EXPECT_GT(steps, 60);
    EXPECT_TRUE(unseen.empty()) << "seed " << seed;

    std::set<Scored> ranked;
    for (const auto& [member, score] : model) ranked.insert({member, score});
    ASSERT_EQ(set.size(), ranked.size());
    const std::unique_ptr<Collection> copied = set.Copy();
    auto& copy = static_cast<LargeSortedSet&>(*copied);
    size_t rank = 0;
    for (const Scored& each : ranked) {
      std::string scratch;
      ASSERT_EQ(copy.ScoreOf(each.member), each.score);
      copy.Put({each.member, -1}, scratch);
      ASSERT_EQ(copy.size(), set.size());
      ASSERT_EQ(set.ScoreOf(each.member), each.score);
      ASSERT_EQ(SortedRank(ItemView(set.tree()), each), rank++);
    }
  }
}

}  // namespace
}  // namespace cloakroom
