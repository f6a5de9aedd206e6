// The errors of SESSION.* for invalid arguments. They name the argument and the valid values.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "tests/support/harness.h"
#include "tests/support/seeded_random.h"
#include "tests/unit/redis_compat/modules/raw_reply.h"

namespace cloakroom {
namespace {

constexpr std::string_view kForeignToken = "0123456789abcdefghijkl";

class SessionArgsTest : public ::testing::Test {
 protected:
  /// A refused command answers `error` and leaves no trace in the log.
  template <typename... Words>
  void ExpectRefused(std::string_view error, const Words&... words) {
    const uint64_t records = h.Records();
    EXPECT_EQ(h.Run(words...), "-" + std::string(error) + "\r\n");
    EXPECT_EQ(h.Records(), records);
  }

  Harness h{RegisterSession};
  const std::string token = BulksIn(h.Run("SESSION.CREATE", "shop", "ana")).at(1);
};

// Every malformed argument is named, and nothing changes.
TEST_F(SessionArgsTest, ErrorsNameTheArgument) {
  ExpectRefused("ERR wrong number of arguments for 'session.create' command", "SESSION.CREATE",
                "shop");
  ExpectRefused("ERR wrong number of arguments for 'session.incr' command", "SESSION.INCR", token,
                "n");
  ExpectRefused("ERR ns must not be empty", "SESSION.CREATE", "", "ana");
  ExpectRefused("ERR user must not be empty", "SESSION.CREATE", "shop", "");
  const std::string known = ", must be one of: IDLE, ABS, AUTHAT, AUTHAGE, MAX, META, FIELDS";
  ExpectRefused("ERR unknown option 'COLOUR'" + known, "SESSION.CREATE", "shop", "ana", "COLOUR",
                "red");
  ExpectRefused("ERR unknown option 'USER'" + known, "SESSION.CREATE", "shop", "ana", "USER",
                "bob");
  ExpectRefused("ERR unknown option '(redacted)'" + known, "SESSION.CREATE", "shop", "ana", token);
  ExpectRefused("ERR IDLE is given twice", "SESSION.CREATE", "shop", "ana", "IDLE", "1", "idle",
                "2");
  ExpectRefused("ERR IDLE needs a value", "SESSION.CREATE", "shop", "ana", "IDLE");
  ExpectRefused("ERR IDLE is not an integer or out of range, must be 1 to 315360000 seconds",
                "SESSION.CREATE", "shop", "ana", "IDLE", "1.5");
  ExpectRefused("ERR IDLE 0, must be 1 to 315360000 seconds", "SESSION.CREATE", "shop", "ana",
                "IDLE", "0");
  ExpectRefused("ERR ABS 315360001, must be 1 to 315360000 seconds", "SESSION.ANON", "shop", "ABS",
                "315360001");
  ExpectRefused("ERR IDLE -1, must be 1 to 315360000 seconds", "SESSION.TOUCH", token, "IDLE",
                "-1");
  ExpectRefused("ERR MAX 3 needs EVICT or REJECT", "SESSION.CREATE", "shop", "ana", "MAX", "3");
  ExpectRefused("ERR SINCE and UNCHANGED must be used together", "SESSION.SET", token, "SINCE",
                "1");
  ExpectRefused("ERR IFVER and SINCE cannot be used together", "SESSION.SET", token, "SINCE", "1",
                "UNCHANGED", "1", "a", "IFVER", "1");
  ExpectRefused("ERR FIELDS and NODATA cannot be used together", "SESSION.GET", token, "NODATA",
                "FIELDS", "1", "a");
  ExpectRefused("ERR NX and XX cannot be used together", "SESSION.PUT", "shop", kForeignToken,
                "ana", "NX", "XX");
  ExpectRefused("ERR token has 21 characters, must be 22 to 1024", "SESSION.PUT", "shop",
                kForeignToken.substr(1), "ana");
  ExpectRefused("ERR increment is not an integer or out of range", "SESSION.INCR", token, "n",
                "one");
  ExpectRefused("ERR ALL or HANDLE is required", "SESSION.REVOKE", "shop", "ana", "EXCEPT", token);
  ExpectRefused("ERR ALL and HANDLE cannot be used together", "SESSION.REVOKE", "shop", "ana",
                "ALL", "HANDLE", "0");
  const std::string_view cursor =
      "ERR invalid CURSOR, must be 0 or the cursor returned by the previous call";
  ExpectRefused(cursor, "SESSION.LIST", "shop", "ana", "CURSOR", "12");
  ExpectRefused(cursor, "SESSION.SCAN", "shop", "CURSOR", "x");
  ExpectRefused("ERR COUNT 0, must be 1 or more", "SESSION.LIST", "shop", "ana", "COUNT", "0");
  ExpectRefused("ERR unknown option 'GET', must be SET", "SESSION.POLICY", "shop", "GET");
  ExpectRefused(
      "ERR no policy 'colour', must be one of: idle, abs, anon-idle, anon-abs, max, on-limit, "
      "grace-ms, quantum-ms, tombstone, max-bytes, on-reuse, strict-login, ack, ack-timeout-ms, "
      "preset, max-sessions, max-memory, history, history-max, anon-unread, repeat-rotation",
      "SESSION.POLICY", "shop", "SET", "colour", "red");
  ExpectRefused("ERR max-bytes must be a number of bytes or a size such as 100mb, 1 to 67108864",
                "SESSION.POLICY", "shop", "SET", "max-bytes", "much");
  ExpectRefused("ERR MAX is given twice", "SESSION.POLICY", "shop", "SET", "max", "1", "MAX", "2");
  ExpectRefused("ERR max needs a value", "SESSION.POLICY", "shop", "SET", "max");
  ExpectRefused("ERR the value of ack is one argument: 'replicas 1'", "SESSION.POLICY", "shop",
                "SET", "ack", "replicas", "1");
}

// The error of a wrong count has the count and the number of words.
TEST_F(SessionArgsTest, AWrongCountSaysHowManyWordsCame) {
  ExpectRefused("ERR FIELDS 2 needs 4 words after it, got 3", "SESSION.SET", token, "FIELDS", "2",
                "a", "1", "b");
  ExpectRefused("ERR DEL 1 needs 1 word after it, got 0", "SESSION.SET", token, "DEL", "1");
  ExpectRefused("ERR UNCHANGED 3 needs 3 words after it, got 2", "SESSION.SET", token, "SINCE", "1",
                "UNCHANGED", "3", "a", "b");
  ExpectRefused("ERR HANDLE 2 needs 2 words after it, got 1", "SESSION.REVOKE", "shop", "ana",
                "HANDLE", "2", "h");
  ExpectRefused("ERR META 9223372036854775807 needs 18446744073709551614 words after it, got 1",
                "SESSION.SET", token, "META", "9223372036854775807", "a");
  ExpectRefused("ERR META -1, must be 0 or more", "SESSION.SET", token, "META", "-1");
  ExpectRefused("ERR unknown option 'b' after FIELDS 1, which takes 2 of the 4 words given",
                "SESSION.SET", token, "FIELDS", "1", "a", "1", "b", "2");
  ExpectRefused("ERR unknown option 'cart' after META 2, which takes 4 of the 6 words given",
                "SESSION.CREATE", "shop", "ana", "IDLE", "60", "META", "2", "agent", "Firefox",
                "FIELDS", "1", "cart", "3");
  ExpectRefused("ERR unknown option 'h2' after HANDLE 1, which takes 1 of the 2 words given",
                "SESSION.REVOKE", "shop", "ana", "HANDLE", "1", "h1", "h2");
}

// Programs read the limit, so it comes first. The rest is for people.
TEST_F(SessionArgsTest, TooBigNamesMaxBytes) {
  ExpectRefused(
      "TOOBIG 65536 bytes is the limit: session fields and meta too large (65537 bytes). Store "
      "less, or raise max-bytes with SESSION.POLICY",
      "SESSION.SET", token, "FIELDS", "1", "a", std::string(65'536, 'x'));
  h.Run("SESSION.POLICY", "shop", "SET", "max-bytes", "65537");
  EXPECT_EQ(h.Run("SESSION.SET", token, "FIELDS", "1", "a", std::string(65'536, 'x')), ":2\r\n");
}

// Random commands from valid words. Each refusal must have a reason and leave no trace.
TEST_F(SessionArgsTest, WhateverIsRefusedSaysWhy) {
  const std::vector<std::string> words = {"IDLE",
                                          "ABS",
                                          "AUTHAT",
                                          "MAX",
                                          "EVICT",
                                          "META",
                                          "FIELDS",
                                          "DEL",
                                          "UNCHANGED",
                                          "SINCE",
                                          "NX",
                                          "HANDLE",
                                          "IFVER",
                                          "USER",
                                          "GRACE",
                                          "REAUTH",
                                          "CURSOR",
                                          "CURRENT",
                                          "ALL",
                                          "NS",
                                          "SET",
                                          "NODATA",
                                          "0",
                                          "1",
                                          "2",
                                          "-1",
                                          "x",
                                          "",
                                          "shop",
                                          "ana",
                                          "9223372036854775807",
                                          token,
                                          "COUNT",
                                          "max",
                                          "idle",
                                          "preset",
                                          "1.5",
                                          "ack"};
  SeededRandom random(4);
  int refused = 0;
  for (int i = 0; i < 20'000; ++i) {
    const auto& commands = h.registry.commands();
    std::vector<std::string> line = {commands[random.Below(commands.size())]->full_name};
    for (uint64_t left = random.Below(9); left > 0; --left)
      line.push_back(words[random.Below(words.size())]);
    const uint64_t records = h.Records();
    const std::string reply = h.Run(line);
    if (!reply.starts_with("-ERR")) continue;
    ++refused;
    EXPECT_EQ(h.Records(), records);
    EXPECT_GT(reply.size(), std::string_view("-ERR syntax error\r\n").size()) << line[0];
    EXPECT_EQ(reply.find(token), std::string::npos) << reply;
  }
  EXPECT_GT(refused, 5000);
}

}  // namespace
}  // namespace cloakroom
