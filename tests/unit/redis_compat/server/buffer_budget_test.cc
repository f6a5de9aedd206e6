// Tests which clients the default buffer limit throttles, rejects or disconnects.

#include <fmt/format.h>

#include "tests/unit/redis_compat/server/server_fixture.h"

namespace cloakroom {
namespace {

class BufferBudgetTest : public ServerTest {
 protected:
  static constexpr size_t kMb = size_t{1} << 20;

  /// Starts a server with a client buffer limit of about 22 MB, and stores `bytes` bytes at key
  /// "k".
  void StartWithValue(size_t bytes) {
    Start({{"maxmemory", "8mb"}, {"maxmemory-policy", "allkeys-lru"}});
    peer = Connect();
    Ask(peer, fmt::format("SETRANGE k {} x\r\n", bytes - 1));
    value_reply = Ask(peer, "GET k\r\n");
  }
  SimPeerPtr SlowReader(const std::string& requests) {
    SimPeerPtr slow = Connect();
    slow->window_bytes = 1000;
    slow->Send(requests);
    network.Settle();
    return slow;
  }
  void PassSeconds(int seconds) {
    for (int i = 0; i < 10 * seconds; ++i) network.Pass(100);
  }
  size_t Used() { return server->iteration().client_memory().budget().used(); }

  SimPeerPtr peer;
  std::string value_reply;
};

TEST_F(BufferBudgetTest, SlowReadersAreThrottledWithoutLosingReplies) {
  StartWithValue(50'000);
  std::vector<SimPeerPtr> readers(10);
  for (SimPeerPtr& slow : readers) slow = SlowReader(Times(200, "GET k\r\n"));
  PassSeconds(3);
  EXPECT_LT(Used(), 16 * kMb);
  EXPECT_EQ(Ask(peer, "SET a b\r\nDBSIZE\r\n"), "+OK\r\n:2\r\n");
  for (const SimPeerPtr& slow : readers) {
    slow->window_bytes = SIZE_MAX;
    EXPECT_TRUE(Ask(slow, "PING\r\n") == Times(200, value_reply) + "+PONG\r\n");
  }
  EXPECT_EQ(Used(), 0U);
}

TEST_F(BufferBudgetTest, MaxmemoryClientsZeroMeansUnlimited) {
  StartWithValue(50'000);
  EXPECT_TRUE(Ask(peer, "CONFIG GET maxmemory-clients\r\n").ends_with("auto\r\n"));
  Ask(peer, "CONFIG SET maxmemory-clients 0 maxmemory-policy noeviction\r\n");
  SlowReader(Times(800, "GET k\r\n"));
  EXPECT_GT(Used(), 35 * kMb);
}

// Many client libraries read nothing until they have written the whole pipeline.
TEST_F(BufferBudgetTest, PipelineIsReadCompletelyEvenIfTheClientReadsNoReplies) {
  StartWithValue(1);
  const std::string echo = "*2\r\n$4\r\nECHO\r\n$50000\r\n" + std::string(50'000, 'e') + "\r\n";
  const SimPeerPtr slow = SlowReader(Times(1000, echo));
  EXPECT_GE(server->iteration().counters().net_input_bytes, 1000 * echo.size());
  slow->window_bytes = SIZE_MAX;
  EXPECT_EQ(Ask(slow, "PING\r\n").size(), 1000 * 50'010U + 7);
}

TEST_F(BufferBudgetTest, LargeConcurrentPipelinesAllComplete) {
  StartWithValue(1);
  const std::string pipeline =
      Times(500, "*2\r\n$4\r\nECHO\r\n$50000\r\n" + std::string(50'000, 'e') + "\r\n");
  std::vector<SimPeerPtr> writers(3);
  for (SimPeerPtr& writer : writers) {
    writer = Connect();
    writer->window_bytes = 1000;
  }
  for (const SimPeerPtr& writer : writers) writer->Send(pipeline);
  for (int step = 0; step < 50; ++step) {
    network.Pass(100);
    std::erase_if(writers, [&](const SimPeerPtr& writer) {
      if (!writer->to_server.empty()) return false;
      writer->window_bytes = SIZE_MAX;
      EXPECT_EQ(Ask(writer, "PING\r\n").size(), 500 * 50'010U + 7);
      return true;
    });
  }
  EXPECT_EQ(writers.size(), 0U);
}

TEST_F(BufferBudgetTest, TransactionGetsItsReplyDespiteOtherSlowReaders) {
  StartWithValue(kMb);
  for (int i = 0; i < 4; ++i) SlowReader(Times(20, "GET k\r\n"));
  EXPECT_TRUE(Ask(peer, "MULTI\r\n" + Times(10, "GET k\r\n") + "GETDEL k\r\nEXEC\r\n")
                  .ends_with(Times(11, value_reply)));
}

TEST_F(BufferBudgetTest, LargePublishedMessageReachesAllFastSubscribers) {
  StartWithValue(1);
  std::vector<SimPeerPtr> subscribers(40);
  for (SimPeerPtr& each : subscribers) {
    each = Connect();
    Ask(each, "SUBSCRIBE c\r\n");
  }
  Ask(peer, "*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$900000\r\n" + std::string(900'000, 'm') + "\r\n");
  for (const SimPeerPtr& each : subscribers) EXPECT_GT(each->Take().size(), 900'000U);
}

TEST_F(BufferBudgetTest, LargePublishedMessagesShareOneBufferAndStayInOrder) {
  StartWithValue(1);
  std::vector<SimPeerPtr> subscribers(100);
  for (SimPeerPtr& each : subscribers) {
    each = SlowReader("SUBSCRIBE c\r\n");
    each->Take();
  }
  const size_t subscriptions = Used();
  std::string expected;
  for (const std::string& text : {Times(150'000, "1234567"), Times(1, "x"), Times(99'000, "y")}) {
    const std::string args = fmt::format("$1\r\nc\r\n${}\r\n{}\r\n", text.size(), text);
    EXPECT_EQ(Ask(peer, "*3\r\n$7\r\nPUBLISH\r\n" + args), ":100\r\n");
    expected += "*3\r\n$7\r\nmessage\r\n" + args;
  }
  EXPECT_LT(Used(), 8 * kMb);
  for (const SimPeerPtr& each : subscribers) {
    each->window_bytes = SIZE_MAX;
    EXPECT_TRUE(Ask(each, "PING\r\n").starts_with(expected));
  }
  EXPECT_EQ(Used(), subscriptions);
}

TEST_F(BufferBudgetTest, SharedMessageIsNotSentBeforeTheLogIsSynced) {
  StartWithValue(1);
  Stream& stream = server->iteration().client_memory().Largest()->stream();
  StringPool pool;
  OutputBuffer output;
  output.HoldFrom(0, AckLevel::kDisk, 1);
  output.AppendShared({.bytes = "message"});
  output.Writer(pool) += " next";
  EXPECT_EQ(output.Flush(stream, pool, [](AckLevel, uint64_t) { return false; }), 0U);
  EXPECT_TRUE(output.held());
  output.Flush(stream, pool, [](AckLevel, uint64_t) { return true; });
  EXPECT_FALSE(output.held());
  EXPECT_EQ(peer->Take(), "message next");
}

TEST_F(BufferBudgetTest, LargeReplyWaitsUntilAStuckClientIsDisconnected) {
  StartWithValue(kMb);
  const std::string mget = "MGET" + Times(25, " k") + "\r\n";
  const SimPeerPtr stuck = SlowReader(mget);
  EXPECT_EQ(Ask(peer, mget).size(), 0U);
  PassSeconds(3);
  EXPECT_TRUE(stuck->closed);
  EXPECT_TRUE(peer->Take() == "*25\r\n" + Times(25, value_reply));
}

TEST_F(BufferBudgetTest, LargeConcurrentRequestsCompleteWithinTheBufferLimit) {
  StartWithValue(1);
  const std::string half(500'000, 'v');
  std::vector<SimPeerPtr> writers(80);
  for (SimPeerPtr& writer : writers) {
    writer = Connect();
    Ask(writer, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1000000\r\n" + half);
  }
  EXPECT_LT(Used(), 32 * kMb);
  for (const SimPeerPtr& writer : writers) writer->Send(half + "\r\n");
  network.Settle();
  for (const SimPeerPtr& writer : writers) EXPECT_EQ(writer->Take(), "+OK\r\n");
}

TEST_F(BufferBudgetTest, OomErrorIsNeverReturnedForAWriteThatWasExecuted) {
  StartWithValue(kMb);
  const std::string reads =
      "local s, t = redis.call('get', 'k'), {} for i = 1, 99 do t[i] = s end return t\" 0\r\n";
  EXPECT_TRUE(Ask(peer, "EVAL \"" + reads).starts_with("-OOM"));
  EXPECT_EQ(Ask(peer, "EVAL \"redis.call('incr', 'n') " + reads).size(), 0U);
  EXPECT_TRUE(peer->closed);
  EXPECT_EQ(Ask(Connect(), "GET n\r\n"), "$1\r\n1\r\n");
}

// No part of a discarded request may be parsed as a command, however its bytes are split up.
TEST_F(BufferBudgetTest, OversizedRequestIsDiscardedWithoutBreakingTheProtocol) {
  process.free_bytes = kMb;
  StartWithValue(1);
  std::string replies =
      Ask(peer, "MULTI\r\n*4\r\n$4\r\nMSET\r\n$600000\r\n" + Times(99'999, "PING\r\n"));
  for (const char byte : std::string("PING\r\n\r\n$0\r\n\r\n$10\r\n*1\r\nPING\r\n\r\nEXEC\r\n"))
    replies += Ask(peer, std::string(1, byte));
  EXPECT_TRUE(
      replies.starts_with("+OK\r\n-OOM request is larger than the available memory\r\n-EXECABORT"))
      << replies;
  EXPECT_EQ(Used(), 0U);
}

TEST_F(BufferBudgetTest, BufferLimitDisconnectsOnlySlowSubscribers) {
  StartWithValue(1);
  const SimPeerPtr fast = Connect();
  Ask(fast, "SUBSCRIBE c\r\n");
  for (int i = 0; i < 10; ++i) SlowReader("SUBSCRIBE c\r\n");
  for (int i = 0; i < 300; ++i) {
    Ask(peer, "*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$100000\r\n" + std::string(100'000, "mn"[i % 2]) +
                  "\r\n");
    ASSERT_GT(fast->Take().size(), 100'000U);
    ASSERT_LT(Used(), 24 * kMb);
  }
}

TEST_F(BufferBudgetTest, CgroupMemoryLimitRejectsWritesWithoutEvictingKeys) {
  process.cgroup_bytes = 8 * kMb;
  Start({{"maxmemory-policy", "allkeys-lru"}});
  peer = Connect();
  process.allocated_bytes += 3'000'000;
  EXPECT_EQ(Ask(peer, "SETRANGE a 3000000 x\r\n"), ":3000001\r\n");
  EXPECT_TRUE(Ask(peer, "SETRANGE b 3000000 x\r\n").starts_with("-OOM"));
  EXPECT_EQ(Ask(peer, "DEL a\r\n"), ":1\r\n");
}

}  // namespace
}  // namespace cloakroom
