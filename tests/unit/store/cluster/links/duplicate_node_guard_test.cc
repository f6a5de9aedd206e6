#include "store/cluster/links/duplicate_node_guard.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/manual_clock.h"

namespace cloakroom {
namespace {

class NamesakesTest : public testing::Test {
 protected:
  static constexpr NodeId kSelf = 1;
  static constexpr NodeId kOther = 2;

  NamesakesTest() {
    namesakes.Learn({.nodes = {{.id = kSelf, .host = own_home.host, .link_port = own_home.port},
                               {.id = kOther, .host = home.host, .link_port = home.port}}});
  }

  const PeerAddress own_home{"10.0.0.1", 16379};
  const PeerAddress home{"10.0.0.2", 16379};
  const PeerAddress elsewhere{"10.0.0.9", 16379};
  ManualClock clock;
  DuplicateNodeGuard namesakes{clock, kSelf};
};

TEST_F(NamesakesTest, ASecondProcessIsKeptOutUntilTheFirstHasGone) {
  auto first = namesakes.Admit(kOther, 7, home, false).value();
  clock.Advance(5000);
  EXPECT_TRUE(namesakes.Admit(kOther, 7, home, true).has_value());
  EXPECT_FALSE(namesakes.Admit(kOther, 8, elsewhere, false).has_value());
  EXPECT_FALSE(namesakes.Admit(kOther, 8, home, false).has_value()) << "it claims the same address";
  first.reset();
  EXPECT_TRUE(namesakes.Admit(kOther, 8, elsewhere, false).has_value());
}

// After a restart, the connections of the process before may seem to last for some seconds.
TEST_F(NamesakesTest, ItIsNamedOnlyIfTheFirstIsHeardBesideIt) {
  const auto first = namesakes.Admit(kOther, 7, home, false).value();
  for (int attempt = 0; attempt < 3; ++attempt) {
    clock.Advance(1000);
    EXPECT_FALSE(namesakes.Admit(kOther, 8, elsewhere, false).has_value());
  }
  EXPECT_THAT(namesakes.Seen(), testing::IsEmpty());
  first->last_contact_us = clock.MonotonicUs();
  EXPECT_FALSE(namesakes.Admit(kOther, 8, elsewhere, false).has_value());
  ASSERT_EQ(namesakes.Seen().size(), 1U);
  EXPECT_EQ(namesakes.Seen()[0].address, elsewhere);
  clock.Advance(4000);
  EXPECT_THAT(namesakes.Seen(), testing::IsEmpty());
}

// Otherwise a node that restarts could hear the copy, while the others hear the original.
TEST_F(NamesakesTest, TheProcessAtTheAddressOfTheTopologyComesFirst) {
  EXPECT_FALSE(namesakes.Admit(kOther, 8, elsewhere, false).has_value());
  clock.Advance(1000);
  const auto copy = namesakes.Admit(kOther, 8, elsewhere, false).value();
  EXPECT_TRUE(namesakes.Admit(kOther, 7, home, true).has_value());
  EXPECT_NE(copy->dismissal, "");
}

TEST_F(NamesakesTest, WhoFindsItsOwnIdAtHomeIsTheSecond) {
  EXPECT_FALSE(namesakes.Admit(kSelf, 8, elsewhere, true).has_value());
  EXPECT_FALSE(namesakes.Admit(kSelf, 8, own_home, false).has_value());
  EXPECT_FALSE(namesakes.is_second());
  EXPECT_FALSE(namesakes.Admit(kSelf, 8, own_home, true).has_value());
  EXPECT_TRUE(namesakes.is_second());
  clock.Advance(3000);
  EXPECT_FALSE(namesakes.is_second());
}

// The copy has taken the place of the original, which returns.
TEST_F(NamesakesTest, WhoIsRefusedForAnotherProcessIsTheSecond) {
  const auto first = namesakes.Admit(kOther, 7, home, false).value();
  DuplicateNodeGuard second(clock, kOther);
  second.RecordRefusal(namesakes.Admit(kOther, 8, elsewhere, false).error().message);
  EXPECT_FALSE(second.is_second()) << "the first may have ended";
  clock.Advance(1000);
  first->last_contact_us = clock.MonotonicUs();
  second.RecordRefusal(namesakes.Admit(kOther, 8, elsewhere, false).error().message);
  EXPECT_TRUE(second.is_second());
}

}  // namespace
}  // namespace cloakroom
