// Tests SEEN, and NOREUSE of SESSION.ROTATE: the options for requests that overlap another change.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"
#include "tests/unit/redis_compat/modules/raw_reply.h"

namespace cloakroom {
namespace {

class SessionOverlapTest : public ::testing::Test {
 protected:
  using Texts = std::vector<std::string>;

  /// A request reads version 1, and then an update sets `role` and removes `sudo`.
  SessionOverlapTest() {
    h.Run("SESSION.POLICY", "shop", "SET", "on-reuse", "revoke");
    h.Run("SESSION.PUT", "shop", id, "ana", "FIELDS", "2", "role", "admin", "sudo", "1");
    h.Run("SESSION.UPDATE", "shop", "ana", "ALL", "DEL", "1", "sudo", "FIELDS", "1", "role",
          "guest");
  }
  /// The user, and the fields with their values.
  Texts Stored(const std::string& token) { return BulksIn(h.Run("SESSION.GET", token, "BRIEF")); }
  Texts Updated(const char* version) {
    const Texts reply = BulksIn(h.Run("SESSION.GET", id, "NODATA", "SEEN", version));
    return {std::ranges::find(reply, "updated") + 1, reply.end()};
  }

  Harness h{RegisterSession};
  const std::string id = "the-first-id-of-the-session";
  const std::string next = "the-second-id-of-the-session";
};

TEST_F(SessionOverlapTest, RecordHasFieldsThatTheSessionLackedAndSurvivesARestart) {
  h.Run("SESSION.UPDATE", "shop", "ana", "ALL", "DEL", "1", "rights");
  EXPECT_EQ(Updated("2"), Texts{"rights"});
  h.Run("SESSION.SAVE", "shop", id, "RESTART", "SEEN", "1");
  h.Run("SESSION.SAVE", "shop", id, "SEEN", "1", "FIELDS", "3", "rights", "all", "role", "admin",
        "cart", "1");
  EXPECT_EQ(Stored(id), (Texts{"ana", "role", "guest", "cart", "1"}));
}

TEST_F(SessionOverlapTest, SkippedVersionsDoNotMakeAWriteExceedTheQuota) {
  h.Run("SESSION.SET", id, "FIELDS", "1", "cart", "1");
  h.Run("SESSION.POLICY", "shop", "SET", "max-memory", "1");
  h.shard.BeginFollowing();
  h.shard.EndFollowing();
  EXPECT_EQ(h.Run("SESSION.UPDATE", "shop", "ana", "ALL", "FIELDS", "1", "role", "admin"),
            ":1\r\n");
  EXPECT_EQ(h.Run("SESSION.SET", id, "FIELDS", "1", "cart", "2"), ":1048581\r\n");
}

TEST_F(SessionOverlapTest, OnlyTheFirstUpdateAfterAFailoverSkipsVersions) {
  h.shard.BeginFollowing();
  h.shard.EndFollowing();
  h.clock.Advance(kSecondMs);
  for (const char* const name : {"first", "second"})
    h.Run("SESSION.UPDATE", "shop", "ana", "ALL", "FIELDS", "1", name, "1");
  EXPECT_EQ(Updated("1000"), (Texts{"first", "second"}));
  EXPECT_EQ(Updated("1048579"), Texts{"second"});
  EXPECT_EQ(Updated("1048580"), Texts());
}

TEST_F(SessionOverlapTest, WriteLeavesUpdatedFieldsAlone) {
  h.Run("SESSION.SET", id, "SEEN", "1", "FIELDS", "3", "role", "admin", "sudo", "2", "cart", "3");
  h.Run("SESSION.SET", id, "SEEN", "1", "DEL", "1", "role");
  h.Run("SESSION.SAVE", "shop", id, "SEEN", "1", "FIELDS", "1", "role", "admin");
  h.Run("SESSION.ROTATE", id, "TO", next, "USER", "ana", "SEEN", "1", "FIELDS", "1", "sudo", "3");
  EXPECT_EQ(Stored(next), (Texts{"ana", "role", "guest", "cart", "3"}));
}

TEST_F(SessionOverlapTest, SocketLeavesUpdatedFieldsAloneAfterItsGracePeriod) {
  h.Run("SESSION.ROTATE", id, "TO", next, "GRACE", "1");
  h.clock.Advance(1);
  h.Run("SESSION.SET", id, "FOLLOW", "SEEN", "1", "FIELDS", "2", "role", "admin", "cart", "3");
  EXPECT_EQ(Stored(next), (Texts{"ana", "role", "guest", "cart", "3"}));
}

TEST_F(SessionOverlapTest, WriteThatALoginHasOvertakenIsNoReuse) {
  h.Run("SESSION.ROTATE", id, "TO", next, "REAUTH");
  EXPECT_TRUE(
      h.Run("SESSION.SET", id, "SEEN", "2", "FIELDS", "1", "cart", "3").starts_with("-NOSESSION"));
  EXPECT_EQ(Stored(next), (Texts{"ana", "role", "guest"}));
}

TEST_F(SessionOverlapTest, UpdateIsRememberedAfterALaterRequestHasWrittenTheField) {
  EXPECT_EQ(h.Run("SESSION.SET", id, "SEEN", "2", "FIELDS", "1", "role", "editor"), ":3\r\n");
  EXPECT_EQ(h.Run("SESSION.SET", id, "SEEN", "1", "FIELDS", "1", "role", "admin"), ":3\r\n");
  EXPECT_EQ(Stored(id), (Texts{"ana", "role", "editor"}));
  EXPECT_EQ(Updated("1"), (Texts{"role", "sudo"}));
  EXPECT_EQ(Updated("2"), Texts());
}

TEST_F(SessionOverlapTest, ReplacingAllFieldsKeepsTheUpdatedOnes) {
  h.Run("SESSION.SAVE", "shop", id, "REPLACE", "SEEN", "1", "FIELDS", "2", "sudo", "1", "cart",
        "3");
  EXPECT_EQ(Stored(id), (Texts{"ana", "cart", "3", "role", "guest"}));
  h.Run("SESSION.SAVE", "shop", id, "REPLACE", "USER", "bob", "SEEN", "1", "FIELDS", "1", "sudo",
        "1");
  EXPECT_EQ(Stored(id), (Texts{"bob", "sudo", "1"}));
}

TEST_F(SessionOverlapTest, LogoutDeletesAnUpdatedField) {
  h.Run("SESSION.SET", id, "SEEN", "1", "LOGOUT", "DEL", "1", "role");
  EXPECT_EQ(Stored(id), Texts{""});
}

TEST_F(SessionOverlapTest, UpdateOfMoreNamesThanAreRecordedStillStays) {
  for (int i = 0; i < 200; ++i)
    h.Run("SESSION.UPDATE", "shop", "ana", "ALL", "FIELDS", "1", "flag" + std::to_string(i), "1");
  h.Run("SESSION.SET", id, "SEEN", "1", "FIELDS", "3", "role", "admin", "sudo", "1", "cart", "3");
  const Texts stored = Stored(id);
  EXPECT_EQ(stored.size(), 1 + 2 * 202U);
  EXPECT_EQ(stored.at(2), "guest");
  EXPECT_EQ(stored.back(), "3");
}

TEST_F(SessionOverlapTest, RecordOfUpdatesIsNotShown) {
  EXPECT_NE(h.Run("SESSION.LIST", "shop", "ana").find(Bulk("meta") + "*0\r\n" + Bulk("current")),
            std::string::npos);
  EXPECT_NE(h.Run("SESSION.GET", id).find(Bulk("meta") + "*0\r\n"), std::string::npos);
}

TEST_F(SessionOverlapTest, LoadReturnsTheVersionOnRequest) {
  EXPECT_TRUE(h.Run("SESSION.LOAD", "shop", id, "WITHVERSION")
                  .ends_with(Bulk("ana") + ":2\r\n" + Bulk("role") + Bulk("guest")));
  using namespace std::string_literals;
  EXPECT_TRUE(h.Run("SESSION.LOAD", "shop", id, "WITHVERSION", "JOINED")
                  .ends_with("ana"s + '\0' + "2" + '\0' + "role" + '\0' + "guest\r\n"));
}

TEST_F(SessionOverlapTest, RotationWithNoreuseTellsASecondRequestFromTheFirst) {
  const Texts login = {"SESSION.ROTATE", id, "TO", next, "USER", "ana", "NOREUSE"};
  EXPECT_EQ(BulksIn(h.Run(login)).at(1), next);
  h.clock.Advance(700);
  EXPECT_TRUE(h.Run(login).starts_with("-REPLACED 700 "));
  EXPECT_TRUE(h.Run("SESSION.ROTATE", id, "REAUTH", "NOREUSE").starts_with("-REPLACED 700 "));
  EXPECT_FALSE(Stored(next).empty()) << "neither counts as reuse";
}

}  // namespace
}  // namespace cloakroom
