#include "store/collections/item_tree.h"

#include <gtest/gtest.h>

#include <cmath>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>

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
        if (i % 100 == 0) {
          std::string compact;
          for (uint64_t left = random.Below(100); left > 0; --left)
            AppendSized(compact, model.emplace_back(random.Below(1200), static_cast<char>(left)));
          tree.Append(compact);
        } else if (round < 4 || i % 4 == 0) {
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

// A leaf holds 64 short items, 3 of 300 bytes, or one long item. An inner node has 42 children.
TEST(ItemTreeTest, AppendedRunsFillEveryNode) {
  for (const auto& [item_bytes, per_leaf] : {std::pair(6U, 64U), {300U, 3U}, {1100U, 1U}}) {
    for (const size_t leaves : {1, 42, 42 * 42}) {
      for (const size_t count : {leaves * per_leaf - 1, leaves * per_leaf, leaves * per_leaf + 1}) {
        ItemTree tree;
        ItemModel model;
        for (std::string compact; model.size() < count;) {
          model.push_back(std::to_string(model.size()));
          model.back().resize(item_bytes);
          AppendSized(compact, model.back());
          if (model.size() % 1000 == 0 || model.size() == count)
            tree.Append(std::exchange(compact, {}));
        }
        ASSERT_TRUE(ItemsOf(tree, false) == model) << count;
        ASSERT_EQ(tree.node_bytes(), tree.CountNodeBytes()) << count;
        for (size_t at = 0; at < count; at += per_leaf)
          ASSERT_EQ(tree.LeafAt(at).count, std::min<size_t>(per_leaf, count - at));
        tree.Insert(count / 2, "middle");
        ASSERT_EQ(ItemView(tree).At(count / 2), "middle");
        tree.Erase(0, tree.size());
        ASSERT_EQ(tree.node_bytes(), ItemTree().node_bytes());
      }
    }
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
