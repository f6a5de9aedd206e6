#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

using ArgList = std::vector<std::string>;

class ReplicationFamilyTest : public testing::Test {
 protected:
  void AddReplica(uint16_t port, bool online) {
    h.server.replicated.replicas.push_back({.host = "10.0.0.2",
                                            .port = port,
                                            .online = online,
                                            .waits = false,
                                            .applied = 1,
                                            .since_contact_s = 0});
  }
  Harness h{{RegisterReplication, RegisterTransactions}};
};

// Scripts that switch primaries compare these errors.
TEST_F(ReplicationFamilyTest, AnImpossibleFailoverGetsTheErrorOfRedis) {
  EXPECT_EQ(h.Run("FAILOVER", "ABORT"), "-ERR No failover in progress.\r\n");
  EXPECT_EQ(h.Run("FAILOVER", "FORCE"), "-ERR FAILOVER requires connected replicas.\r\n");
  AddReplica(7001, true);
  AddReplica(7002, false);
  for (const auto& words :
       {ArgList{"FAILOVER", "TO", "10.0.0.2"}, ArgList{"FAILOVER", "TIMEOUT"},
        ArgList{"FAILOVER", "ABORT", "TIMEOUT", "5"},
        ArgList{"FAILOVER", "TIMEOUT", "5", "TIMEOUT", "6"}, ArgList{"FAILOVER", "NOW"}})
    EXPECT_EQ(h.Run(words), "-ERR syntax error\r\n");
  EXPECT_EQ(h.Run("FAILOVER", "TIMEOUT", "x"), "-ERR value is not an integer or out of range\r\n");
  EXPECT_EQ(h.Run("FAILOVER", "TIMEOUT", "0"), "-ERR FAILOVER timeout must be greater than 0\r\n");
  const char* const kForce =
      "-ERR FAILOVER with force option requires both a timeout and target HOST and IP.\r\n";
  EXPECT_EQ(h.Run("FAILOVER", "FORCE", "TIMEOUT", "5"), kForce);
  EXPECT_EQ(h.Run("FAILOVER", "TO", "10.0.0.2", "7001", "FORCE"), kForce);
  const char* const kNoReplica = "-ERR FAILOVER target HOST and PORT is not a replica.\r\n";
  EXPECT_EQ(h.Run("FAILOVER", "TO", "10.0.0.2", "7003"), kNoReplica);
  EXPECT_EQ(h.Run("FAILOVER", "TO", "10.0.0.2", "72537"), kNoReplica)
      << "its lower 16 bits are 7001";
  EXPECT_EQ(h.Run("FAILOVER", "TO", "10.0.0.2", "7002"),
            "-ERR FAILOVER target replica is not online.\r\n");
  EXPECT_TRUE(h.server.failovers.empty());
  h.server.replicated.is_replica = true;
  EXPECT_EQ(h.Run("FAILOVER"), "-ERR FAILOVER is not valid when server is a replica.\r\n");
}

// The time limit of a WAIT that has failed is not that of the next one.
TEST_F(ReplicationFamilyTest, EachWaitHasItsOwnLimit) {
  EXPECT_EQ(h.Run("WAIT", "1", "0"), "");
  EXPECT_GT(h.client().wait.until_ms, h.shard.steady() + INT32_MAX);
  h.server.replicated.is_replica = true;
  EXPECT_EQ(h.Run("WAIT", "1", "0").substr(0, 4), "-ERR");
  h.server.replicated.is_replica = false;
  EXPECT_EQ(h.Run("WAIT", "1", "100"), "");
  EXPECT_EQ(h.client().wait.until_ms, h.shard.steady() + 100);
}

// An empty host would otherwise end the replication.
TEST_F(ReplicationFamilyTest, AnInvalidHostIsRefused) {
  EXPECT_EQ(h.Run("REPLICAOF", "caf\xE9", "6379"), "-ERR Invalid master host: it is not UTF-8\r\n");
  EXPECT_EQ(h.Run("REPLICAOF", "", "6379"), "-ERR Invalid master host: it is empty\r\n");
  EXPECT_FALSE(h.server.replicated.is_replica);
}

// The operator has solved the problem, and repeats the command.
TEST_F(ReplicationFamilyTest, ReplicaOfRestartsAReplicationThatHasStopped) {
  EXPECT_EQ(h.Run("REPLICAOF", "10.0.0.1", "7000"), "+OK\r\n");
  EXPECT_EQ(h.Run("REPLICAOF", "10.0.0.1", "7000"),
            "+OK Already connected to specified master\r\n");
  h.server.replicated.stopped = true;
  EXPECT_EQ(h.Run("REPLICAOF", "10.0.0.1", "7000"), "+OK\r\n");
}

// Valkey's Sentinel sends these in transactions.
TEST_F(ReplicationFamilyTest, RolesChangeWithinATransaction) {
  AddReplica(7001, true);
  for (const auto& words : {ArgList{"MULTI"}, ArgList{"FAILOVER"}, ArgList{"FAILOVER", "ABORT"},
                            ArgList{"SLAVEOF", "10.0.0.2", "7001"}})
    h.Run(words);
  EXPECT_EQ(h.Run("EXEC"), "*3\r\n+OK\r\n+OK\r\n+OK\r\n");
  EXPECT_EQ(h.server.failovers.size(), 1U);
  EXPECT_TRUE(h.server.replicated.is_replica);
}

TEST_F(ReplicationFamilyTest, FailoverBeginsOnceAndIsAborted) {
  AddReplica(7001, true);
  EXPECT_EQ(h.Run("FAILOVER", "TO", "10.0.0.2", "7001", "FORCE", "TIMEOUT", "500"), "+OK\r\n");
  ASSERT_EQ(h.server.failovers.size(), 1U);
  EXPECT_EQ(h.server.failovers[0].target, (PeerAddress{"10.0.0.2", 7001}));
  EXPECT_EQ(h.server.failovers[0].timeout_ms, 500);
  EXPECT_TRUE(h.server.failovers[0].forced);
  EXPECT_EQ(h.Run("FAILOVER"), "-ERR FAILOVER already in progress.\r\n");
  EXPECT_EQ(h.Run("REPLICAOF", "NO", "ONE"), "-ERR REPLICAOF not allowed while failing over.\r\n");
  EXPECT_EQ(h.Run("FAILOVER", "ABORT"), "+OK\r\n");
  EXPECT_EQ(h.Run("FAILOVER"), "+OK\r\n");
}

}  // namespace
}  // namespace cloakroom
