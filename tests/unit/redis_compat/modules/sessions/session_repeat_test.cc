// Tests the policy repeat-rotation, under which a client can lose the reply to a renewal.

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "redis_compat/resp/reply_reader.h"
#include "store/base/hash.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

class SessionRepeatTest : public ::testing::Test {
 protected:
  using Words = std::vector<std::string>;
  static constexpr TimeMs kGraceMs = 500;
  static constexpr std::string_view kNoSession = "-NOSESSION no such session\r\n";

  SessionRepeatTest() {
    h.Run("SESSION.POLICY", "api", "SET", "repeat-rotation", "yes", "on-reuse", "revoke",
          "grace-ms", "500");
  }

  ReplyTree Ask(const Words& words) { return ParseReplyTree(h.Run(words)).value(); }
  /// The new token, or "" if the rotation is refused.
  std::string Rotate(const std::string& token, Words options = {}) {
    options.insert(options.begin(), {"SESSION.ROTATE", token});
    const std::string reply = h.Run(options);
    return reply.starts_with('-') ? "" : ParseReplyTree(reply).value()["token"].text;
  }
  /// Starts the only session of ana, renews `first` to `second`, and awaits the grace period.
  void LoseReply(const Words& options = {}) {
    h.Run("SESSION.REVOKE", "api", "ana", "ALL");
    const ReplyTree login = Ask({"SESSION.CREATE", "api", "ana"});
    first = login["token"].text;
    handle = login["handle"].text;
    second = Rotate(first, options);
    h.clock.Advance(kGraceMs);
  }
  /// Whether the session lives. This presents no token.
  bool Lives() { return h.Run("SESSION.LIST", "api", "ana").find(handle) != std::string::npos; }
  /// Runs a command with `token` in place of the word TOKEN.
  std::string RunWith(Words words, const std::string& token) {
    std::ranges::replace(words, "TOKEN", token);
    return h.Run(words);
  }
  void ExpectReuse(const std::string& token) {
    ASSERT_TRUE(Lives());
    EXPECT_EQ(h.Run("SESSION.ROTATE", token), kNoSession);
    EXPECT_FALSE(Lives());
  }

  const std::vector<Words> uses = {{"SESSION.GET", "TOKEN"},
                                   {"SESSION.GET", "TOKEN", "NODATA", "NOTOUCH", "NOGRACE"},
                                   {"SESSION.LOAD", "api", "TOKEN"},
                                   {"SESSION.SAVE", "api", "TOKEN", "XX", "FIELDS", "1", "a", "1"},
                                   {"SESSION.SET", "TOKEN", "FIELDS", "1", "a", "1"},
                                   {"SESSION.INCR", "TOKEN", "n", "1"},
                                   {"SESSION.TOUCH", "TOKEN"},
                                   {"SESSION.PUT", "api", "TOKEN", "ana"},
                                   {"SESSION.PUT", "api", "TOKEN", "ana", "NX"},
                                   {"SESSION.BIND", "TOKEN"},
                                   {"SESSION.REMEMBER", "TOKEN", "600"},
                                   {"SESSION.ROTATE", "TOKEN", "REAUTH"},
                                   {"SESSION.ROTATE", "TOKEN", "USER", "ana"},
                                   {"SESSION.LIST", "api", "ana", "CURRENT", "TOKEN"}};
  Harness h{RegisterSession};
  std::string first;
  std::string second;
  std::string handle;
};

TEST_F(SessionRepeatTest, RepeatAfterTheGracePeriodRetiresTheSuccessor) {
  LoseReply();
  const std::string third = Rotate(first);
  EXPECT_EQ(third.size(), second.size());
  EXPECT_NE(third, second);
  EXPECT_EQ(Ask({"SESSION.GET", third})["handle"].text, handle);
  ExpectReuse(second);

  LoseReply();
  Rotate(first);
  ExpectReuse(second);  // also while the newest token is unused
}

TEST_F(SessionRepeatTest, GracePeriodWorksAsWithoutThePolicy) {
  LoseReply({"GRACE", "600"});
  EXPECT_EQ(Rotate(first), second);
  EXPECT_TRUE(h.Run("SESSION.GET", first).starts_with('*'));
  h.clock.Advance(100);
  EXPECT_NE(Rotate(first), "") << "the previous token is no use of its successor";

  LoseReply({"GRACE", "600"});
  h.Run("SESSION.GET", second);
  EXPECT_EQ(Rotate(first), second);
  h.clock.Advance(100);
  ExpectReuse(first);
}

TEST_F(SessionRepeatTest, ParallelRepeatsGetOneTokenUntilItIsUsed) {
  LoseReply();
  const std::string third = Rotate(first);
  h.clock.Advance(kGraceMs - 1);
  EXPECT_EQ(Rotate(first), third);
  EXPECT_EQ(h.Run("SESSION.GET", first), "$-1\r\n") << "a repeat opens no grace period";
  h.clock.Advance(1);
  const std::string fourth = Rotate(first);
  EXPECT_NE(fourth, third);
  h.Run("SESSION.GET", fourth);
  ExpectReuse(first);
}

TEST_F(SessionRepeatTest, PreviousTokenOutlastsTheLimitOfRememberedTokens) {
  LoseReply();
  Words issued = {second};
  for (int i = 0; i < 30; ++i) {
    issued.push_back(Rotate(first));
    h.clock.Advance(kGraceMs);
  }
  EXPECT_EQ(std::set(issued.begin(), issued.end()).size(), issued.size());
  EXPECT_TRUE(h.Run("SESSION.GET", issued.back()).starts_with('*'));
  ExpectReuse(issued[issued.size() - 8]);
}

TEST_F(SessionRepeatTest, EveryCommandThatPresentsTheSuccessorEndsTheRepeats) {
  std::vector<Words> all = uses;
  all.push_back({"SESSION.ROTATE", "TOKEN"});
  all.push_back({"SESSION.REVOKE", "api", "ana", "ALL", "EXCEPT", "TOKEN"});
  for (const Words& use : all) {
    SCOPED_TRACE(testing::PrintToString(use));
    LoseReply();
    EXPECT_FALSE(RunWith(use, second).starts_with('-'));
    ExpectReuse(first);
  }
}

TEST_F(SessionRepeatTest, OnlyTheFirstUseIsLoggedAndAwaited) {
  LoseReply();
  const uint64_t records = h.Records();
  EXPECT_NE(h.Run("SESSION.LIST", "api", "ana", "CURRENT", second).find(handle), std::string::npos);
  EXPECT_EQ(h.last_outcome.depends_on, records + 1);
  h.Run("SESSION.GET", second);
  EXPECT_EQ(h.Records(), records + 1);
}

TEST_F(SessionRepeatTest, RepliesForATokenWaitUntilTheReplicasHaveItsFirstUse) {
  LoseReply();
  const std::string other = Ask({"SESSION.CREATE", "api", "bob"})["token"].text;
  const auto level_of = [this](const std::string& token) {
    h.Run("SESSION.GET", token);
    return h.last_outcome.level;
  };
  h.shard.replica_acks().set_commit_index(h.Records());
  EXPECT_EQ(level_of(second), AckLevel::kReplicas);
  EXPECT_EQ(level_of(second), AckLevel::kReplicas);
  EXPECT_EQ(level_of(other), AckLevel::kMemory);
  h.shard.replica_acks().set_commit_index(h.Records());
  EXPECT_EQ(level_of(second), AckLevel::kMemory);
}

TEST_F(SessionRepeatTest, CommandsByHandleOrForAnotherNamespaceAreNoUse) {
  LoseReply();
  h.clock.Advance(2 * kMinuteMs);
  for (const Words& words :
       std::vector<Words>{{"SESSION.CHECK", "api", "TOUCH", "USERS", "1", "ana", handle},
                          {"SESSION.READ", "api", "ana", handle},
                          {"SESSION.UPDATE", "api", "ana", "ALL", "FIELDS", "1", "a", "1"},
                          {"SESSION.GET", second, "NS", "blog"}})
    EXPECT_FALSE(h.Run(words).starts_with('-')) << words[0];
  EXPECT_EQ(h.Run("SESSION.ROTATE", first, "NS", "blog"), kNoSession);
  EXPECT_NE(Rotate(first), "");
}

TEST_F(SessionRepeatTest, PreviousTokenCanDoNothingElseAndIsNotReuse) {
  LoseReply();
  const uint64_t records = h.Records();
  for (const Words& use : uses) {
    const std::string reply = RunWith(use, first);
    EXPECT_TRUE(reply == kNoSession || reply == "$-1\r\n" || use[0] == "SESSION.LIST") << reply;
  }
  EXPECT_TRUE(h.Run("SESSION.ROTATE", first, "NOREUSE").starts_with("-REPLACED"));
  EXPECT_EQ(h.Records(), records);
  EXPECT_EQ(Ask({"SESSION.STATS", "api"})["reuse"].text, "0");
}

// Otherwise a copy of the phone's token could still get a working one after the logout.
TEST_F(SessionRepeatTest, LogoutWithThePreviousTokenIsFinal) {
  LoseReply();
  EXPECT_EQ(h.Run("SESSION.DESTROY", first), ":1\r\n");
  EXPECT_EQ(Rotate(first), "");

  LoseReply({"GRACE", "600"});
  h.Run("SESSION.SET", first, "LOGOUT");
  EXPECT_EQ(Rotate(first), "");
}

TEST_F(SessionRepeatTest, LoginsAndReauthenticationsCannotBeRepeated) {
  for (const Words& login : std::vector<Words>{{"REAUTH"}, {"USER", "ana"}, {"AUTHAGE", "0"}}) {
    LoseReply(login);
    ASSERT_NE(second, "");
    ExpectReuse(first);
  }
}

TEST_F(SessionRepeatTest, RepeatAppliesNoChanges) {
  LoseReply({"IFVER", "1", "FIELDS", "1", "n", "1"});
  const ReplyTree session =
      Ask({"SESSION.GET", Rotate(first, {"IFVER", "1", "FIELDS", "1", "n", "2"})});
  EXPECT_EQ(session["fields"]["n"].text, "1");
  EXPECT_EQ(session["version"].Number(), 2);
}

TEST_F(SessionRepeatTest, RenewalToAChosenIdCanBeRepeatedWithAnother) {
  const std::string lost = "the-id-that-was-lost-on-its-way";
  const std::string next = "the-id-of-the-second-attempt";
  LoseReply({"TO", lost});
  EXPECT_EQ(Rotate(first, {"TO", lost}), lost) << "this is no use of the id";
  EXPECT_EQ(Rotate(first, {"TO", next}), next);
  EXPECT_EQ(Rotate(first, {"TO", next}), next);
  EXPECT_EQ(Rotate(first, {"TO", "the-id-of-a-parallel-attempt"}), "");
  EXPECT_EQ(Rotate(first), "") << "a chosen id cannot be derived";
  ASSERT_TRUE(Lives());
  EXPECT_EQ(Rotate(lost, {"TO", next}), "");
  EXPECT_FALSE(Lives());
}

TEST_F(SessionRepeatTest, SuccessorStaysInTheSlotOfThePreviousToken) {
  const std::string id = "an-id-outside-the-slot-of-ana";
  h.Run("SESSION.PUT", "api", id, "ana");
  EXPECT_EQ(SlotOf(Rotate(id)), SlotOf(id));
}

TEST_F(SessionRepeatTest, ChangingThePolicyNeverRevivesAToken) {
  const auto set = [this](const char* value) {
    h.Run("SESSION.POLICY", "api", "SET", "repeat-rotation", value);
  };
  LoseReply();
  set("no");
  ExpectReuse(first);

  LoseReply();
  set("yes");
  ExpectReuse(first);

  LoseReply();
  set("no");
  h.Run("SESSION.GET", second);
  set("yes");
  ExpectReuse(first);
}

}  // namespace
}  // namespace cloakroom
