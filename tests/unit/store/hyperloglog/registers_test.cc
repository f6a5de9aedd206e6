#include "store/hyperloglog/registers.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <vector>

namespace cloakroom {
namespace {

TEST(HllRegistersTest, VectorsAgreeWithSingleRegisters) {
  constexpr size_t kBefore = 4;
  std::mt19937 random(1);
  for (const uint32_t ranks : {1U, 2U, 20U, 64U}) {
    HllRegisters some{};
    HllRegisters raised{};
    HllRegisters expected{};
    RankCounts counts{};
    for (size_t i = 0; i < kHllRegisters; ++i) {
      some[i] = static_cast<uint8_t>(random() % ranks);
      raised[i] = static_cast<uint8_t>(random() % ranks);
      expected[i] = std::max(some[i], raised[i]);
      ++counts[some[i]];
    }
    std::vector<char> dense(kBefore + kHllRegisters * 6 / 8, '\xff');
    WriteDense(some, &dense[kBefore]);
    for (size_t bit = 0; bit < kHllRegisters * 6; ++bit)
      ASSERT_EQ(dense[kBefore + bit / 8] >> bit % 8 & 1, some[bit / 6] >> bit % 6 & 1) << bit;
    RaiseToDense(raised, &dense[kBefore]);
    EXPECT_TRUE(raised == expected) << ranks;
    EXPECT_EQ(CountRanks(some), counts);
  }
}

}  // namespace
}  // namespace cloakroom
