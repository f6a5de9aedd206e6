// The option NS of SESSION.GET, SET, INCR, TOUCH, ROTATE and DESTROY. For another namespace than
// its own, a token is unknown.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"
#include "tests/unit/redis_compat/modules/raw_reply.h"

namespace cloakroom {
namespace {

constexpr std::string_view kNoSuchSession = "-NOSESSION no such session\r\n";
constexpr std::string_view kUnknown = "0123456789abcdefghijkl-0123456789-A";

class SessionUseTest : public ::testing::Test {
 protected:
  std::string Create(std::string_view ns) {
    return BulksIn(h.Run("SESSION.CREATE", ns, "ana", "FIELDS", "1", "n", "1")).at(1);
  }
  /// The six commands on `token`, as `ns` sends them.
  static std::vector<std::vector<std::string>> Commands(const std::string& token,
                                                        const std::string& ns) {
    return {{"SESSION.GET", token, "NS", ns, "NOTOUCH"},
            {"SESSION.SET", token, "FIELDS", "1", "n", "5", "NS", ns},
            {"SESSION.INCR", token, "n", "1", "NS", ns},
            {"SESSION.TOUCH", token, "ns", ns},
            {"SESSION.ROTATE", token, "NS", ns, "GRACE", "60000"},
            {"SESSION.DESTROY", "unknown", token, "ns", ns}};
  }

  Harness h{RegisterSession, RegisterCommand};
};

TEST_F(SessionUseTest, AnotherApplicationsTokenIsUnknown) {
  Create("blog");
  const std::string token = Create("shop");
  const std::string spent = Create("shop");
  h.Run("SESSION.POLICY", "shop", "SET", "on-reuse", "revoke");
  const std::string next = BulksIn(h.Run("SESSION.ROTATE", spent)).at(1);
  h.clock.Advance(600'000);
  const uint64_t records = h.Records();
  for (const std::string ns : {"blog", "nowhere"}) {
    for (const std::string& shown : {token, spent}) {
      const auto others = Commands(shown, ns);
      const auto unknown = Commands(std::string(kUnknown), ns);
      for (size_t i = 0; i < others.size(); ++i)
        EXPECT_EQ(h.Run(others[i]), h.Run(unknown[i])) << others[i][0];
    }
  }
  EXPECT_EQ(h.Records(), records) << "nothing slid, and nothing ended";
  EXPECT_NE(h.Run("SESSION.GET", next, "NS", "shop"), "$-1\r\n");
  EXPECT_NE(h.Run("SESSION.STATS", "shop").find(Bulk("reuse") + ":0\r\n"), std::string::npos);
}

TEST_F(SessionUseTest, ItsOwnTokenIsAnsweredAsWithoutNs) {
  const std::string token = Create("shop");
  const auto commands = Commands(token, "shop");
  EXPECT_EQ(BulksIn(h.Run(commands[0])).at(1), "shop");
  EXPECT_EQ(h.Run(commands[1]), ":2\r\n");
  EXPECT_EQ(h.Run(commands[2]), ":6\r\n");
  EXPECT_EQ(h.Run(commands[3]), ":1800000\r\n");
  EXPECT_EQ(BulksIn(h.Run(commands[4])).at(0), "token");
  EXPECT_EQ(h.Run(commands[5]), ":1\r\n");
  EXPECT_EQ(h.Run(commands[3]), kNoSuchSession);
}

// In calls of the earlier form, NS can still be the name of a field, or a token.
TEST_F(SessionUseTest, OldCallsKeepTheirMeaning) {
  const std::string token = Create("shop");
  EXPECT_EQ(h.Run("SESSION.INCR", token, "NS", "5"), ":5\r\n");
  EXPECT_EQ(h.Run("SESSION.INCR", token, "NS", "5", "NS", "shop"), ":10\r\n");
  EXPECT_EQ(h.Run("SESSION.SET", token, "DEL", "1", "NS"), ":4\r\n");
  EXPECT_EQ(h.Run("SESSION.DESTROY", "NS", token), ":1\r\n");
  EXPECT_EQ(h.Run("SESSION.DESTROY", "NS", "shop"), ":0\r\n");
}

TEST_F(SessionUseTest, AWrongNameIsRefused) {
  const std::string token = Create("shop");
  for (std::vector<std::string> words : Commands(token, "")) {
    const uint64_t records = h.Records();
    EXPECT_EQ(h.Run(words), "-ERR ns must not be empty\r\n") << words[0];
    EXPECT_EQ(h.Records(), records);
  }
  EXPECT_EQ(h.Run("SESSION.GET", token, "NS"), "-ERR NS needs a value\r\n");
  EXPECT_EQ(h.Run("SESSION.INCR", token, "n", "1", "NS"), "-ERR NS needs a value\r\n");
  EXPECT_EQ(h.Run("SESSION.INCR", token, "n", "1", "IN", "shop"),
            "-ERR unknown option 'IN', must be one of: NS, FOLLOW\r\n");
  EXPECT_EQ(h.Run("SESSION.TOUCH", token, "NS", std::string(256, 'x')),
            "-ERR ns has 256 bytes, must be 1 to 255\r\n");
}

// Clients route a logout by the slot of its tokens. The name of a namespace has no slot.
TEST_F(SessionUseTest, TheNameIsNoKey) {
  EXPECT_EQ(h.Run("COMMAND", "GETKEYS", "SESSION.DESTROY", "a", "b", "NS", "shop"),
            "*2\r\n" + Bulk("a") + Bulk("b"));
  EXPECT_EQ(h.Run("COMMAND", "GETKEYS", "SESSION.DESTROY", "a", "b", "c"),
            "*3\r\n" + Bulk("a") + Bulk("b") + Bulk("c"));
  EXPECT_EQ(h.Run("COMMAND", "GETKEYS", "SESSION.INCR", "a", "n", "1", "NS", "shop"),
            "*1\r\n" + Bulk("a"));
}

// The namespace of an ended token is unknown, so the policy of the named one applies.
TEST_F(SessionUseTest, ALogoutWaitsAsItsOwnApplicationSays) {
  h.Run("SESSION.POLICY", "shop", "SET", "ack", "replicas 1");
  Create("blog");
  const std::string token = Create("shop");
  const auto awaits = [&](const std::string& shown, const std::string& ns) {
    h.Run("SESSION.DESTROY", shown, "NS", ns);
    return h.last_outcome.awaits_replicas;
  };
  EXPECT_FALSE(awaits(token, "blog"));
  EXPECT_TRUE(awaits(token, "shop"));
  EXPECT_FALSE(awaits(token, "blog")) << "another application must not learn that it has ended";
  EXPECT_TRUE(awaits(std::string(kUnknown), "shop"));
}

}  // namespace
}  // namespace cloakroom
