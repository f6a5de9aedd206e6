#include "store/cluster/slots/move_pace.h"

#include <gtest/gtest.h>

#include "tests/support/manual_clock.h"

namespace cloakroom {
namespace {

class MovePaceTest : public testing::Test {
 protected:
  /// For a second, works 100 us at a time and sends `bytes` then, as often as the pace allows.
  void RunSecond(size_t requests_a_ms, size_t bytes) {
    worked_us = 0;
    sent_bytes = 0;
    for (int ms = 0; ms < 1000; ++ms) {
      clock.Advance(1);
      pace.Served(requests_a_ms, clock.MonotonicUs());
      for (int steps = 0; steps < 10 && pace.MayWork() && pace.MaySend(); ++steps) {
        pace.Worked(100);
        pace.Sent(bytes);
        worked_us += 100;
        sent_bytes += static_cast<double>(bytes);
      }
    }
  }

  ManualClock clock;
  MovePace pace{clock};
  double worked_us = 0;
  double sent_bytes = 0;
};

TEST_F(MovePaceTest, ClientsGetMostOfTheTime) {
  RunSecond(0, 1);
  EXPECT_EQ(worked_us, 1e6);
  RunSecond(10, 1);  // the pace notices them
  RunSecond(10, 1);
  EXPECT_NEAR(worked_us, 150'000, 1000);
  RunSecond(0, 1);
  RunSecond(0, 1);
  EXPECT_EQ(worked_us, 1e6);
}

// Otherwise a move would never end while clients change its slots faster than they are copied.
TEST_F(MovePaceTest, HasteGivesMoreTimeAndLargerMessages) {
  const size_t large = pace.message_bytes();
  RunSecond(10, 1);
  EXPECT_LT(pace.message_bytes(), large);
  pace.SetHaste(2);
  RunSecond(10, 1);
  EXPECT_NEAR(worked_us, 600'000, 1000);
  EXPECT_EQ(pace.message_bytes(), large);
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
