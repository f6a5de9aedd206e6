#include "tests/sim/linearizability.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <vector>

#include "tests/support/seeded_random.h"

namespace cloakroom {
namespace {

using History = std::vector<KeyOperation>;
constexpr int64_t kNever = KeyOperation::kNever;

KeyOperation Read(int64_t from, int64_t to, uint64_t saw) { return {from, to, saw, {}}; }
KeyOperation Write(int64_t from, int64_t to, uint64_t wrote) { return {from, to, {}, wrote}; }
KeyOperation Swap(int64_t from, int64_t to, uint64_t saw, uint64_t wrote) {
  return {from, to, saw, wrote};
}
bool Holds(const History& history) { return CheckLinearizable(history).empty(); }

TEST(LinearizabilityTest, ReadsSeeTheLastWrite) {
  EXPECT_TRUE(Holds({}));
  EXPECT_TRUE(Holds({Read(0, 1, 0), Write(2, 3, 1), Read(4, 5, 1)}));
  EXPECT_FALSE(Holds({Write(0, 1, 1), Read(2, 3, 0)}));
  EXPECT_FALSE(Holds({Read(0, 1, 1), Write(2, 3, 1)}));
  EXPECT_EQ(CheckLinearizable({Write(0, 1, 1), Write(2, 3, 2), Read(4, 5, 1), Read(6, 7, 2)}),
            "the command from 4 to 5 ms, which saw 1");
}

TEST(LinearizabilityTest, ConcurrentWritesHaveAnyOrderButOnlyOne) {
  EXPECT_TRUE(Holds({Write(0, 9, 1), Write(1, 8, 2), Read(2, 3, 2), Read(4, 5, 1)}));
  EXPECT_FALSE(
      Holds({Write(0, 9, 1), Write(0, 9, 2), Read(1, 2, 1), Read(3, 4, 2), Read(5, 6, 1)}));
  EXPECT_FALSE(Holds({Write(0, 9, 1), Read(1, 2, 1), Read(3, 4, 0)}));
}

TEST(LinearizabilityTest, OneOfTwoSwapsWins) {
  EXPECT_TRUE(Holds({Swap(0, 5, 0, 1), Read(0, 5, 1), Swap(0, 5, 1, 2)}));
  EXPECT_FALSE(Holds({Swap(0, 5, 0, 1), Swap(0, 5, 0, 2)}));
}

TEST(LinearizabilityTest, AWriteWithoutAnswerTakesEffectLateOrNeverButOnce) {
  EXPECT_TRUE(Holds({Write(0, kNever, 1), Read(5, 6, 0)}));
  EXPECT_TRUE(Holds({Write(0, kNever, 1), Write(1, 2, 2), Read(3, 4, 2), Read(5, 6, 1)}));
  EXPECT_TRUE(Holds({Write(0, kNever, 1), Swap(1, kNever, 1, 2), Read(5, 6, 2)}));
  EXPECT_FALSE(Holds({Write(0, kNever, 1), Read(1, 2, 1), Write(3, 4, 2), Read(5, 6, 1)}));
  EXPECT_FALSE(Holds({Read(0, 1, 1), Write(2, kNever, 1)}));
}

/// Tries all orders. An operation without an answer that does not fit is left out, and one that
/// comes last has no effect on the others.
bool HoldsInSomeOrder(const History& history) {
  std::vector<size_t> order(history.size());
  std::iota(order.begin(), order.end(), 0);
  do {
    uint64_t value = 0;
    int64_t now_ms = 0;
    const auto fits = [&](size_t i) {
      const KeyOperation& each = history[i];
      now_ms = std::max(now_ms, each.invoked_ms);
      if (each.saw.value_or(value) != value) return each.answered_ms == kNever;
      value = each.wrote.value_or(value);
      return now_ms <= each.answered_ms;
    };
    if (std::all_of(order.begin(), order.end(), fits)) return true;
  } while (std::next_permutation(order.begin(), order.end()));
  return false;
}

TEST(LinearizabilityTest, AgreesWithTryingAllOrders) {
  SeededRandom random(1);
  int accepted = 0;
  for (int round = 0; round < 10'000; ++round) {
    History history(5);
    for (size_t i = 0; i < history.size(); ++i) {
      KeyOperation& each = history[i];
      each.invoked_ms = static_cast<int64_t>(random.Below(8));
      if (random.Below(4) != 0)
        each.answered_ms = each.invoked_ms + static_cast<int64_t>(random.Below(5));
      if (i < 3) each.wrote = i + 1;
      if (i >= 3 || random.Below(3) == 0) each.saw = random.Below(4);
    }
    ASSERT_EQ(Holds(history), HoldsInSomeOrder(history)) << "round " << round;
    accepted += Holds(history) ? 1 : 0;
  }
  EXPECT_GT(accepted, 1000);
  EXPECT_LT(accepted, 9000);
}

}  // namespace
}  // namespace cloakroom
