#include "redis_compat/connections/client_pause.h"

#include <gtest/gtest.h>

#include "tests/support/manual_clock.h"
#include "tests/support/sim_network.h"

namespace cloakroom {
namespace {

class ClientPauseTest : public testing::Test {
 protected:
  ManualClock clock;
  SimNetwork network{clock};
  int ended = 0;
  ClientPause pause{network, [this] { ++ended; }};
};

TEST_F(ClientPauseTest, EndsByItself) {
  pause.Begin(PauseMode::kAll, 1100, 1000);
  network.Pass(90);
  EXPECT_EQ(pause.mode(), PauseMode::kAll);
  network.Pass(10);
  EXPECT_EQ(pause.mode(), PauseMode::kOff);
  EXPECT_EQ(ended, 1);
}

// Two tools may pause at the same time. The second must not shorten the pause of the first.
TEST_F(ClientPauseTest, IsNeitherShortenedNorWeakened) {
  pause.Begin(PauseMode::kAll, 1100, 1000);
  pause.Begin(PauseMode::kWrite, 1050, 1000);
  network.Pass(90);
  EXPECT_EQ(pause.mode(), PauseMode::kAll);
  EXPECT_EQ(ended, 0);
}

// An operator who sends CLIENT UNPAUSE may not know that a failover is under way.
TEST_F(ClientPauseTest, AFailoverHoldsWritesWhateverClientsSay) {
  pause.HoldWrites(true);
  EXPECT_EQ(pause.mode(), PauseMode::kWrite);
  pause.Begin(PauseMode::kAll, 1100, 1000);
  EXPECT_EQ(pause.mode(), PauseMode::kAll);
  pause.End();
  EXPECT_EQ(pause.mode(), PauseMode::kWrite);
  pause.HoldWrites(false);
  EXPECT_EQ(pause.mode(), PauseMode::kOff);
}

}  // namespace
}  // namespace cloakroom
