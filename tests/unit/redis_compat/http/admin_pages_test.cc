#include "redis_compat/http/admin_pages.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/fake_cluster_control.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

using testing::HasSubstr;

class AdminPagesTest : public testing::Test {
 protected:
  HttpResponse Get(const std::string& path, const std::string& method = "GET") {
    HttpRequest request;
    request.method = method;
    request.path = path;
    return pages.Answer(request);
  }
  /// The value of a metric with these labels in a page, or "none".
  static std::string ValueOf(const std::string& text, const std::string& series) {
    const size_t at = text.find("\ncloakroom_" + series + " ");
    if (at == text.npos) return "none";
    const size_t from = at + series.size() + std::string_view("\ncloakroom_ ").size();
    return text.substr(from, text.find('\n', from) - from);
  }
  /// The metrics as of now.
  std::string Metrics() {
    h.clock.Advance(AdminPages::kPageAgeMaxUs / 1000 + 1);
    h.shard.BeginIteration();
    return Get("/metrics").body;
  }
  /// Checks that /readyz says 503 and `why`.
  void ExpectNotReady(const std::string& why) {
    const HttpResponse response = Get("/readyz");
    EXPECT_EQ(response.status, 503);
    EXPECT_THAT(response.body, HasSubstr(why));
    EXPECT_EQ(ValueOf(Metrics(), "ready"), "0");
    EXPECT_EQ(Get("/healthz").status, 200) << "the process works";
  }

  Harness h{RegisterSession, RegisterStrings, RegisterKeys};
  AdminPages pages{h.clock, h.server.control, h.dispatcher};
};

TEST_F(AdminPagesTest, HasThreePagesToRead) {
  EXPECT_EQ(Get("/healthz").body, "ok\n");
  EXPECT_EQ(Get("/readyz").body, "ok\n");
  EXPECT_EQ(Get("/metrics").content_type, "text/plain; version=0.0.4; charset=utf-8");
  EXPECT_EQ(Get("/metrics", "HEAD").status, 200);
  EXPECT_EQ(Get("/").status, 404);
  EXPECT_EQ(Get("/metrics/").status, 404);
  const HttpResponse refused = Get("/readyz", "POST");
  EXPECT_EQ(refused.status, 405);
  EXPECT_EQ(refused.allow, "GET, HEAD");
}

TEST_F(AdminPagesTest, IsNotReadyWhileItLoadsOrStops) {
  h.shard.set_loading(true);
  h.server.persisted.loading = true;
  h.server.persisted.loaded_bytes = 7;
  h.server.persisted.total_bytes = 10;
  ExpectNotReady("loading the data: 7 of 10 bytes");
  h.server.persisted.loading = false;
  ExpectNotReady("receiving the data of its primary");
  h.shard.set_loading(false);
  h.server.counted.stopping = true;
  ExpectNotReady("stopping");
}

TEST_F(AdminPagesTest, AReplicaIsReadyAsLongAsItMayBeReadFrom) {
  h.server.replicated.is_replica = true;
  h.shard.BeginFollowing();
  ExpectNotReady("no data yet");
  h.server.replicated.link = ReplicationStatus::Link::kConnected;
  EXPECT_EQ(Get("/readyz").status, 200) << "the primary may have no data either";
  h.dispatcher.gate().role_limits().lag = {.behind_ms = 900, .max_ms = 800, .cut_off = false};
  ExpectNotReady("900 ms behind its primary, and replica-max-lag is 800");
  h.dispatcher.gate().role_limits().lag = {.behind_ms = 900, .max_ms = 0, .cut_off = true};
  ExpectNotReady("replica-serve-stale-data is no");
  h.dispatcher.gate().role_limits().lag = {.behind_ms = 900, .max_ms = 0, .cut_off = false};
  EXPECT_EQ(Get("/readyz").status, 200);
  h.dispatcher.gate().role_limits().lag = {.behind_ms = 900, .max_ms = 800, .cut_off = false};
  h.shard.EndFollowing();  // promoted
  EXPECT_EQ(Get("/readyz").status, 200);
}

TEST_F(AdminPagesTest, AHungOrFullDiskIsNamed) {
  h.server.persisted.disk_state = DiskState::kHung;
  ExpectNotReady("the disk is hung");
  EXPECT_EQ(ValueOf(Metrics(), "disk_hung"), "1");
  h.server.persisted.disk_state = DiskState::kFull;
  EXPECT_EQ(Get("/readyz").status, 200) << "a primary still serves reads and logouts";
  h.shard.BeginFollowing();
  ExpectNotReady("the disk is full");
  EXPECT_EQ(ValueOf(Metrics(), "disk_full"), "1");
}

// A spare follows nobody, so alerts must not take it for a replica that has lost its primary.
TEST_F(AdminPagesTest, InAClusterItTellsWhatTheNodeKnows) {
  FakeClusterControl cluster;
  h.server.control.cluster = &cluster;
  h.server.replicated.is_replica = true;
  h.shard.BeginFollowing();
  cluster.known.emplace();
  cluster.health.shards = {{.id = 0, .is_served = true, .replicas_in_sync = 2}, {.id = 3}};
  EXPECT_EQ(Get("/readyz").status, 200);
  const std::string text = Metrics();
  EXPECT_EQ(ValueOf(text, "primary_link_up"), "none");
  EXPECT_EQ(ValueOf(text, "cluster_shards_without_primary"), "1");
  EXPECT_EQ(ValueOf(text, "cluster_copies_in_step{shard=\"0\"}"), "2");
  cluster.health.why_not_ready = "cut off";
  ExpectNotReady("cut off");
}

TEST_F(AdminPagesTest, TellsOfSessionsByNamespace) {
  h.Run("SESSION.CREATE", "web", "ana");
  h.Run("SESSION.CREATE", "web", "bob");
  h.Run("SESSION.ANON", "web", "IDLE", "60");
  h.Run("SESSION.REVOKE", "web", "bob", "ALL");
  h.Run("SESSION.ANON", "bl\"og");
  std::string text = Metrics();
  EXPECT_EQ(ValueOf(text, "sessions{namespace=\"web\"}"), "2");
  EXPECT_EQ(ValueOf(text, "sessions{namespace=\"bl\\\"og\"}"), "1");
  EXPECT_EQ(ValueOf(text, "anonymous_sessions{namespace=\"web\"}"), "1");
  EXPECT_EQ(ValueOf(text, "sessions_created_total{namespace=\"web\"}"), "3");
  EXPECT_EQ(ValueOf(text, "sessions_ended_total{namespace=\"web\",reason=\"revoked\"}"), "1");
  h.clock.Advance(60'000);
  text = Metrics();
  EXPECT_EQ(ValueOf(text, "sessions{namespace=\"web\"}"), "1");
}

// There can be any number of namespaces, and each costs Prometheus some series.
TEST_F(AdminPagesTest, ListsALimitedNumberOfNamespaces) {
  for (int i = 0; i < 150; ++i) h.Run("SESSION.ANON", "n" + std::to_string(i));
  const std::string text = Metrics();
  size_t listed = 0;
  for (size_t at = 0; (at = text.find("\ncloakroom_sessions{", at)) != text.npos; ++at) ++listed;
  EXPECT_EQ(listed, 100U);  // and `default` is there from the start
  EXPECT_EQ(ValueOf(text, "namespaces"), "151");
}

TEST_F(AdminPagesTest, CountsErrorsByWordsThatScriptsCannotAddTo) {
  h.dispatcher.meter().CountError("-OOM command not allowed\r\n");
  h.dispatcher.meter().CountError("-OOPS of a script\r\n");
  h.dispatcher.meter().CountError("-AHA of a script\r\n");
  h.dispatcher.meter().CountError("-BLOCKED the user is blocked\r\n");
  const std::string text = Metrics();
  EXPECT_EQ(ValueOf(text, "errors_total{error=\"BLOCKED\"}"), "1");
  EXPECT_EQ(ValueOf(text, "errors_total{error=\"OOM\"}"), "1");
  EXPECT_EQ(ValueOf(text, "errors_total{error=\"MISCONF\"}"), "0")
      << "an alert needs the value before the first error";
  EXPECT_EQ(ValueOf(text, "errors_total{error=\"other\"}"), "2");
  EXPECT_EQ(text.find("OOPS"), text.npos);
}

TEST_F(AdminPagesTest, PeersThatAskAllTheTimeGetTheSamePage) {
  const std::string first = Metrics();
  h.Run("SET", "k", "v");
  EXPECT_EQ(Get("/metrics").body, first);
  EXPECT_EQ(ValueOf(Metrics(), "keys{db=\"0\"}"), "1");
}

// Prometheus refuses a page with a line that it cannot read, and warns of values that are there
// twice.
TEST_F(AdminPagesTest, EachMetricIsDescribedAndEachValueIsThereOnce) {
  h.Run("SESSION.CREATE", "web", "ana");
  h.server.replicated.is_replica = true;
  h.server.replicated.lag_ms = 1500;
  h.server.replicated.newest = 9;
  h.server.replicated.replicas = {{.host = "10.0.0.2", .port = 6379, .applied = 4},
                                  {.host = "10.0.0.2", .port = 6379, .applied = 7}};
  const std::string text = Metrics();
  EXPECT_TRUE(text.ends_with('\n'));
  EXPECT_EQ(ValueOf(text, "replica_behind_records{replica=\"10.0.0.2:6379\"}"), "5");
  EXPECT_EQ(ValueOf(text, "replica_lag_seconds"), "1.5");
  std::set<std::string> series;
  std::string name;
  std::string type;
  for (size_t from = 0, to = 0; (to = text.find('\n', from)) != text.npos; from = to + 1) {
    const std::string line = text.substr(from, to - from);
    if (line.starts_with("# HELP ")) continue;
    if (line.starts_with("# TYPE ")) {
      name = line.substr(7, line.rfind(' ') - 7);
      type = line.substr(line.rfind(' ') + 1);
      EXPECT_TRUE(series.insert(name + " is described").second) << name;
      EXPECT_EQ(name.ends_with("_total"), type == "counter") << name;
      continue;
    }
    EXPECT_TRUE(line.starts_with(name)) << line;
    EXPECT_TRUE(series.insert(line.substr(0, line.rfind(' '))).second) << line;
  }
}

}  // namespace
}  // namespace cloakroom
