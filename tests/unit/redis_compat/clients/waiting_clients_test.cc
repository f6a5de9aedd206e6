#include "redis_compat/clients/waiting_clients.h"

#include <gtest/gtest.h>

#include "tests/support/manual_clock.h"
#include "tests/support/sim_network.h"

namespace cloakroom {
namespace {

class WaitingClientsTest : public testing::Test {
 protected:
  ManualClock clock;
  SimNetwork network{clock};
  int woken = 0;
  WaitingClients waiting{network, [this] { ++woken; }};
};

TEST_F(WaitingClientsTest, WakeAtTheEarliestDeadline) {
  waiting.Add(1200, 1000);
  waiting.Add(1100, 1000);
  waiting.Add(1300, 1000);
  network.Pass(90);
  EXPECT_EQ(woken, 0);
  network.Pass(10);
  EXPECT_EQ(woken, 1);
  network.Pass(1000);
  EXPECT_EQ(woken, 1) << "a client that still waits must be added again";
}

// A replica acknowledges many times a second. That must cost nothing while no client waits.
TEST_F(WaitingClientsTest, AreWokenOnlyIfThereAreAny) {
  waiting.Wake();
  EXPECT_EQ(woken, 0);
  waiting.Add(kNoDeadline, 1000);
  network.Pass(1000);
  EXPECT_EQ(woken, 0);
  waiting.Wake();
  waiting.Wake();
  EXPECT_EQ(woken, 1);
}

}  // namespace
}  // namespace cloakroom
