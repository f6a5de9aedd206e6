// Replies that are sent from the stored value, and messages to many subscribers.

#include <fmt/format.h>

#include "tests/unit/redis_compat/server/server_fixture.h"

namespace cloakroom {
namespace {

class LargeOutputTest : public ServerTest {
 protected:
  static std::string BulkOf(std::string_view text) {
    return fmt::format("${}\r\n{}\r\n", text.size(), text);
  }
  void StartWithValue(const Settings& options = {}) {
    Start(options);
    peer = Connect();
    ASSERT_EQ(Ask(peer, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n" + BulkOf(value)), "+OK\r\n");
  }
  SimPeerPtr SlowReader(const std::string& requests, size_t window_bytes = 1000) {
    SimPeerPtr slow = Connect();
    slow->window_bytes = window_bytes;
    slow->Send(requests);
    network.Settle();
    return slow;
  }
  std::string ReadAll(const SimPeerPtr& slow) {
    slow->window_bytes = SIZE_MAX;
    return Ask(slow, "PING\r\n");
  }
  ClientMemory& Memory() { return server->iteration().client_memory(); }

  const std::string value = Times(30'000, "1234567");
  SimPeerPtr peer;
};

TEST_F(LargeOutputTest, ASlowReaderGetsTheValueAsItWasWhenItsCommandRan) {
  for (const std::string_view change :
       {"SET k new", "APPEND k end", "SETRANGE k 100000 changed", "DEL k", "FLUSHALL SYNC"}) {
    if (server == nullptr) StartWithValue();
    Ask(peer, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n" + BulkOf(value));
    const SimPeerPtr slow = SlowReader("ECHO a\r\nGET k\r\n");
    EXPECT_FALSE(Ask(peer, fmt::format("{}\r\n", change)).starts_with('-'));
    EXPECT_TRUE(ReadAll(slow) == "$1\r\na\r\n" + BulkOf(value) + "+PONG\r\n") << change;
  }
}

// The stream may stop in the header, in the value, in its line end, or just after one of them.
TEST_F(LargeOutputTest, TheReplyIsWholeWhereverTheStreamStops) {
  StartWithValue();
  const std::string expected = BulkOf(value) + ":1\r\n" + BulkOf(value) + "+PONG\r\n";
  for (const size_t end : {size_t{10}, BulkOf(value).size() - 4096, BulkOf(value).size()})
    for (size_t window = end - 4; window <= end + 2; ++window)
      EXPECT_TRUE(ReadAll(SlowReader("GET k\r\nEXISTS k\r\nGET k\r\n", window)) == expected)
          << window;
  EXPECT_EQ(Memory().budget().used(), 0U);
}

TEST_F(LargeOutputTest, EachCommandThatRepliesWithTheValueSendsItOnce) {
  StartWithValue();
  const std::string bulk = BulkOf(value);
  const std::pair<std::string, std::string> cases[] = {
      {"GETEX k EX 100", bulk},
      {"GETEX k EX 0", "-ERR invalid expire time in 'getex' command\r\n"},
      {"GETRANGE k 1 -2", BulkOf(value.substr(1, value.size() - 2))},
      {"SET k other NX GET", bulk},
      {"MULTI\r\nGET k\r\nEXEC", "+OK\r\n+QUEUED\r\n*1\r\n" + bulk},
      {"EVAL \"return #redis.call('GET', 'k')\" 0", ":210000\r\n"},
      {"CLIENT REPLY SKIP\r\nGET k", ""},
      {"COPY k c\r\nGETSET c new", ":1\r\n" + bulk},
      {"GETDEL k", bulk}};
  for (const auto& [request, reply] : cases)
    EXPECT_TRUE(Ask(peer, request + "\r\nPING\r\n") == reply + "+PONG\r\n") << request;
}

TEST_F(LargeOutputTest, AnInvalidationFollowsTheValue) {
  StartWithValue();
  Ask(peer, "HELLO 3\r\nCLIENT TRACKING ON\r\nSTRLEN k\r\n");
  EXPECT_TRUE(Ask(peer, "GETDEL k\r\n") ==
              BulkOf(value) + ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n");
}

// Each reader could become the only one to hold its value, so each is charged for it.
TEST_F(LargeOutputTest, AValueCountsAgainstEachReaderButAsMemoryOnlyOnce) {
  StartWithValue();
  std::vector<SimPeerPtr> readers(10);
  for (SimPeerPtr& slow : readers) slow = SlowReader("GET k\r\n");
  EXPECT_GT(Memory().budget().used(), 10 * value.size());
  EXPECT_LT(Memory().uncounted_bytes(), value.size());
  Ask(peer, "DEL k\r\n");
  EXPECT_GT(Memory().uncounted_bytes(), value.size());
  EXPECT_LT(Memory().uncounted_bytes(), 2 * value.size());
  for (const SimPeerPtr& slow : readers) ReadAll(slow);
  EXPECT_EQ(Memory().uncounted_bytes(), 0U);
}

TEST_F(LargeOutputTest, TheOutputLimitCountsASharedValue) {
  StartWithValue({{"client-output-buffer-limit", "normal 300000 0 0"}});
  EXPECT_FALSE(SlowReader("GET k\r\n")->closed);
  EXPECT_TRUE(SlowReader("GET k\r\nGET k\r\n")->closed);
}

TEST_F(LargeOutputTest, ABurstOfMessagesTakesOneWriteForEachSubscriber) {
  Start();
  std::vector<SimPeerPtr> subscribers(1000);
  for (SimPeerPtr& each : subscribers) Ask(each = Connect(), "SUBSCRIBE room\r\n");
  peer = Connect();
  const uint64_t writes = server->iteration().counters().writes;
  clock.Tick(150);  // about the time that each PUBLISH takes
  EXPECT_EQ(Ask(peer, Times(10, "PUBLISH room m\r\n")), Times(10, ":1000\r\n"));
  EXPECT_EQ(server->iteration().counters().writes - writes, subscribers.size() + 1);
}

}  // namespace
}  // namespace cloakroom
