#include "client/cluster_moves.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <set>

#include "client/cluster_link.h"

namespace cloakroom {
namespace {

constexpr int kLookEachMs = 200;
constexpr int kCalmLooks = 8;  // the nodes decide about further moves within that time
constexpr int kBarChars = 30;
constexpr size_t kWarningChars = 24;  // that tell warnings apart

/// The share of `most` that is not left.
double Done(uint64_t left, uint64_t most) {
  return most == 0 ? 1 : 1 - static_cast<double>(left) / static_cast<double>(most);
}

/// `most_slots` and `most_bytes` are the most that were left so far.
std::string Bar(const ClusterReport& report, uint64_t most_slots, uint64_t most_bytes) {
  // Many slots change their owner at once, so bytes tell it better.
  const double done = report.move_bytes_left > 0 ? Done(report.move_bytes_left, most_bytes)
                                                 : Done(report.slots_to_move, most_slots);
  std::string bar(static_cast<size_t>(done * kBarChars), '#');
  bar.resize(kBarChars, '.');
  return fmt::format("[{}] {:3.0f} %  {}", bar, done * 100, MovesText(report));
}

}  // namespace

Result<void> AwaitMoves(const Endpoint& endpoint) {
  TRY(Link link, Link::Open(endpoint));
  const bool shows = isatty(STDERR_FILENO) != 0;
  uint64_t most = 0;
  uint64_t most_bytes = 0;
  std::set<std::string> told;
  for (int calm = 0; calm < kCalmLooks;) {
    TRY(const ClusterReport report, AskReport(link));
    most = std::max(most, report.slots_to_move);
    most_bytes = std::max(most_bytes, report.move_bytes_left);
    calm = report.slots_to_move > 0 ? 0 : calm + 1;
    if (report.moves_stopped)
      return Fail(Code::kUnavailable, "slots do not move until cluster rebalance is called");
    // Moves may wait for ever for what a warning names. Its figures change, so it is told once.
    for (const std::string& warning : report.warnings)
      if (calm == 0 && told.insert(warning.substr(0, kWarningChars)).second)
        fmt::print(stderr, "{}warning: {}\n", shows ? "\r\x1b[K" : "", warning);
    if (shows && most > 0) fmt::print(stderr, "\r{}\x1b[K", Bar(report, most, most_bytes));
    poll(nullptr, 0, kLookEachMs);
  }
  if (shows && most > 0) fmt::print(stderr, "\n");
  return {};
}

Result<std::string> Reweigh(const Endpoint& endpoint, const std::string& name,
                            const std::string& weight) {
  TRY(Link link, Link::Open(endpoint));
  TRY(const ClusterReport report, AskReport(link));
  TRY(const ClusterReport::Shard shard, ShardNamed(report, name));
  TRY_VOID(AskNode(link, {"CLUSTER", "REWEIGH", std::to_string(shard.id), weight}));
  TRY_VOID(AwaitMoves(endpoint));
  TRY(const ClusterReport after, AskReport(link));
  TRY(const ClusterReport::Shard now, ShardNamed(after, std::to_string(shard.id)));
  return fmt::format("shard {} has {} slots\n", now.id, now.slots);
}

Result<std::string> Abandon(const Endpoint& endpoint, const std::string& name) {
  TRY(Link link, Link::Open(endpoint));
  TRY(const ClusterReport report, AskReport(link));
  TRY(const ClusterReport::Shard shard, ShardNamed(report, name));
  TRY_VOID(AskNode(link, {"CLUSTER", "ABANDON", std::to_string(shard.id)}));
  TRY_VOID(AwaitMoves(endpoint));
  return fmt::format("shard {} and its data are given up, and others have its slots\n", shard.id);
}

Result<std::string> Rebalance(const Endpoint& endpoint, bool stops) {
  TRY(Link link, Link::Open(endpoint));
  TRY_VOID(AskNode(link, {"CLUSTER", "SET", "MOVES", stops ? "NO" : "YES"}));
  if (stops) return std::string("no slot moves until cluster rebalance is called again\n");
  TRY_VOID(AwaitMoves(endpoint));
  return std::string("each shard has its share of the slots\n");
}

/// Has no slot move from now on.
Result<void> StopMoves(Link& link) {
  TRY_VOID(AskNode(link, {"CLUSTER", "SET", "MOVES", "NO"}));
  for (;;) {
    TRY(const ClusterReport report, AskReport(link));
    const bool any = std::any_of(report.shards.begin(), report.shards.end(),
                                 [](const ClusterReport::Shard& shard) { return shard.moves; });
    if (!any) return {};
    poll(nullptr, 0, kLookEachMs);
  }
}

/// Saves a backup of the shard whose primary is `node`.
Result<std::string> BackUpShard(Endpoint endpoint, const ClusterReport::Shard& shard,
                                const ClusterReport::Node& node, const std::string& name) {
  endpoint = EndpointOf(node, endpoint);
  endpoint.timeout = {};  // it takes as long as the disk needs
  TRY(Link link, Link::Open(endpoint));
  const Result<std::string> saved = AskNode(link, {"BACKUP", name});
  if (!saved) return Fail(saved.error().code, "{}: {}", NameOf(node), saved.error().message);
  return fmt::format("shard {}: {} in the backup-dir of {}\n", shard.id, name, NameOf(node));
}

Result<std::string> BackUp(const Endpoint& endpoint, const std::string& name) {
  TRY(Link link, Link::Open(endpoint));
  TRY(const ClusterReport report, AskReport(link));
  const bool has_many = report.shards.size() > 1;
  // A slot that moves between two backups would be in both, or in none.
  if (has_many) TRY_VOID(StopMoves(link));
  std::string text;
  Result<void> done;
  for (const ClusterReport::Shard& shard : report.shards) {
    const ClusterReport::Node* const primary = report.Find(shard.primary);
    const Result<std::string> saved =
        primary == nullptr
            ? Result<std::string>(Fail(Code::kUnavailable, "shard {} has no primary", shard.id))
            : BackUpShard(endpoint, shard, *primary, name);
    if (saved)
      text += *saved;
    else if (done)
      done = tl::unexpected(saved.error());
  }
  const bool had_moves = has_many && !report.moves_stopped;
  if (had_moves) TRY_VOID(AskNode(link, {"CLUSTER", "SET", "MOVES", "YES"}));
  if (done) return text;
  return Fail(done.error().code, "{}{}{}", done.error().message,
              text.empty() ? "" : ". These files were saved, and are no whole backup:\n", text);
}

Result<std::string> SetRules(const Endpoint& endpoint, const std::string& replicas,
                             const std::string& shards) {
  if (replicas.empty() && shards.empty())
    return Fail(Code::kInvalid, "name --replicas or --shards");
  TRY(Link link, Link::Open(endpoint));
  if (!replicas.empty()) TRY_VOID(AskNode(link, {"CLUSTER", "SET", "REPLICAS", replicas}));
  if (!shards.empty()) TRY_VOID(AskNode(link, {"CLUSTER", "SET", "SHARDS", shards}));
  TRY_VOID(AwaitMoves(endpoint));
  TRY(const ClusterReport report, AskReport(link));
  return fmt::format("the cluster has {} shards\n", report.shards.size());
}

}  // namespace cloakroom
