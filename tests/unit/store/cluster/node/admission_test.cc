#include "store/cluster/node/admission.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "tests/support/manual_clock.h"

namespace cloakroom {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

class AdmissionTest : public testing::Test {
 protected:
  static constexpr NodeId kSelf = 2;
  const Error kOtherKey{Code::kWrongPass, "the handshake was refused"};

  AdmissionTest() {
    without.nodes = {{.id = 1, .host = "one", .port = 6379, .link_port = 16379}};
    with = without;
    with.nodes.push_back({.id = kSelf, .host = "two", .port = 6379, .link_port = 16379});
  }
  std::string Why(const Topology* known = nullptr) { return admission.WhyOutside(known, kSelf); }

  Topology without, with;
  std::map<std::string, Error> troubles;  // by host
  ManualClock clock;
  Admission admission{clock, [this](const PeerAddress& to) { return troubles[to.host]; }};
};

TEST_F(AdmissionTest, ANodeIsRemovedOnlyAfterItHasJoined) {
  admission.Ask({{"one", 16379}});
  admission.Learn(without, kSelf);
  EXPECT_THAT(Why(&without), HasSubstr("is joining"));
  admission.Learn(with, kSelf);
  EXPECT_EQ(Why(&with), "");
  EXPECT_TRUE(admission.is_new());
  admission.Learn(without, kSelf);
  EXPECT_THAT(Why(&without), HasSubstr("was removed"));
}

TEST_F(AdmissionTest, ANodeThatRestartsIsNotNew) {
  EXPECT_THAT(Why(&without), HasSubstr("was removed")) << "it asks nobody to take it in";
  admission.Learn(with, kSelf);
  EXPECT_FALSE(admission.is_new());
}

// Whoever follows that advice while the seeds have a cluster gets a second one.
TEST_F(AdmissionTest, AdvisesToFoundAClusterOnlyIfNoSeedCanHaveOne) {
  const auto advises = HasSubstr("cluster create");
  EXPECT_THAT(Why(), advises);
  admission.Ask({{"one", 16379}, {"two", 16379}});
  EXPECT_THAT(Why(), Not(advises)) << "no answer could come yet";
  clock.Advance(10'000);
  EXPECT_THAT(Why(), advises);
  troubles["one"] = {Code::kUnavailable, "connection refused"};
  EXPECT_THAT(Why(), AllOf(HasSubstr("one:16379 cannot be reached (connection refused)"),
                           Not(advises), Not(HasSubstr("secret"))));
  troubles["one"] = kOtherKey;
  EXPECT_THAT(Why(), AllOf(HasSubstr("the same cluster-secret-file"), Not(advises)));
}

TEST_F(AdmissionTest, NamesMembersWithAnotherSecret) {
  troubles["one"] = {Code::kUnavailable, "cannot resolve valkey-1"};  // "key" means nothing here
  EXPECT_EQ(admission.WhoHasAnotherSecret(with), "");
  troubles["one"] = kOtherKey;
  EXPECT_THAT(admission.WhoHasAnotherSecret(with), HasSubstr("in common with one:6379. "));
}

}  // namespace
}  // namespace cloakroom
