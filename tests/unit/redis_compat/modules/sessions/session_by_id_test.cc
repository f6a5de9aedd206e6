#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"
#include "tests/unit/redis_compat/modules/raw_reply.h"

namespace cloakroom {
namespace {

class SessionByIdTest : public ::testing::Test {
 protected:
  using Texts = std::vector<std::string>;
  static constexpr std::string_view kId = "an-id-of-the-framework-0123456789";

  /// Saves the session kId in the namespace "shop". Returns its handle, or the raw reply on
  /// failure.
  template <typename... Strings>
  std::string Save(const Strings&... args) {
    const std::string reply = h.Run("SESSION.SAVE", "shop", kId, args...);
    return reply[0] == '*' ? BulksIn(reply).at(1) : reply;
  }
  /// Returns a session's user, followed by its fields and values. Empty if there is no session.
  Texts Load(std::string_view ns = "shop", std::string_view id = kId) {
    const Texts all = BulksIn(h.Run("SESSION.LOAD", ns, id));
    return all.empty() ? all : Texts(all.begin() + 2, all.end());
  }
  template <typename... Strings>
  void Policy(const Strings&... args) {
    ASSERT_EQ(h.Run("SESSION.POLICY", "shop", "SET", args...)[0], '*');
  }

  Harness h{RegisterSession};
};

TEST_F(SessionByIdTest, SessionSaveCreatesMergesAndReplacesFields) {
  EXPECT_EQ(Save("XX"), kNil);
  const std::string handle = Save("IDLE", "100", "FIELDS", "2", "a", "1", "b", "2");
  EXPECT_EQ(h.Run("SESSION.LOAD", "shop", kId), "*9\r\n" + Bulk(kId) + ":100\r\n:5000\r\n" +
                                                    Bulk(handle) + Bulk("") + Bulk("a") +
                                                    Bulk("1") + Bulk("b") + Bulk("2"));
  EXPECT_EQ(Save("NX"), kNil);
  EXPECT_EQ(Save("DEL", "1", "a", "FIELDS", "1", "c", "3"), handle);
  EXPECT_EQ(Load(), (Texts{"", "b", "2", "c", "3"}));
  EXPECT_EQ(Save("REPLACE", "FIELDS", "2", "d", "4", "b", "5"), handle);
  EXPECT_EQ(Load(), (Texts{"", "d", "4", "b", "5"}));
}

// Field order is visible to applications, for example when they print a session as JSON.
TEST_F(SessionByIdTest, SessionSaveOrderOptionMovesTheNamedFieldsToTheFront) {
  Save("FIELDS", "3", "a", "1", "b", "2", "c", "3");
  Save("DEL", "1", "a");
  Save("FIELDS", "1", "a", "4", "ORDER", "3", "c", "gone", "a");
  EXPECT_EQ(Load(), (Texts{"", "c", "3", "a", "4", "b", "2"}));
}

TEST_F(SessionByIdTest, SessionSaveExtendsTheSessionIndefinitelyButLoadDoesNot) {
  Policy("abs", "100", "anon-abs", "100");
  Save("IDLE", "100", "USER", "ana");
  for (int i = 0; i < 3; ++i) {
    h.clock.Advance(99 * kSecondMs);
    EXPECT_THAT(h.Run("SESSION.LOAD", "shop", kId), testing::HasSubstr(":100\r\n:0\r\n"));
    Save("XX", "IDLE", "100");
  }
  h.clock.Advance(99 * kSecondMs);
  EXPECT_EQ(Load(), Texts{"ana"});
  h.clock.Advance(kSecondMs);
  EXPECT_EQ(Load(), Texts{});
}

TEST_F(SessionByIdTest, PolicyPresetTimeoutsApplyToSessionSave) {
  Save("IDLE", "86400", "USER", "ana");
  Policy("preset", "aal3");
  h.clock.Advance(901 * kSecondMs);
  Save("FIELDS", "1", "a", "1");
  EXPECT_EQ(Load(), (Texts{"", "a", "1"}));
  EXPECT_EQ(h.Run("SESSION.REVOKE", "shop", "ana", "ALL"), ":0\r\n");
}

TEST_F(SessionByIdTest, LateSessionSaveDoesNotAffectANewSessionWithTheSameId) {
  const std::vector<Texts> endings = {
      {"SESSION.DESTROY", std::string(kId), "NS", "shop"},
      {"SESSION.REVOKE", "shop", "ana", "ALL"},
      {"SESSION.SAVE", "shop", std::string(kId), "LOGOUT"},
      {"SESSION.SAVE", "shop", std::string(kId), "RESTART"},
      {"SESSION.SAVE", "shop", std::string(kId), "USER", "bob", "REPLACE"}};
  for (const Texts& ending : endings) {
    SCOPED_TRACE(ending.back());
    const std::string handle = Save("USER", "ana");
    h.Run(ending);
    EXPECT_EQ(Save("IFHANDLE", handle, "FIELDS", "1", "late", "1"), kNil);
    EXPECT_NE(Save("USER", "ana", "REPLACE"), handle);
    const uint64_t records = h.Records();
    EXPECT_EQ(Save("IFHANDLE", handle, "FIELDS", "1", "late", "1"), kNil);
    EXPECT_EQ(h.Records(), records);
    EXPECT_EQ(Load(), Texts{"ana"});
  }
}

// A session migrated from another store must not be imported again after its logout.
TEST_F(SessionByIdTest, SessionSaveRespectsTombstonesOnlyWithNx) {
  Save();
  h.Run("SESSION.DESTROY", kId);
  EXPECT_EQ(Save("NX"), kNil);
  EXPECT_NE(Save(), kNil);
  h.Run("SESSION.REVOKEALL", "shop");
  EXPECT_THAT(h.Run("SESSION.SAVE", "shop", "other", "NX", "AUTHAT", "1"),
              testing::StartsWith("-REVOKED"));
}

TEST_F(SessionByIdTest, SessionSaveWithADifferentUserEndsThePreviousLogin) {
  Policy("history", "100");
  const std::string anonymous = Save("FIELDS", "1", "cart", "tea");
  EXPECT_EQ(Save("USER", "ana"), anonymous) << "concurrent anonymous writes still merge";
  EXPECT_EQ(Save("USER", "bob"), kNil) << "bob would inherit what ana has just stored";
  Save("USER", "bob", "REPLACE", "FIELDS", "1", "cart", "tea");
  Save("LOGOUT", "FIELDS", "1", "flash", "bye", "ORDER", "1", "flash");
  EXPECT_THAT(h.Run("SESSION.SET", kId, "FIELDS", "1", "late", "1"),
              testing::StartsWith("-VERCONFLICT"));
  Save("USER", "cy");
  EXPECT_EQ(Load(), (Texts{"cy", "flash", "bye", "cart", "tea"}));
  EXPECT_EQ(h.Run("SESSION.SET", kId, "FIELDS", "1", "n", "1")[0], ':');
  for (const char* const user : {"ana", "bob"})
    EXPECT_THAT(BulksIn(h.Run("SESSION.ENDED", "shop", user)), testing::Contains("logout"));
}

TEST_F(SessionByIdTest, SessionSaveLogoutAndRestartAreIdempotent) {
  for (const char* const how : {"LOGOUT", "RESTART"}) {
    const std::string handle = Save("USER", "ana", "REPLACE");
    const std::string next = Save("IFHANDLE", handle, how, "FIELDS", "1", "flash", "bye");
    const uint64_t records = h.Records();
    EXPECT_EQ(Save("IFHANDLE", handle, how, "FIELDS", "1", "flash", "bye"), next);
    EXPECT_EQ(Save("IFHANDLE", handle, how, "FIELDS", "1", "flash", "other"), kNil);
    EXPECT_EQ(h.Records(), records);
  }
}

TEST_F(SessionByIdTest, SessionIdsOfAnyLengthAreScopedToTheirNamespace) {
  for (const std::string& id : {std::string(), std::string("7"), std::string(5000, 'x')}) {
    for (const char* const ns : {"shop", "wiki", "blog"})
      h.Run("SESSION.SAVE", ns, id, "USER", "ana", "FIELDS", "1", "ns", ns);
    EXPECT_EQ(h.Run("SESSION.DESTROY", id, "NS", "shop"), ":1\r\n");
    EXPECT_EQ(Load("shop", id), Texts{});
    h.Run("SESSION.SAVE", "wiki", id, "FIELDS", "1", "n", "1");
    h.Run("SESSION.CREATE", "wiki", "ana");
    EXPECT_EQ(h.Run("SESSION.REVOKE", "wiki", "ana", "ALL", "EXCEPT", id), ":1\r\n");
    EXPECT_EQ(Load("wiki", id), (Texts{"ana", "ns", "wiki", "n", "1"}));
    EXPECT_EQ(h.Run("SESSION.DESTROY", id, "NS", "wiki"), ":1\r\n");
    EXPECT_EQ(Load("blog", id), (Texts{"ana", "ns", "blog"}));
  }
}

TEST_F(SessionByIdTest, SessionSaveCannotLogInASessionThroughItsRotatedToken) {
  const std::string next = "the-next-id-of-the-framework-0123";
  Save("FIELDS", "1", "a", "1");
  h.Run("SESSION.ROTATE", kId, "TO", next, "GRACE", "1000");
  EXPECT_EQ(Save("USER", "ana"), kNil);
  h.clock.Advance(kSecondMs);
  Save("USER", "bob");
  EXPECT_EQ(Load(), Texts{"bob"});
  EXPECT_EQ(Load("shop", next), (Texts{"", "a", "1"}));
}

TEST_F(SessionByIdTest, SessionSaveChangesNothingIfTheLoginIsRefused) {
  h.Run("SESSION.REVOKE", "shop", "bob", "ALL");
  h.Run("SESSION.CREATE", "shop", "cy");
  Save("USER", "ana");
  Policy("max", "1", "on-limit", "reject");
  EXPECT_THAT(Save("USER", "bob", "REPLACE", "AUTHAT", "1"), testing::StartsWith("-REVOKED"));
  EXPECT_EQ(Save("USER", "cy", "REPLACE"), "-SESSLIMIT 1\r\n");
  Policy("strict-login", "yes");
  EXPECT_THAT(Save("USER", "dan"), testing::StartsWith("-USERMISMATCH strict-login"));
  EXPECT_EQ(Load(), Texts{"ana"});
  EXPECT_EQ(Save("RESTART").size(), 16U) << "the device counts only once";
  EXPECT_EQ(Save("RESTART", "REPLACE", "USER", "dan").size(), 16U);
}

TEST_F(SessionByIdTest, JoinedReplyUsesASeparatorThatOccursInNoElement) {
  const std::string value = {0, 1, 3};
  const std::string handle = Save("IDLE", "100", "USER", "ana", "META", "1", "ip", "::1", "FIELDS",
                                  "2", value, "", "n", "7");
  const auto joined = [](const Texts& texts) {
    std::string all;
    for (const std::string& text : texts) all += '\2' + text;
    return Bulk(all);
  };
  EXPECT_EQ(h.Run("SESSION.GET", kId, "JOINED"),
            joined({"ana", "1", handle, "1", "ip", "::1", value, "", "n", "7"}));
  EXPECT_EQ(h.Run("SESSION.LOAD", "shop", kId, "JOINED"),
            joined({std::string(kId), "100", "5000", handle, "ana", value, "", "n", "7"}));

  std::string each_byte;
  for (int byte = 0; byte < 256; ++byte) each_byte += static_cast<char>(byte);
  Save("DEL", "1", value, "FIELDS", "1", "n", each_byte);
  EXPECT_EQ(BulksIn(h.Run("SESSION.GET", kId, "JOINED")),
            (Texts{"ana", "2", handle, "1", "ip", "::1", "n", each_byte}));
  EXPECT_THAT(h.Run("SESSION.GET", kId, "JOINED", "MARK"), testing::StartsWith("-ERR JOINED"));
}

TEST_F(SessionByIdTest, AJoinedReplyHoldsManyLargeFields) {
  const std::string value = std::string(500, 'x') + '\xff';
  Texts expected = {"ana", "101", Save("IDLE", "100", "USER", "ana"), "0"};
  for (int field = 100; field < 200; ++field) {
    Save("FIELDS", "1", std::to_string(field), value);
    expected.insert(expected.end(), {std::to_string(field), value});
  }
  std::string joined;
  for (const std::string& text : expected) joined += '\0' + text;
  EXPECT_EQ(h.Run("SESSION.GET", kId, "JOINED"), Bulk(joined));
}

TEST_F(SessionByIdTest, SessionSaveAndLoadExplainInvalidOptions) {
  EXPECT_EQ(Save("IFHANDLE", "x"), "-ERR IFHANDLE needs a handle, which has 16 characters\r\n");
  EXPECT_EQ(Save("USER", "ana", "LOGOUT"), "-ERR USER and LOGOUT cannot be used together\r\n");
  EXPECT_EQ(h.Run("SESSION.LOAD", "", kId), "-ERR ns must not be empty\r\n");
}

}  // namespace
}  // namespace cloakroom
