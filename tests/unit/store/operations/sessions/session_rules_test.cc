// A token belongs to the application that it was made for.

#include <algorithm>
#include <string>

#include "tests/unit/store/operations/sessions/session_fixture.h"

namespace cloakroom {
namespace {

/// Another application uses tokens of sessions of `shop`.
class OtherApplicationTest : public SessionTest {
 protected:
  static PresentedToken Shown(std::string_view token, std::string_view ns) {
    PresentedToken shown(token);
    shown.ns = ns;
    return shown;
  }
  /// What each verb answers: its failure, or -1 where it succeeds.
  std::vector<int> TryAll(const PresentedToken& token) {
    const auto code = [](const auto& result) {
      return result ? -1 : static_cast<int>(result.error().code);
    };
    const std::string_view pair[] = {"n", "1"};
    SetSessionRequest set;
    set.fields = pair;
    const TimeMs now = shard.now;
    std::vector<int> codes = {
        code(OpenSession(space(), token, {.slide = true}, now, shard.batch)),
        code(SetSession(space(), token, set, now, shard.batch)),
        code(IncrementSession(space(), token, "n", 1, now, shard.batch)),
        code(TouchSession(space(), token, kMinuteMs, now, shard.batch)),
        code(RotateSession(space(), token, {}, now, shard.random, shard.batch))};
    const size_t ended = DestroySessions(space(), {&token, 1}, now, shard.batch);
    codes.push_back(ended == 0 ? static_cast<int>(Code::kNoSession) : -1);
    return codes;
  }
  const std::vector<int> unknown = std::vector<int>(6, static_cast<int>(Code::kNoSession));
};

TEST_F(OtherApplicationTest, ALiveTokenIsAnUnknownOne) {
  const IssuedSession made = Create("ana");
  SessionRequest visit = Request("bob");
  visit.ns = "blog";
  Create(visit);
  shard.now += 10 * kMinuteMs;
  for (const std::string_view ns : {"blog", "nowhere", "sho", "shop2", "SHOP"}) {
    EXPECT_EQ(TryAll(Shown(made.token, ns)), unknown) << ns;
    EXPECT_TRUE(shard.batch.empty()) << "it neither slides nor ends";
  }
  EXPECT_EQ(View(made.token).seen, made.deadline - 30 * kMinuteMs);
  const std::vector<int> own = TryAll(Shown(made.token, "shop"));
  EXPECT_EQ(std::count(own.begin(), own.end(), -1), 6);
}

// A spent token that another application shows is no reuse, and does not end the session.
TEST_F(OtherApplicationTest, ASpentTokenIsAnUnknownOne) {
  Policy("on-reuse", "revoke");
  const IssuedSession made = Create("ana");
  const auto next = Rotate(made.token);
  EXPECT_EQ(TryAll(Shown(made.token, "blog")), unknown);
  EXPECT_TRUE(shard.batch.empty());
  EXPECT_EQ(Counters().reuse, 0U);
  EXPECT_TRUE(Lives(next->token));
  EXPECT_EQ(TryAll(Shown(made.token, "shop")), unknown);
  EXPECT_FALSE(shard.batch.empty());
  EXPECT_EQ(Counters().reuse, 6U);
}

// Within its grace the old token is as good as the new one, but for its own application alone.
TEST_F(OtherApplicationTest, AnOldTokenWithinItsGraceIsAnUnknownOne) {
  const IssuedSession made = Create("ana");
  RotateRequest graceful;
  graceful.grace_ms = kMinuteMs;
  ASSERT_TRUE(Rotate(made.token, graceful).has_value());
  EXPECT_EQ(TryAll(Shown(made.token, "blog")), unknown);
  EXPECT_TRUE(shard.batch.empty());
}

}  // namespace
}  // namespace cloakroom
