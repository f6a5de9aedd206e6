// Tests SESSION.REMEMBER, RESUME and FORGET on one server.

#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"
#include "tests/unit/redis_compat/modules/raw_reply.h"

namespace cloakroom {
namespace {

class SessionRememberTest : public ::testing::Test {
 protected:
  using Command = std::vector<std::string>;

  SessionRememberTest() {
    h.Run("SESSION.POLICY", "shop", "SET", "on-reuse", "revoke", "history", "90d");
    LogIn();
  }
  void TearDown() override {
    EXPECT_EQ(h.shard.keys().sessions().Inconsistencies(), std::vector<std::string>());
  }

  /// Starts a session with an idle timeout of 30 minutes, and remembers it for a week.
  void LogIn() {
    const std::vector<std::string> reply =
        BulksIn(h.Run("SESSION.CREATE", "shop", "ana", "META", "1", "agent", "Phone", "FIELDS", "1",
                      "cart", "3"));
    token = reply.at(1);
    handle = reply.at(3);
    secret = Remember();
  }
  std::string Remember(Command options = {"604800"}) {
    options.insert(options.begin(), {"SESSION.REMEMBER", token});
    const std::vector<std::string> reply = BulksIn(h.Run(options));
    return reply.empty() ? "" : reply.at(1);
  }
  /// Returns the new token, or "".
  std::string Resume(Command options = {}) {
    options.insert(options.begin(), {"SESSION.RESUME", "shop", secret});
    const std::vector<std::string> reply = BulksIn(h.Run(options));
    return reply.empty() ? "" : reply.at(1);
  }
  bool IsValid(const std::string& its_secret) {
    return h.Run("SESSION.RESUME", "shop", its_secret, "PEEK") != kNil;
  }
  bool Opens(const std::string& its_token) { return h.Run("SESSION.GET", its_token) != kNil; }
  static bool Has(const std::string& reply, const std::string& text) {
    return reply.find(Bulk(text)) != std::string::npos;
  }
  bool IsListed() { return Has(h.Run("SESSION.LIST", "shop", "ana"), handle); }

  Harness h{RegisterSession};
  std::string token;
  std::string handle;
  std::string secret;
};

TEST_F(SessionRememberTest, TokenKeepsItsTimeoutsWhileTheDeviceStaysListed) {
  for (int i = 0; i < 3; ++i) {
    h.clock.Advance(29 * kMinuteMs);
    ASSERT_TRUE(Opens(token));
  }
  h.clock.Advance(30 * kMinuteMs);
  const uint64_t records = h.Records();
  EXPECT_FALSE(Opens(token));
  for (const Command& use : std::vector<Command>{{"SESSION.TOUCH", token},
                                                 {"SESSION.SET", token, "IDLE", "9999"},
                                                 {"SESSION.ROTATE", token, "REAUTH"},
                                                 {"SESSION.PUT", "shop", token, "ana"},
                                                 {"SESSION.REMEMBER", token, "60"}})
    EXPECT_TRUE(h.Run(use).starts_with("-NOSESSION")) << use[0];
  EXPECT_EQ(h.Run("SESSION.DESTROY", token), ":0\r\n");
  EXPECT_EQ(h.Run("SESSION.CHECK", "shop", "USERS", "1", "ana", handle), "*1\r\n$-1\r\n");
  EXPECT_EQ(h.Records(), records);
  EXPECT_TRUE(IsListed() && Has(h.Run("SESSION.LIST", "shop", "ana"), "remembered"));
}

TEST_F(SessionRememberTest, ResumeKeepsTheDeviceButNotItsFieldsOrTokens) {
  h.clock.Advance(kDayMs);
  const std::string resumed = Resume();
  const std::string session = h.Run("SESSION.GET", resumed, "MAXAUTHAGE", "3600");
  EXPECT_TRUE(Has(session, handle) && Has(session, "Phone") && !Has(session, "cart")) << session;
  EXPECT_NE(session.find(Bulk("reauth") + ":1\r\n"), std::string::npos);
  EXPECT_FALSE(Opens(token));
  EXPECT_TRUE(Opens(resumed)) << "a browser may still have the token that timed out";
  EXPECT_EQ(h.Run("SESSION.TOUCH", resumed), ":1800000\r\n");
}

TEST_F(SessionRememberTest, EarlierPasswordCheckDoesNotCountForAResumedSession) {
  const auto needs_password = [this] {
    return h.Run("SESSION.GET", token, "MAXAUTHAGE", "300").find(Bulk("reauth") + ":1") !=
           std::string::npos;
  };
  EXPECT_FALSE(needs_password());
  h.clock.Advance(1000);
  token = Resume();
  Remember({"0"});
  EXPECT_TRUE(needs_password());
  token = BulksIn(h.Run("SESSION.ROTATE", token, "AUTHAGE", "500")).at(1);
  EXPECT_FALSE(needs_password());
}

TEST_F(SessionRememberTest, UpdateReachesASessionWhoseTokenHasTimedOut) {
  h.clock.Advance(kDayMs);
  EXPECT_EQ(h.Run("SESSION.UPDATE", "shop", "ana", "ALL", "META", "1", "plan", "free"), ":1\r\n");
  EXPECT_EQ(h.Run("SESSION.UPDATE", "shop", "ana", "HANDLE", handle, "META", "1", "agent", "Old"),
            ":1\r\n");
  EXPECT_TRUE(Has(h.Run("SESSION.READ", "shop", "ana", handle), "Old") && !Opens(token));
  EXPECT_TRUE(Has(h.Run("SESSION.GET", Resume()), "free"));
}

TEST_F(SessionRememberTest, SecretEndsAtItsDeadlineEvenIfTheSessionIsInUse) {
  secret = Remember({"3000", "SECRET", secret});
  h.clock.Advance(1500 * kSecondMs);
  ASSERT_TRUE(Opens(token));
  h.clock.Advance(1500 * kSecondMs - 1);
  EXPECT_TRUE(IsValid(secret));
  h.clock.Advance(1);
  EXPECT_TRUE(!IsValid(secret) && Opens(token));
  EXPECT_NE(Remember({"3000", "SECRET", secret}), secret);
}

TEST_F(SessionRememberTest, RememberedSessionExpiresWithItsSecret) {
  h.clock.Advance(7 * kDayMs);
  EXPECT_FALSE(IsValid(secret) || IsListed());
  EXPECT_TRUE(Has(h.Run("SESSION.WHY", token), "absolute"));
}

TEST_F(SessionRememberTest, TabsShareOneTokenForTenSeconds) {
  const std::string first = Resume({"TO", "an-id-that-the-application-has-chosen"});
  EXPECT_EQ(first, "an-id-that-the-application-has-chosen");
  h.Run("SESSION.SET", first, "FIELDS", "1", "lang", "pt");
  EXPECT_TRUE(Has(h.Run("SESSION.REMEMBER", first, "60", "SECRET", secret), secret));
  h.clock.Advance(9999);
  EXPECT_EQ(Resume({"TO", "the-id-that-another-tab-has-chosen"}), first);
  EXPECT_TRUE(Has(h.Run("SESSION.GET", first), "lang"));
  h.clock.Advance(1);
  EXPECT_NE(Resume(), first);
  EXPECT_FALSE(Opens(first));
}

TEST_F(SessionRememberTest, TabGainsNothingThatARenewalOrLoginHasStored) {
  for (const char* const how : {"GRACE", "AUTHAGE"}) {
    const std::string resumed = Resume();
    const std::string renewed =
        BulksIn(h.Run("SESSION.ROTATE", resumed, how, "1000", "FIELDS", "1", "factor", "1")).at(1);
    const std::string next = Resume();
    EXPECT_FALSE(Has(h.Run("SESSION.GET", next), "factor") || Opens(resumed) || Opens(renewed));
    EXPECT_EQ(h.Run("SESSION.GET", resumed, "FOLLOW"), kNil);
  }
  const std::string resumed = Resume();
  h.clock.Advance(1);
  h.Run("SESSION.PUT", "shop", resumed, "ana", "AUTHAGE", "0", "FIELDS", "1", "factor", "1");
  EXPECT_NE(Resume(), resumed);
}

TEST_F(SessionRememberTest, NewSecretReplacesTheOldOneExceptForATwin) {
  EXPECT_EQ(Remember(), secret);
  h.clock.Advance(10'000);
  const std::string second = Remember();
  EXPECT_TRUE(IsValid(second) && !IsValid(secret));
  token = BulksIn(h.Run("SESSION.ROTATE", token, "USER", "ana")).at(1);
  EXPECT_TRUE(IsValid(second));
  const std::string third = Remember({"604800", "SECRET", secret});
  EXPECT_TRUE(IsValid(third) && !IsValid(second) && !IsValid(secret));
  EXPECT_EQ(h.Run("SESSION.FORGET", "shop", second), ":0\r\n");
  EXPECT_EQ(Remember({"0"}), "");
  EXPECT_FALSE(IsValid(third));
  h.clock.Advance(30 * kMinuteMs);
  EXPECT_FALSE(IsListed());
}

TEST_F(SessionRememberTest, FullQuotaRefusesOnlyAFirstSecret) {
  h.Run("SESSION.POLICY", "shop", "SET", "max-memory", "1");
  h.clock.Advance(kMinuteMs);
  const std::string second = Remember();
  EXPECT_TRUE(IsValid(second) && !IsValid(secret));
  Remember({"0"});
  EXPECT_TRUE(h.Run("SESSION.REMEMBER", token, "60").starts_with("-QUOTA"));
}

TEST_F(SessionRememberTest, OnlyTheCurrentTokenOfAUserGetsASecret) {
  h.Run("SESSION.ROTATE", token, "GRACE", "5000");
  EXPECT_TRUE(h.Run("SESSION.REMEMBER", token, "60").starts_with("-NOSESSION"));
  token = BulksIn(h.Run("SESSION.ANON", "shop")).at(1);
  EXPECT_EQ(h.Run("SESSION.REMEMBER", token, "60"), kNil);
  EXPECT_EQ(h.Run("SESSION.REMEMBER", token, "-1"), "-ERR -1 seconds, must be 0 to 315360000\r\n");
}

TEST_F(SessionRememberTest, WhateverEndsTheDeviceEndsTheSecret) {
  const auto endings = [this]() -> std::vector<Command> {
    return {{"SESSION.FORGET", "shop", secret},
            {"SESSION.REVOKE", "shop", "ana", "ALL"},
            {"SESSION.REVOKE", "shop", "ana", "HANDLE", "1", handle},
            {"SESSION.REVOKEALL", "shop"},
            {"SESSION.REVOKEMATCH", "shop", "AGENT", "Phone"},
            {"SESSION.CREATE", "shop", "ana", "MAX", "1", "EVICT"},
            {"SESSION.DESTROY", token},
            {"SESSION.SET", token, "LOGOUT"},
            {"SESSION.SAVE", "shop", token, "RESTART"}};
  };
  constexpr size_t kWithoutToken = 6;
  for (size_t i = 0; i < endings().size() + kWithoutToken; ++i) {
    LogIn();
    if (i >= endings().size()) h.clock.Advance(kDayMs);
    const Command ending = endings()[i % endings().size()];
    ASSERT_FALSE(h.Run(ending).starts_with('-'));
    EXPECT_FALSE(IsValid(secret) || IsListed()) << ending[0];
    EXPECT_EQ(Resume(), "");
  }
}

TEST_F(SessionRememberTest, ForgetWithKeepSparesOnlyARunningSession) {
  EXPECT_EQ(h.Run("SESSION.FORGET", "shop", secret, "KEEP"), ":0\r\n");
  EXPECT_TRUE(!IsValid(secret) && Has(h.Run("SESSION.GET", token), "cart"));
  h.clock.Advance(30 * kMinuteMs);
  EXPECT_FALSE(IsListed()) << "nothing can resume it any more";

  LogIn();
  h.clock.Advance(30 * kMinuteMs);
  EXPECT_EQ(h.Run("SESSION.FORGET", "shop", secret + "A", "KEEP"), ":0\r\n");
  EXPECT_EQ(h.Run("SESSION.FORGET", "shop", secret, "KEEP"), ":1\r\n");
  EXPECT_FALSE(IsValid(secret) || IsListed());
}

TEST_F(SessionRememberTest, SecretOpensNothingElse) {
  EXPECT_FALSE(Opens(secret) || IsValid(token) || IsValid("") || IsValid(secret + "A"));
  EXPECT_EQ(h.Run("SESSION.RESUME", "blog", secret), kNil);
  std::string guessed = secret;
  guessed[20] ^= 1;
  EXPECT_FALSE(IsValid(guessed));
  EXPECT_EQ(h.Run("SESSION.FORGET", "shop", guessed), ":0\r\n");
  EXPECT_EQ(h.Run("SESSION.FORGET", "shop", secret), ":1\r\n");
  EXPECT_TRUE(Has(h.Run("SESSION.WHY", token), "logout"));
}

// A user with many sessions has an index that also holds their deadlines.
TEST_F(SessionRememberTest, UserWithManySessionsKeepsThoseThatAreRemembered) {
  for (int i = 0; i < 100; ++i) h.Run("SESSION.CREATE", "shop", "ana");
  LogIn();
  h.clock.Advance(20 * kMinuteMs);
  ASSERT_TRUE(Opens(token));
  h.clock.Advance(kDayMs);
  EXPECT_TRUE(Opens(Resume()));
  EXPECT_EQ(h.Run("SESSION.REVOKE", "shop", "ana", "ALL"), ":2\r\n");
}

TEST_F(SessionRememberTest, ResumeCannotOutlastAPreset) {
  h.Run("SESSION.POLICY", "shop", "SET", "preset", "aal2");
  for (int minutes = 59; minutes < 24 * 60; minutes += 59) {
    h.clock.Advance(59 * kMinuteMs);
    token = Resume({"ABS", "999999"});
    ASSERT_TRUE(Opens(token)) << minutes;
  }
  h.clock.Advance(24 * kMinuteMs);
  EXPECT_FALSE(Opens(token) || IsValid(secret) || IsListed());
  LogIn();
  h.clock.Advance(60 * kMinuteMs);
  EXPECT_FALSE(IsValid(secret));
  EXPECT_TRUE(h.Run("SESSION.CREATE", "shop", "ana", "MAX", "1", "REJECT").starts_with('*'));
  EXPECT_FALSE(IsListed());
}

TEST_F(SessionRememberTest, LaxerPresetRevivesNothingThatACommandHasFoundExpired) {
  for (const std::string name : {"SESSION.FORGET", "SESSION.RESUME", "SESSION.UPDATE"}) {
    LogIn();
    h.Run("SESSION.POLICY", "shop", "SET", "preset", "aal3");
    h.clock.Advance(16 * kMinuteMs);
    if (name == "SESSION.UPDATE")
      EXPECT_EQ(h.Run(name, "shop", "ana", "ALL", "FIELDS", "1", "role", "guest"), ":0\r\n");
    else
      h.Run(name, "shop", secret);
    h.Run("SESSION.POLICY", "shop", "SET", "preset", "aal1");
    EXPECT_FALSE(Opens(token) || IsValid(secret) || IsListed()) << name;
  }
}

TEST_F(SessionRememberTest, ResumeChangesTheMarkUnderAPreset) {
  h.Run("SESSION.POLICY", "shop", "SET", "preset", "aal2");
  std::set<std::string> marks;
  for (int i = 0; i < 4; ++i, Resume()) {
    h.clock.Advance(kMinuteMs);
    marks.insert(h.Run("SESSION.CHECK", "shop", "USERS", "1", "ana", handle));
  }
  EXPECT_EQ(marks.size(), 4U);
}

TEST_F(SessionRememberTest, RepeatedResumeGetsATokenIfItsIdWasRenewed) {
  const std::string id = "an-id-that-the-application-chose";
  ASSERT_EQ(Resume({"TO", id}), id);
  h.Run("SESSION.ROTATE", id);
  const std::string again = Resume({"TO", id});
  EXPECT_TRUE(again != id && Opens(again));

  h.clock.Advance(kMinuteMs);
  const std::string of_bob = BulksIn(h.Run("SESSION.CREATE", "shop", "bob")).at(1);
  EXPECT_TRUE(h.Run("SESSION.RESUME", "shop", secret, "TO", of_bob).starts_with("-EXISTS"));
}

TEST_F(SessionRememberTest, SaveUnderATimedOutIdBeginsAnotherSession) {
  h.clock.Advance(kDayMs);
  EXPECT_EQ(h.Run("SESSION.LOAD", "shop", token), kNil);
  EXPECT_FALSE(Has(h.Run("SESSION.SAVE", "shop", token, "USER", "bob"), handle));
  EXPECT_TRUE(Has(h.Run("SESSION.LOAD", "shop", token), "bob") && IsValid(secret));

  // That session is under the id's second key, which the next one needs.
  for (const Command& save : {Command{"SESSION.SAVE", "shop", token, "USER", "bob"},
                              Command{"SESSION.SAVE", "shop", token}}) {
    const std::string of_bob = Remember({"604800", "NS", "shop"});
    h.clock.Advance(kDayMs);
    ASSERT_TRUE(IsValid(of_bob));
    h.Run(save);
    EXPECT_FALSE(IsValid(of_bob));
    EXPECT_EQ(BulksIn(h.Run("SESSION.LOAD", "shop", token)).back(), save.size() > 3 ? "bob" : "");
  }
}

}  // namespace
}  // namespace cloakroom
