#include "redis_compat/config/tls_settings.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "redis_compat/config/cluster_settings.h"
#include "redis_compat/config/config.h"
#include "store/base/check.h"

namespace cloakroom {
namespace {

Settings WithTlsPort(const std::vector<std::vector<std::string>>& lines) {
  Config config;
  CHECK(config.Direct(std::vector<std::string>{"tls-port", "7000"}).has_value());
  for (const std::vector<std::string>& line : lines) CHECK(config.Direct(line).has_value());
  return config.settings();
}

// A Sentinel and a primary that hands over connect to this port, as they would to their primary.
TEST(TlsSettingsTest, AReplicaAnnouncesThePortOfWhatItSpeaks) {
  EXPECT_EQ(ReplicationPortOf(WithTlsPort({})), 6379);
  EXPECT_EQ(ReplicationPortOf(WithTlsPort({{"tls-replication", "yes"}})), 7000);
  EXPECT_EQ(ReplicationPortOf(WithTlsPort({{"port", "0"}})), 7000);
}

TEST(TlsSettingsTest, AClusterWithTlsCountsItsPortsFromTheTlsPort) {
  EXPECT_EQ(ClusterPortOf(WithTlsPort({})), 16379);
  for (const Settings& each :
       {WithTlsPort({{"port", "0"}}), WithTlsPort({{"tls-cluster", "yes"}})}) {
    EXPECT_EQ(ClusterPortOf(each), 17000);
    EXPECT_EQ(ClusterClientPortOf(each), 8000);
  }
}

// Such a server has no certificate, and has always replicated and copied out in the clear.
TEST(TlsSettingsTest, AUnixSocketAloneAsksForNoTls) {
  const Settings settings = WithTlsPort({{"port", "0"}, {"tls-port", "0"}});
  EXPECT_FALSE(ReplicatesWithTls(settings));
  EXPECT_TRUE(CheckCopyOutTls(settings, false).has_value());
}

}  // namespace
}  // namespace cloakroom
