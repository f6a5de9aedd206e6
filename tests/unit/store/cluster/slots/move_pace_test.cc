#include "store/cluster/slots/move_pace.h"

#include <gtest/gtest.h>

#include "tests/support/manual_clock.h"

namespace cloakroom {
namespace {

class MovePaceTest : public testing::Test {
 protected:
  /// For a second, sends `bytes` as often as the pace allows.
  void RunSecond(size_t requests_a_ms, size_t bytes) {
    sent_bytes = 0;
    for (int ms = 0; ms < 1000; ++ms) {
      clock.Advance(1);
      pace.Served(requests_a_ms, clock.MonotonicUs());
      for (int steps = 0; steps < 10 && pace.MaySend(); ++steps) {
        pace.Sent(bytes);
        sent_bytes += static_cast<double>(bytes);
      }
    }
  }

  ManualClock clock;
  MovePace pace{clock};
  double sent_bytes = 0;
};

TEST_F(MovePaceTest, ClientsMakeMessagesSmallerButNotRarer) {
  const size_t large = pace.MessageBytes(false);
  RunSecond(10, 1);
  EXPECT_EQ(sent_bytes, 10'000);
  EXPECT_LT(pace.MessageBytes(false), large);
  EXPECT_EQ(pace.MessageBytes(true), large);
  RunSecond(0, 1);
  EXPECT_EQ(pace.MessageBytes(false), large);
}

// Each message is larger than what one step may send.
TEST_F(MovePaceTest, TheBandwidthHoldsForLargeMessages) {
  pace.SetBandwidth(1'000'000);
  RunSecond(0, 65'536);
  EXPECT_NEAR(sent_bytes, 1e6, 65'536);
}

TEST_F(MovePaceTest, AnotherBandwidthAppliesAtOnce) {
  pace.SetBandwidth(1);
  RunSecond(0, 8192);
  RunSecond(0, 8192);
  EXPECT_EQ(sent_bytes, 0);
  pace.SetBandwidth(1'000'000);
  RunSecond(0, 8192);
  EXPECT_NEAR(sent_bytes, 1e6, 8192);
}

}  // namespace
}  // namespace cloakroom
