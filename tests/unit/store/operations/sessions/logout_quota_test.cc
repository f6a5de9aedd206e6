#include "store/operations/sessions/logout_quota.h"

#include "store/operations/sessions/user.h"
#include "tests/unit/store/operations/sessions/session_fixture.h"

namespace cloakroom {
namespace {

class LogoutQuotaTest : public SessionTest {
 protected:
  static constexpr size_t kMost = 10'000;

  LogoutQuotaTest() { Policy("max-sessions", "10"); }
  bool IsRefused(std::string_view user) { return Create(user).token.starts_with("QUOTA tombs"); }
  size_t Revoke(std::string_view user) {
    const size_t ended = RevokeUser(space(), "shop", user, {}, shard.now, shard.batch);
    shard.Commit();
    return ended;
  }
};

TEST_F(LogoutQuotaTest, TombstonesOfUsersStayAndHoldUpLogins) {
  ASSERT_TRUE(Put(kForeign, Request("ana")));
  const std::string stays = Create("bob").token;
  const std::string visitor = Create("").token;
  Destroy({kForeign});
  for (size_t i = 1; i < kMost; ++i) ASSERT_EQ(Destroy({Create("eve").token}), 1U);
  EXPECT_TRUE(IsRefused("eve"));
  RotateRequest login;
  login.user = "eve";
  EXPECT_FALSE(Rotate(visitor, login));
  EXPECT_FALSE(IsRefused(""));
  EXPECT_EQ(Destroy({stays}), 1U) << "a logout is never refused";
  EXPECT_EQ(Put(kForeign, Request("ana")).error().code, Code::kNoSession);
  shard.now += 64 * kSecondMs;
  EXPECT_FALSE(IsRefused("eve"));
}

TEST_F(LogoutQuotaTest, VisitorsWhoLogOutHoldUpNobody) {
  for (size_t i = 0; i < 2 * kMost; ++i) ASSERT_EQ(Destroy({Create("").token}), 1U);
  EXPECT_FALSE(IsRefused("ana"));
  EXPECT_LT(space().Use().used, kMost * 100);
}

TEST_F(LogoutQuotaTest, RevocationsOfAnyNumberOfUsersHoldInBoundedMemory) {
  SessionRequest saved = Request("spared");
  saved.auth_at = AuthTime(shard.now, shard.now);
  ASSERT_TRUE(Put(kForeign, saved));
  SessionRequest late = saved;
  shard.now += 1;
  const std::string filler(200, 'x');
  for (size_t i = 0; i < 5 * kMost; ++i) Revoke(filler + std::to_string(i));
  const std::string token = Create("{spared}ana").token;
  EXPECT_EQ(Revoke("{spared}ana"), 1U);
  EXPECT_FALSE(Lives(token));
  shard.now += 1;
  while (!space().Sweep(shard.now, 1000)) {
  }
  EXPECT_LT(space().users().RevocationBytes(*space().FindNamespace("shop")), size_t{5} << 19);
  late.user = "{spared}ana";
  EXPECT_TRUE(Create(late).token.starts_with("AUTHAT is"));
  EXPECT_TRUE(Put(kForeign, saved)) << "another user of that slot stays logged in";
  late.auth_at = AuthTime(shard.now, shard.now);
  EXPECT_TRUE(Lives(Create(late).token));
}

}  // namespace
}  // namespace cloakroom
