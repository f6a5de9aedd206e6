// Nodes of different versions forward to each other, so routes, forwarded bytes and merged replies
// must stay as the .txt files in this folder record them. After adding a command, run this test
// with CLOAKROOM_RECORD_ROUTES=1, and check that the files only gain lines.

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "tests/unit/redis_compat/routing/scripted_cluster.h"

namespace cloakroom {
namespace {

using RoutedRequest = ScriptedCluster::Request;

std::string BulkOf(std::string_view text) {
  return fmt::format("${}\r\n{}\r\n", text.size(), text);
}

std::string RespArrayOf(const std::vector<std::string>& elements) {
  return fmt::format("*{}\r\n{}", elements.size(), fmt::join(elements, ""));
}

std::string SessionAt(std::string_view handle, std::string_view time, ShardId at) {
  return RespArrayOf({BulkOf("handle"), BulkOf(handle), BulkOf(time), fmt::format(":{}\r\n", at)});
}

/// Fakes a shard's reply to a session command. Each shard reports one session of its own, and the
/// session "both", which appears to be moving between shards.
std::string AnswerSessions(ShardId shard, const RoutedRequest& request, bool differs) {
  const std::string& name = request[0];
  const std::string own = fmt::format("s{}", shard);
  const std::string_view time = name == "SESSION.ENDED" ? "ended" : "seen";
  std::string sessions =
      RespArrayOf({SessionAt(own, time, 10 + shard), SessionAt("both", time, 5)});
  if (name == "SESSION.LIST") return RespArrayOf({BulkOf(shard == 1 ? "0" : "5-" + own), sessions});
  if (name == "SESSION.ENDED") return sessions;
  if (name == "SESSION.SCAN")
    return RespArrayOf({BulkOf(shard == 0 ? "0" : std::to_string(100 * shard)),
                        fmt::format("*2\r\n:{}\r\n:7\r\n", 60 * shard), sessions});
  if (name == "SESSION.POLICY") return RespArrayOf({BulkOf("max"), BulkOf(differs ? "9" : "3")});
  if (name == "SESSION.NAMESPACES") return RespArrayOf({BulkOf("web"), BulkOf(own)});
  if (name == "SESSION.STATS") return fmt::format("*2\r\n$4\r\nlive\r\n:{}\r\n", shard + 1);
  if (name == "SESSION.PROVE") return shard == 2 && request[2] == "bound" ? ":1\r\n" : "$-1\r\n";
  if (name != "SESSION.CHECK") return fmt::format(":{}\r\n", shard + 1);
  std::vector<std::string> marks;
  for (const std::string& handle : request)
    if (handle.starts_with("s")) marks.emplace_back(handle == own ? ":77\r\n" : "$-1\r\n");
  return RespArrayOf(marks);
}

std::string AnswerAsShard(ShardId shard, const RoutedRequest& request, bool differs) {
  const std::string& name = request[0];
  if (name.starts_with("SESSION.")) return AnswerSessions(shard, request, differs);
  std::vector<std::string> keys;
  for (size_t i = 1; i < request.size(); ++i) keys.push_back(BulkOf(request[i]));
  const std::string own = BulkOf(fmt::format("k{}", shard));
  if (name == "MGET") return RespArrayOf(keys);
  if (name == "KEYS") return RespArrayOf({own});
  if (name == "RANDOMKEY") return shard == 1 ? own : "$-1\r\n";
  if (name == "MSET" || name.starts_with("FLUSH")) return "+OK\r\n";
  if (name == "SCRIPT" && request[1] == "KILL") return shard == 2 ? "+OK\r\n" : "-NOTBUSY\r\n";
  if (name == "WAITAOF" || name == "SCRIPT") return fmt::format("*2\r\n:1\r\n:{}\r\n", 2 - shard);
  // Each shard sets a different HyperLogLog register.
  if (name == "GET" && request[1].ends_with("hll"))
    return BulkOf(std::string("HYLL\1\0\0\0\0\0\0\0\0\0\0\x80", 16) + static_cast<char>(shard) +
                  "\x80\x7f" + static_cast<char>(0xfd - shard));
  if (name == "GET") return request[1] == "{c}text" ? own : "$-1\r\n";
  return fmt::format(":{}\r\n", shard + 1);
}

class RecordedRoutesTest : public testing::Test {
 protected:
  RecordedRoutesTest() { RegisterAllModules(registry); }

  /// Records how a pipeline is routed in each cluster setup. Semicolons separate the requests in
  /// `pipeline`, and commas separate the `setups`.
  void Record(const std::string& pipeline, const std::string& setups) {
    std::vector<RoutedRequest> requests;
    for (const auto request : absl::StrSplit(pipeline, "; "))
      requests.push_back(absl::StrSplit(request, ' '));
    // Group the cluster setups by the routing outcome that they produce.
    std::vector<std::pair<std::string, std::string>> outcomes;
    for (const auto& setup : RoutedRequest(absl::StrSplit(setups, ", "))) {
      const std::string outcome =
          ScriptedCluster(registry, absl::StrSplit(setup, ' '), AnswerAsShard).Run(requests);
      const auto same =
          std::ranges::find(outcomes, outcome, &decltype(outcomes)::value_type::first);
      if (same == outcomes.end())
        outcomes.emplace_back(outcome, setup);
      else
        same->second += ", " + setup;
    }
    recorded += pipeline + "\n";
    for (const auto& [outcome, its] : outcomes) recorded += fmt::format("  {}: {}\n", its, outcome);
  }

  void ExpectAsIn(const std::string& name) const {
    const std::string path = CLOAKROOM_SOURCE_DIR "/tests/unit/redis_compat/routing/" + name;
    if (std::getenv("CLOAKROOM_RECORD_ROUTES") != nullptr) std::ofstream(path) << recorded;
    std::ostringstream expected;
    expected << std::ifstream(path).rdbuf();
    EXPECT_EQ(recorded, expected.str());
  }

  Registry registry;
  std::string recorded;
};

// The keys b, c and a belong to the shards 0, 1 and 2.
TEST_F(RecordedRoutesTest, ForwardedCommandsMatchTheirRecordedRoutes) {
  const auto record = [this](const Command& command) {
    const CommandSpec& spec = *command.spec;
    if (!NeedsPrimary(spec)) return;
    RoutedRequest request = absl::StrSplit(absl::AsciiStrToUpper(command.full_name), '|');
    while (std::ssize(request) < (spec.arity > 0 ? spec.arity : 1 - spec.arity))
      request.push_back(std::ssize(request) == spec.keys.count_arg
                            ? "2"
                            : std::string(1, "bca"[request.size() % 3]));
    Record(fmt::format("{}", fmt::join(request, " ")), "one, three");
  };
  for (const auto& command : registry.commands()) {
    record(*command);
    for (const auto& subcommand : command->subcommands) record(*subcommand);
  }
  ExpectAsIn("commands.txt");
}

TEST_F(RecordedRoutesTest, CrossShardCommandsMatchTheirRecordedRoutes) {
  const std::string keys = "one, three, aware, reader, primary, primary aware, primary forwarded";
  const std::string faults = ", error, errors, down, broken";
  for (const std::string request :
       {"MGET a b c {a}2", "MSET a 1 b 2 c 3", "MSET a 1 b", "DEL a b c", "RENAME c a",
        "PFCOUNT {a}hll {b}hll {c}hll", "PFCOUNT {a}hll {c}text b", "SESSION.DESTROY a c NS web",
        "PUBLISH c hello", "SPUBLISH c hello", "SCRIPT KILL", "SCRIPT EXISTS x y", "WAIT 0 1",
        "WAITAOF 0 0 1"})
    Record(request, keys + faults);
  for (const std::string request : {"DBSIZE", "KEYS *", "RANDOMKEY", "FLUSHDB", "FLUSHALL",
                                    "SESSION.REVOKEALL web", "SESSION.STATS", "SESSION.STATS web",
                                    "SESSION.POLICY web", "SESSION.NAMESPACES", "USER.COUNT web"})
    Record(request, keys + faults + ", dedicated, moved, transit");
  Record("SESSION.ANON web", "one, three, aware, reader");
  Record("SESSION.POLICY web", "differs");
  Record("SESSION.STATS web", "transits");

  const std::string users =
      "one, three, aware, reader, history, one scattered, scattered, scattered aware, "
      "scattered error, scattered errors, scattered down, "
      "scattered moved, scattered transit, scattered broken, scattered primary forwarded, error, "
      "down";
  for (const std::string request :
       {"SESSION.LIST web c", "SESSION.LIST web c COUNT 2 CURSOR 0:5-s0,2:9-1@f3",
        "SESSION.REVOKE web c ALL", "SESSION.ENDED web c", "USER.DELETE web c", "SESSION.SCAN web",
        "SESSION.SCAN web ALL CURSOR 4947802324992077", "SESSION.CHECK web USERS 1 c s1",
        "SESSION.CHECK web USERS 3 a s2 b s1 a s9", "SESSION.CHECK web PARTIAL USERS 2 a s2 c s1",
        "SESSION.CHECK web USERS 2 a s2 b s0 PARTIAL", "SESSION.CHECK web USERS 2 PARTIAL s2 c s1"})
    Record(request, users);
  for (const std::string id : {"bound", "unknown"})
    Record("SESSION.PROVE web " + id, "scattered, scattered error, scattered broken");
  Record("SESSION.REVOKE web c ALL", "scattered transits");
  Record("CLUSTER OWNERS; SESSION.LIST web c", "scattered primary forwarded");

  for (const std::string request :
       {"SCAN 4947802324992077", "SCAN 18446744073709551615",
        "USER.SCAN web MATCH CURSOR 1 FIELDS 1 CURSOR CURSOR 4947802324992077",
        "FRIEND.SCAN web CURSOR 4947802324992077", "FRIEND.ADD web a c", "USER.FIND web email x",
        "USER.GET web c", "SESSION.GET c", "GET c", "BACKUP.RESTORE 9000 x",
        "BACKUP.RESTORE 25384 x"})
    Record(request, "one, three, dedicated, aware, reader, primary aware");

  for (const std::string queue :
       {"MGET a b c; DEL a c", "PFCOUNT {a}hll {b}hll", "SESSION.CHECK web USERS 2 a s2 c s1",
        "SESSION.REVOKE web c ALL", "SESSION.SCAN web", "SCAN 0", "DBSIZE", "RENAME c a",
        "GET c; PUBLISH a hello", "SESSION.PUT web a c; SESSION.LIST web c"})
    Record("MULTI; " + queue + "; EXEC", "one, three, split, split scattered, split aware");
  ExpectAsIn("across_shards.txt");
}

}  // namespace
}  // namespace cloakroom
