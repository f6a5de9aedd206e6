#include "client/cli/cluster/cluster_report.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/cli/cluster/cluster_secret.h"

namespace cloakroom {
namespace {

using testing::HasSubstr;

constexpr const char* kStatus = R"({
  "cluster": "00000000000000c7", "version": 12, "self": "a1c0", "voters": ["a1c0", "b2"],
  "nodes": [
    {"id": "a1c0", "host": "10.0.0.1", "port": 6379, "cluster_client_port": 7379,
     "cluster_port": 16379, "role": "primary", "voter": true, "in_step": true, "silent_ms": 0,
     "newest": 1234},
    {"id": "a1d0", "host": "::1", "port": 6380, "cluster_client_port": 7380, "cluster_port": 16380,
     "role": "replica", "voter": true, "in_step": false, "silent_ms": 9999, "newest": 1200},
    {"id": "b2", "host": "db", "port": 6379, "cluster_client_port": 7379, "cluster_port": 16379,
     "role": "witness", "voter": false, "in_step": false, "silent_ms": 61000, "newest": 0},
    {"id": "c3", "host": "new", "port": 1, "role": "spare", "silent_ms": null}],
  "shards": [{"id": 0, "epoch": 4, "primary": "a1c0"}, {"id": 1, "epoch": 1, "primary": null}],
  "warnings": ["Node db:6379 has been silent for 61 s"]})";

TEST(ClusterReportTest, TablesAreForPeople) {
  EXPECT_EQ(ClusterTables(ReadClusterReport(kStatus).value()),
            "cluster 00000000000000c7, version 12\n"
            "\n"
            "node           id    role     shard  votes  in step  silent for   newest record\n"
            "10.0.0.1:6379  a1c0  primary  -      yes    yes      -            1234\n"
            "[::1]:6380     a1d0  replica  -      yes    no       9999 ms      1200\n"
            "db:6379        b2    witness  -      no     -        61 s         -\n"
            "new:1          c3    spare    -      no     -        never heard  -\n"
            "\n"
            "shard  epoch  primary        slots  weight\n"
            "0      4      10.0.0.1:6379  0      1\n"
            "1      1      none           0      1\n"
            "\n"
            "warning: Node db:6379 has been silent for 61 s\n");
}

TEST(ClusterReportTest, HoldingsAreShownOnceFriendsAreSeparate) {
  const auto tables = [](const std::string& shards) {
    return ClusterTables(
        ReadClusterReport(R"({"cluster": "c", "shards": [)" + shards + "]}").value());
  };
  const std::string of_old_server = tables(R"({"id": 0, "slots": 16384})");
  EXPECT_THAT(of_old_server, testing::EndsWith("slots  weight\n0      0      none     16384  1\n"));
  EXPECT_EQ(tables(R"({"id": 0, "slots": 16384, "friend_slots": 16384, "dedicated": null})"),
            of_old_server);
  EXPECT_THAT(tables(R"({"id": 0, "slots": 16384, "friend_slots": 0, "dedicated": null},
                        {"id": 1, "slots": 0, "friend_slots": 16384, "dedicated": "friends"})"),
              testing::EndsWith(
                  "shard  epoch  primary  slots  weight  friend slots  holds\n"
                  "0      0      none     16384  1       0             keys, sessions, users\n"
                  "1      0      none     0      1       16384         friends (dedicated)\n"));
}

TEST(ClusterReportTest, ANodeWithoutAClusterHasOnlyWarnings) {
  const auto report = ReadClusterReport(R"({"cluster": null, "warnings": ["found one"]})");
  EXPECT_TRUE(report->cluster.empty());
  EXPECT_EQ(ClusterTables(*report), "warning: found one\n");
}

// A server of another version may leave things out, or have other types.
TEST(ClusterReportTest, AnythingButAnObjectIsAnError) {
  for (const char* text : {"", "[]", "7", "{", "OK"})
    EXPECT_FALSE(ReadClusterReport(text).has_value()) << text;
  const auto report = ReadClusterReport(
      R"({"cluster": 7, "version": -1, "nodes": [3, {"port": 70000, "voter": "yes"}],
          "shards": {"id": 1}, "warnings": 5})");
  ASSERT_TRUE(report.has_value());
  ASSERT_EQ(report->nodes.size(), 1U);
  EXPECT_EQ(report->nodes[0].port, 0);
  EXPECT_TRUE(report->shards.empty() && report->warnings.empty() && report->cluster.empty());
}

TEST(ClusterReportTest, PeopleNameANodeByItsAddressOrId) {
  const ClusterReport report = ReadClusterReport(kStatus).value();
  const auto named = [&report](std::string_view name) {
    const Result<ClusterReport::Node> node = NodeNamed(report, name);
    return node ? node->id : node.error().message;
  };
  EXPECT_EQ(named("10.0.0.1:6379"), "a1c0");
  EXPECT_EQ(named("[::1]:6380"), "a1d0");
  EXPECT_EQ(named("A1C"), "a1c0");
  EXPECT_EQ(named("b2"), "b2");
  EXPECT_THAT(named("a1"), HasSubstr("more than one node of the cluster is called \"a1\""));
  for (const char* name : {"", "10.0.0.1", "10.0.0.1:16379", "zz"})
    EXPECT_THAT(named(name), HasSubstr("no node of the cluster is called")) << name;
}

TEST(ClusterReportTest, ASecretIsBase64Url) {
  std::array<unsigned char, kClusterSecretBytes> bytes{};
  EXPECT_EQ(ClusterSecretText(bytes), std::string(43, 'A'));
  bytes.fill(0xFF);
  EXPECT_EQ(ClusterSecretText(bytes), std::string(42, '_') + "8");
}

TEST(ClusterReportTest, ADeeplyNestedReplyIsRejected) {
  const std::string nested = std::string(200'000, '[') + std::string(200'000, ']');
  EXPECT_FALSE(ReadClusterReport(R"({"cluster":)" + nested + "}"));
}

}  // namespace
}  // namespace cloakroom
