#include "client/cli/cluster/cluster_moves.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <vector>

#include "client/cli/backup/create.h"
#include "client/cli/cluster/cluster_link.h"
#include "store/base/format.h"
#include "store/base/number.h"
#include "store/base/text/dated_name.h"
#include "store/base/text/matched_replies.h"

namespace cloakroom {
namespace {

// Slot migration counts as finished after this many polls in which the nodes plan no further move.
constexpr int kLevelLooks = 8;
// The wait for a new shard is limited, because a delayed replica is never in sync.
constexpr int kFormingLooks = 100;
constexpr int64_t kDownPrimaryMs = 10'000;  // a primary that is silent this long counts as down

/// Expands %F and similar placeholders in a backup's name with one node's time, so that all shards
/// use the same name.
Result<std::string> NameWithDate(Link& link, const std::string& name) {
  if (name.find('%') == name.npos) return name;
  const size_t file = name.rfind('/') + 1;  // 0 if `name` has no slash
  TRY(const DatedName pattern, DatedName::ParseAny(name.substr(file)));
  TRY(const ReplyPtr time, link.Call(std::vector<std::string>{"TIME"}));
  int64_t seconds = 0;
  const redisReply* const first = time->elements > 0 ? time->element[0] : nullptr;
  if (first == nullptr || first->str == nullptr || !ParseInteger(first->str, seconds))
    return Fail(Code::kUnavailable, "a file name with a date needs the TIME command: {}",
                time->str == nullptr ? "its reply has no time" : time->str);
  return name.substr(0, file) + pattern.At(seconds * 1000);
}

/// Whether a new shard is about to get its first slots. The cluster reports no pending migration
/// until the shard's replicas are in sync.
bool HasFormingShard(const ClusterReport& report) {
  return std::ranges::any_of(report.shards, [&report](const ClusterReport::Shard& shard) {
    return shard.slots + shard.friend_slots == 0 && shard.weight > 0 && !shard.leaves &&
           std::ranges::any_of(report.nodes, [&shard](const ClusterReport::Node& node) {
             return node.shard == shard.id && !node.in_sync && !node.IsStandby() &&
                    node.IsReachable();
           });
  });
}

}  // namespace

Result<void> AwaitMoves(const Endpoint& endpoint, int quiet_ms) {
  TRY(Link link, Link::Open(endpoint));
  Progress progress("slots to move", quiet_ms);
  bool is_forming = false;
  for (int calm = 0; calm < (is_forming ? kFormingLooks : kLevelLooks);) {
    TRY(const ClusterReport report, AskReport(link));
    calm = report.slots_to_move > 0 ? 0 : calm + 1;
    is_forming = HasFormingShard(report);
    if (report.moves_stopped)
      return Fail(Code::kUnavailable, "slot migration is stopped: run cluster rebalance");
    if (calm <= 1 || is_forming) progress.Show(report);
    poll(nullptr, 0, Progress::kLookEachMs);
  }
  if (is_forming)
    progress.Say(
        "warning: a shard has no slots, and a node that is not in sync: see cluster status");
  return {};
}

/// Sends a CLUSTER command that changes a shard's share, waits for the migration, and reports the
/// shard's slots.
Result<std::string> ChangeShare(const Endpoint& endpoint, const char* command,
                                const std::string& name, const std::string& value) {
  TRY(Link link, Link::Open(endpoint));
  TRY(const ClusterReport report, AskReport(link));
  TRY(const ClusterReport::Shard shard, ShardNamed(report, name));
  TRY_VOID(CallWithProgress(endpoint, {"CLUSTER", command, std::to_string(shard.id), value}));
  TRY_VOID(AwaitMoves(endpoint));
  TRY(const ClusterReport after, AskReport(link));
  TRY(const ClusterReport::Shard now, ShardNamed(after, std::to_string(shard.id)));
  if (!after.SeparatesFriends()) return fmt::format("shard {} has {} slots\n", now.id, now.slots);
  return fmt::format("shard {} has {} slots and {} friend slots\n", now.id, now.slots,
                     now.friend_slots);
}

Result<std::string> Reweigh(const Endpoint& endpoint, const std::string& name,
                            const std::string& weight) {
  return ChangeShare(endpoint, "REWEIGH", name, weight);
}

Result<std::string> Dedicate(const Endpoint& endpoint, const std::string& name,
                             const std::string& table) {
  return ChangeShare(endpoint, "DEDICATE", name, table);
}

Result<std::string> Abandon(const Endpoint& endpoint, const std::string& name) {
  TRY(Link link, Link::Open(endpoint));
  TRY(const ClusterReport report, AskReport(link));
  TRY(const ClusterReport::Shard shard, ShardNamed(report, name));
  TRY_VOID(CallWithProgress(endpoint, {"CLUSTER", "ABANDON", std::to_string(shard.id)}));
  TRY_VOID(AwaitMoves(endpoint));
  return fmt::format(
      "shard {} and its data are given up, and others have its slots\n"
      "users whose blocks it held can log in again: see `audit --event block`\n",
      shard.id);
}

Result<std::string> Rebalance(const Endpoint& endpoint, bool stops) {
  TRY_VOID(CallWithProgress(endpoint, {"CLUSTER", "SET", "MOVES", stops ? "NO" : "YES"}));
  if (stops) return std::string("no slot moves until cluster rebalance is called again\n");
  TRY_VOID(AwaitMoves(endpoint));
  return std::string("each shard has its share of the slots\n");
}

/// Stops slot migration.
Result<void> StopMoves(const Endpoint& endpoint, Link& link) {
  TRY_VOID(CallWithProgress(endpoint, {"CLUSTER", "SET", "MOVES", "NO"}));
  for (Progress progress("running slot migrations");;) {
    TRY(const ClusterReport report, AskReport(link));
    const bool any = std::any_of(report.shards.begin(), report.shards.end(),
                                 [](const ClusterReport::Shard& shard) { return shard.moves; });
    if (!any) return {};
    progress.Show(report);
    poll(nullptr, 0, Progress::kLookEachMs);
  }
}

/// Saves a backup of the shard whose primary is `node`.
Result<std::string> BackUpShard(const Endpoint& endpoint, const ClusterReport::Shard& shard,
                                const ClusterReport::Node& node, const std::string& name) {
  const auto saved = CallWithProgress(EndpointOf(node, endpoint), {"BACKUP", name});
  if (!saved) return Fail(saved.error().code, "{}: {}", NameOf(node), saved.error().message);
  return fmt::format("shard {}: {} in the backup-dir of {}\n", shard.id, name, NameOf(node));
}

/// Saves the shards one by one, for nodes that cannot take a consistent backup.
Result<std::string> BackUpOneByOne(const Endpoint& endpoint, Link& link, const std::string& name) {
  TRY(const ClusterReport report, AskReport(link));
  const auto is_down = [&report](const ClusterReport::Shard& shard) {
    const ClusterReport::Node* const primary = report.Find(shard.primary);
    return primary == nullptr || primary->since_contact_ms > kDownPrimaryMs;
  };
  // A slot that migrates between two shards' backups would be in both or in neither. If a shard is
  // down, however, its migration never ends and the backup is incomplete anyway.
  const bool stops_moves = report.shards.size() > 1 && std::ranges::none_of(report.shards, is_down);
  if (stops_moves) TRY_VOID(StopMoves(endpoint, link));
  std::string text;
  Result<void> done;
  for (const ClusterReport::Shard& shard : report.shards) {
    const Result<std::string> saved =
        is_down(shard)
            ? Result<std::string>(Fail(Code::kUnavailable, "shard {} has no primary", shard.id))
            : BackUpShard(endpoint, shard, *report.Find(shard.primary), name);
    if (saved)
      text += *saved;
    else if (done)
      done = tl::unexpected(saved.error());
  }
  const bool had_moves = stops_moves && !report.moves_stopped;
  if (had_moves) TRY_VOID(CallWithProgress(endpoint, {"CLUSTER", "SET", "MOVES", "YES"}));
  if (done) return text;
  return Fail(done.error().code, "{}{}{}", done.error().message,
              text.empty() ? "" : ". These files were saved, but are not a complete backup:\n",
              text);
}

/// Backs up the reachable shards one by one after a consistent backup has failed with `cause`.
/// Returns an error even then, unless the cluster has only one shard.
Result<std::string> SalvageShards(const Endpoint& endpoint, const std::string& name,
                                  const std::string& cause) {
  fmt::print(stderr, "warning: {}, so the shards are saved one after the other\n", cause);
  TRY(Link link, Link::Open(endpoint));
  TRY(std::string files, BackUpOneByOne(endpoint, link, name));
  if (std::ranges::count(files, '\n') == 1) return files;
  return Fail(Code::kUnavailable,
              "These files are not one consistent cut. Run table check after restoring them:\n{}",
              files);
}

Result<std::string> BackUp(const Endpoint& endpoint, const std::string& pattern) {
  TRY(Link link, Link::Open(endpoint));
  TRY(const std::string name, NameWithDate(link, pattern));
  for (int attempt = 1;; ++attempt) {
    Result<std::string> saved = CallWithProgress(endpoint, {"BACKUP", name, "CLUSTER"});
    const std::string error = saved ? "" : saved.error().message;
    if (error.ends_with(kNoConsistentCut)) return SalvageShards(endpoint, name, error);
    if (!error.starts_with("TRYAGAIN") || attempt == backups::kBusyAttempts) return saved;
  }
}

Result<std::string> SetRules(const Endpoint& endpoint, const ClusterRules& rules) {
  const std::pair<std::string_view, const std::string&> labels[] = {
      {"role", rules.role},
      {"multi", rules.multi},
      {"events", rules.events},
      {"uncertain", rules.uncertain},
      {"failover-timeout", rules.failover_timeout},
      {"placement", rules.placement},
      {"replicas", rules.replicas},
      {"shards", rules.shards},
      {"nodes", rules.nodes}};
  if (std::ranges::all_of(labels, [](const auto& each) { return each.second.empty(); }))
    return Fail(Code::kInvalid,
                "specify --replicas, --shards, --nodes, --role, --multi, --events, "
                "--uncertain, --placement or --failover-timeout");
  TRY(Link link, Link::Open(endpoint));
  std::string text;
  for (const auto& [arg, value] : labels) {
    if (value.empty()) continue;
    TRY_VOID(CallWithProgress(endpoint, {"CLUSTER", "SET", std::string(arg), value}));
    if (arg != "replicas" && arg != "shards") text += fmt::format("{} is {}\n", arg, value);
  }
  if (rules.replicas.empty() && rules.shards.empty()) return text;
  TRY_VOID(AwaitMoves(endpoint));
  TRY(const ClusterReport report, AskReport(link));
  return text + fmt::format("the cluster has {}\n", Counted(report.shards.size(), "shard"));
}

}  // namespace cloakroom
