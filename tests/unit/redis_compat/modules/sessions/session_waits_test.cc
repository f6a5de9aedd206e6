#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "store/cluster/logins/cross_shard_logins.h"
#include "store/cluster/logins/user_checks.h"
#include "tests/support/fake_cluster_control.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

/// A primary whose stale topology may not show that a namespace's sessions span several shards.
class StalePrimaryTest : public testing::Test {
 protected:
  StalePrimaryTest() {
    h.Run("SESSION.CREATE", "web", "ana");
    cluster.known.emplace();
    cluster.is_current = false;
    cluster.cross_shard = &logins;
    cluster.checks = &checks;
    h.server.control.cluster = &cluster;
  }

  FakeClusterControl cluster;
  Harness h{{RegisterAllModules}};
  ShardRpc rpc{{h.clock, h.shard}};
  CrossShardLogins logins{rpc, h.random, {}};
  UserChecks checks{rpc};
};

TEST_F(StalePrimaryTest, UserSessionCommandsTimeOutWithoutEffectIfTheTopologyIsStale) {
  const uint64_t records = h.Records();
  for (const auto& args :
       std::vector<std::vector<std::string>>{{"SESSION.LIST", "web", "ana"},
                                             {"SESSION.ENDED", "web", "ana"},
                                             {"SESSION.REVOKE", "web", "ana", "ALL"},
                                             {"SESSION.CREATE", "web", "ana", "MAX", "1", "EVICT"},
                                             {"USER.DELETE", "web", "ana"}}) {
    EXPECT_EQ(h.Run(args), "") << args[0];
    h.clock.Advance(kOtherShardMs);
    EXPECT_THAT(h.Run(args), testing::StartsWith("-TRYAGAIN")) << args[0];
  }
  EXPECT_THAT(h.Run("EVAL", "return redis.call('SESSION.REVOKE', 'web', 'ana', 'ALL')", "0"),
              testing::StartsWith("-TRYAGAIN"));
  EXPECT_EQ(h.Records(), records);
}

TEST_F(StalePrimaryTest, RevocationWaitsForACurrentTopologyButAPlainLoginDoesNot) {
  EXPECT_THAT(h.Run("SESSION.CREATE", "web", "ana"), testing::HasSubstr("token"));
  EXPECT_EQ(h.Run("SESSION.REVOKE", "web", "ana", "ALL"), "");
  cluster.is_current = true;
  EXPECT_EQ(h.Run("SESSION.REVOKE", "web", "ana", "ALL"), ":2\r\n");
}

}  // namespace
}  // namespace cloakroom
