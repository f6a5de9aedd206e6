#include "client/cli/cluster/cluster_apply.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <functional>
#include <initializer_list>
#include <optional>
#include <string_view>
#include <utility>

#include "client/cli/cluster/cluster_link.h"
#include "store/base/format.h"
#include "store/base/text/host_name.h"
#include "store/base/text/matched_replies.h"

namespace cloakroom {
namespace {

constexpr int kScanEachMs = 500;
// Tolerate enough consecutive failed scans of the nodes to outlast a failover or a quick restart.
constexpr int kFailedScansMax = 12;

/// The cluster's state, as reported by the nodes listed on the command line.
struct ClusterScan {
  Endpoint member;               // the node with the newest topology
  ClusterReport report;          // the cluster status; empty if no node is in a cluster
  std::vector<std::string> ids;  // the ids of the nodes that answered
  std::vector<Endpoint> removed;
  size_t clusterless = 0;
  std::string trouble;  // why a listed node is not in the cluster; empty if all nodes are

  // Cluster members that were replaced by a new node at the same address.
  std::vector<ClusterReport::Node> replaced;
  std::vector<ClusterReport::Node> further;  // unlisted members, except standbys

  /// Whether the cluster is known to have no nodes other than the `count` nodes that were scanned.
  [[nodiscard]] bool IsWithin(size_t count) const {
    return report.cluster.empty() ? clusterless == count : further.empty();
  }
};

/// One stage of a resize. A stage returns what it is waiting for, or an empty string when it is
/// done.
using Stage = std::function<Result<std::string>(const ClusterScan&)>;

std::string AddressOf(const Endpoint& node) { return fmt::format("{}:{}", node.host, node.port); }

/// Whether a node refuses the login or the command, or has a certificate for another name, so that
/// waiting is unlikely to help.
bool IsDenial(const Error& error) {
  if (IsWrongName(error)) return true;
  constexpr std::string_view kSigns[] = {"WRONGPASS", "NOAUTH",   "NOPERM",
                                         "DENIED",    "ERR AUTH", kClusterDisabled};
  return error.code == Code::kVerbatim &&
         std::ranges::any_of(kSigns, [&error](std::string_view sign) {
           return error.message.find(sign) != std::string::npos;
         });
}

/// Whether the node has the given address. Host names match even if one of them omits the domain.
bool IsAt(const ClusterReport::Node& node, const Endpoint& address) {
  const std::string a = node.host + ".";
  const std::string b = address.host + ".";
  return node.port == address.port && (a.starts_with(b) || b.starts_with(a));
}

Result<std::vector<Endpoint>> EndpointsOf(const Endpoint& known, const WantedCluster& wanted) {
  if (wanted.nodes.size() <= wanted.replicas)
    return Fail(Code::kInvalid, "{} nodes are too few for a shard with {} replicas",
                wanted.nodes.size(), wanted.replicas);
  std::vector<Endpoint> endpoints;
  for (const std::string& name : wanted.nodes) {
    Endpoint node = known;
    node.socket.clear();
    node.host = name;
    if (const std::optional<HostAndPort> split = SplitHostPort(name)) {
      node.host = split->host;
      node.port = split->port;
    } else if (!HostNameFault(name).empty() || name.find(':') != name.npos) {
      return Fail(Code::kInvalid, "\"{}\" is not an address of the form HOST or HOST:PORT", name);
    }
    if (std::ranges::count(endpoints, AddressOf(node), AddressOf) > 0)
      return Fail(Code::kInvalid, "{} is listed twice", name);
    endpoints.push_back(std::move(node));
  }
  return endpoints;
}

/// Asks all `nodes`.
///   errors  kUnavailable  two of them belong to different clusters, or some deny access. A node
///                         that is joining may not know the account yet
///           kWrongPass    all that answer deny access
///           kInvalid      two of them are the same node, one is a standby, or a TLS file is
///                         unusable
Result<ClusterScan> ScanCluster(const std::vector<Endpoint>& nodes) {
  ClusterScan scan;
  std::string denial;
  for (const Endpoint& node : nodes) {
    Result<ClusterReport> report = ReportOf(node);
    if (!report) {
      if (report.error().code == Code::kInvalid) return tl::unexpected(report.error());
      if (const std::string& why = report.error().message;
          denial.empty() && IsDenial(report.error()))
        denial = why.find(node.Address()) != why.npos ? why : node.Address() + ": " + why;
      scan.trouble = fmt::format("{} does not answer: {}", AddressOf(node), report.error().message);
      continue;
    }
    if (std::ranges::count(scan.ids, report->self) > 0)
      return Fail(Code::kInvalid, "{} is listed twice", AddressOf(node));
    if (const ClusterReport::Node* const self = report->Find(report->self);
        self != nullptr && self->IsStandby())
      return Fail(Code::kInvalid, "{} is a standby: list only the other nodes, and it is kept",
                  AddressOf(node));
    scan.ids.push_back(report->self);
    if (report->cluster.empty() || report->Find(report->self) == nullptr) {
      const std::string why = report->warnings.empty() ? "" : report->warnings.front();
      if (report->cluster.empty()) ++scan.clusterless;
      if (why.starts_with(kNodeRemoved)) scan.removed.push_back(node);
      if (scan.trouble.empty()) scan.trouble = fmt::format("{}: {}", AddressOf(node), why);
    } else if (!scan.report.cluster.empty() && report->cluster != scan.report.cluster) {
      return Fail(Code::kUnavailable, "{} and {} belong to different clusters",
                  AddressOf(scan.member), AddressOf(node));
    } else if (scan.report.cluster.empty() || report->version > scan.report.version) {
      scan.member = node;
      scan.report = std::move(*report);
    }
  }
  if (!denial.empty())
    return Fail(scan.ids.empty() ? Code::kWrongPass : Code::kUnavailable, "{}", denial);
  for (const ClusterReport::Node& node : scan.report.nodes) {
    // A standby stays even if its name differs from a listed one only in the domain.
    if (node.IsStandby() || std::ranges::count(scan.ids, node.id) > 0) continue;
    const bool is_named = std::ranges::any_of(nodes, std::bind_front(IsAt, node));
    (is_named ? scan.replaced : scan.further).push_back(node);
  }
  // A node that just started from an old directory does not know yet that it was removed.
  const auto is_listed = [&scan](const std::string& id) { return scan.report.Find(id) != nullptr; };
  if (scan.trouble.empty() && !std::ranges::all_of(scan.ids, is_listed))
    scan.trouble = "a node has not joined yet";
  return scan;
}

/// Runs each stage until it is done, and never returns to an earlier stage. Otherwise a command
/// that is still waiting could undo a later resize by the orchestrator.
Result<void> RunStages(const std::vector<Endpoint>& nodes, std::initializer_list<Stage> stages) {
  Progress progress("the cluster");
  for (const Stage& stage : stages) {
    for (int failed = 0;; poll(nullptr, 0, kScanEachMs)) {
      const Result<ClusterScan> scan = ScanCluster(nodes);
      const Result<std::string> awaited =
          scan ? stage(*scan) : Result<std::string>(tl::unexpected(scan.error()));
      if (awaited && awaited->empty()) break;
      failed = awaited ? 0 : failed + 1;
      if (awaited)
        progress.Show(std::nullopt, "waiting: " + *awaited);
      else if (failed == kFailedScansMax || awaited.error().code == Code::kInvalid ||
               awaited.error().code == Code::kWrongPass)
        return tl::unexpected(awaited.error());
    }
  }
  progress.EraseBar();
  return {};
}

/// Whether each node stays down or outside of any cluster for several seconds. A node that rejects
/// the login or the TLS handshake is not down.
bool HasNoCluster(const std::vector<Endpoint>& nodes) {
  for (int round = 0; round < kFailedScansMax; ++round, poll(nullptr, 0, kScanEachMs)) {
    for (const Endpoint& node : nodes) {
      if (!Link::Connect({.host = node.host, .port = node.port})) continue;
      const Result<ClusterReport> report = ReportOf(node);
      if (!report || !report->cluster.empty()) return false;
    }
  }
  return true;
}

size_t ShardsOf(const WantedCluster& wanted) { return wanted.nodes.size() / (wanted.replicas + 1); }

Result<void> SetNumber(const Endpoint& member, const char* noun, size_t number) {
  TRY_VOID(CallWithProgress(member, {"CLUSTER", "SET", noun, std::to_string(number)}));
  return {};
}

/// Appends the migration progress and the cluster's first warning to `what`.
std::string WithState(std::string what, const ClusterReport& report) {
  if (report.slots_to_move > 0) what += ": " + MovesText(report);
  return report.warnings.empty() ? what : what + ". " + report.warnings.front();
}

/// Creates the cluster if there is none. Also limits the number of shards, because nodes that are
/// meant as replicas would otherwise form more shards.
Result<std::string> FoundAndLimit(const ClusterScan& scan, const std::vector<Endpoint>& nodes,
                                  size_t shards) {
  const bool founds = scan.clusterless == nodes.size();
  if (!founds && scan.report.cluster.empty()) return scan.trouble;
  if (founds) TRY_VOID(CallWithProgress(nodes.front(), {"CLUSTER", "CREATE"}));
  if (scan.further.empty())
    TRY_VOID(SetNumber(founds ? nodes.front() : scan.member, "SHARDS", shards));
  return std::string();
}

/// Waits until all nodes have joined. Raising the replica count earlier would dissolve a shard.
Result<std::string> Gather(const ClusterScan& scan, const WantedCluster& wanted) {
  if (scan.ids.size() == wanted.nodes.size()) {
    for (const Endpoint& node : scan.removed) {
      fmt::print(stderr, "{} was removed, and is shut down: it joins when it starts again\n",
                 AddressOf(node));
      static_cast<void>(CallWithProgress(node, {"SHUTDOWN"}));  // SHUTDOWN has no reply
    }
  }
  if (scan.trouble.empty() && scan.further.empty())
    TRY_VOID(SetNumber(scan.member, "REPLICAS", wanted.replicas));
  return scan.trouble;
}

/// Forgets the replaced nodes and applies the cluster settings.
std::string ForgetAndSetRules(const ClusterScan& scan, const ClusterRules& rules) {
  if (!scan.trouble.empty()) return scan.trouble;
  for (const ClusterReport::Node& node : scan.replaced) {
    const auto gone = CallWithProgress(scan.member, {"CLUSTER", "FORGET", node.id});
    if (!gone) return gone.error().message;
    fmt::print(stderr, "the former node at {} is forgotten\n", NameOf(node));
  }
  if (rules.role.empty() && rules.multi.empty() && rules.events.empty() && rules.uncertain.empty())
    return {};
  const Result<std::string> set = SetRules(scan.member, rules);
  return set ? std::string() : set.error().message;
}

/// Describes why the shards are not ready, or returns an empty string if they are.
std::string WhyNotSettled(const ClusterScan& scan, const WantedCluster& wanted) {
  if (!scan.trouble.empty()) return scan.trouble;
  const ClusterReport& report = scan.report;
  const bool has_size = scan.further.empty();
  if (has_size && report.shards.size() != ShardsOf(wanted))
    return WithState(fmt::format("the cluster has {} instead of {}",
                                 Counted(report.shards.size(), "shard"), ShardsOf(wanted)),
                     report);
  for (const ClusterReport::Shard& shard : report.shards) {
    const auto copies = std::ranges::count_if(report.nodes, [&shard](const auto& node) {
      return node.shard == shard.id && node.in_sync;
    });
    if (shard.leaves) return WithState(fmt::format("shard {} is being removed", shard.id), report);
    if (shard.primary.empty() || (has_size && std::cmp_less_equal(copies, wanted.replicas)))
      return WithState(fmt::format("shard {} lacks a primary or an in-sync replica", shard.id),
                       report);
  }
  return report.slots_to_move > 0 && !report.moves_stopped
             ? WithState("slots are migrating", report)
             : "";
}

}  // namespace

Result<std::string> ApplyCluster(const Endpoint& known, const WantedCluster& wanted) {
  TRY(const std::vector<Endpoint> nodes, EndpointsOf(known, wanted));
  std::string text;
  const Stage settle = [&](const ClusterScan& scan) -> Result<std::string> {
    if (std::string why = WhyNotSettled(scan, wanted); !why.empty()) return why;
    text = fmt::format("the cluster has {}\n", Counted(scan.report.shards.size(), "shard"));
    if (!scan.further.empty()) {
      text += fmt::format("its size stays as it is, because it also has {}; see cluster shrink\n",
                          NameOf(scan.further.front()));
      return std::string();
    }
    // Remove the limit on the number of shards, so that new nodes can form shards.
    TRY_VOID(SetNumber(scan.member, "SHARDS", 0));
    // Set the expected node count only if there are replicas. Without them, an extra node is a new
    // shard, not a replacement.
    if (wanted.replicas > 0) TRY_VOID(SetNumber(scan.member, "NODES", nodes.size()));
    return std::string();
  };
  TRY_VOID(RunStages(
      nodes,
      {[&](const ClusterScan& scan) { return FoundAndLimit(scan, nodes, ShardsOf(wanted)); },
       [&](const ClusterScan& scan) { return Gather(scan, wanted); },
       [&](const ClusterScan& scan) { return ForgetAndSetRules(scan, wanted.rules); }, settle}));
  return text;
}

Result<std::string> ShrinkCluster(const Endpoint& known, const WantedCluster& wanted) {
  TRY(const std::vector<Endpoint> nodes, EndpointsOf(known, wanted));
  if (wanted.if_running && HasNoCluster(nodes)) return "no cluster is running on these nodes\n";
  const size_t shards = ShardsOf(wanted);
  // Reduce the shard count first, so that the cluster checks capacity for all removed shards
  // together. Removing nodes first would check only one shard at a time.
  const Stage limit = [&](const ClusterScan& scan) -> Result<std::string> {
    if (scan.IsWithin(nodes.size())) return std::string();
    if (!scan.trouble.empty()) return Fail(Code::kUnavailable, "{}", scan.trouble);
    if (scan.report.moves_stopped && scan.report.shards.size() > shards)
      return Fail(Code::kUnavailable, "slot migration is stopped: run cluster rebalance");
    TRY_VOID(SetNumber(scan.member, "SHARDS", shards));
    TRY_VOID(SetNumber(scan.member, "REPLICAS", wanted.replicas));
    return std::string();
  };
  const Stage remove = [&](const ClusterScan& scan) -> Result<std::string> {
    const ClusterReport& report = scan.report;
    if (scan.IsWithin(nodes.size())) return std::string();
    if (!scan.trouble.empty()) return Fail(Code::kUnavailable, "{}", scan.trouble);
    if (std::cmp_greater(std::ranges::count(report.shards, false, &ClusterReport::Shard::leaves),
                         shards))
      return Fail(Code::kUnavailable, "another client has raised the shard limit above {}", shards);
    if (report.shards.size() > shards)
      return WithState("slots are migrating to the remaining shards", report);
    // Remove nodes without data first, or the cluster would use them to replace removed replicas.
    const ClusterReport::Node& next =
        *std::ranges::min_element(scan.further, {}, &ClusterReport::Node::in_sync);
    TRY_VOID(CallWithProgress(scan.member, {"CLUSTER", "FORGET", next.id}));
    fmt::print(stderr, "{} is no longer in the cluster\n", NameOf(next));
    return scan.further.size() == 1 ? "" : "more nodes have to be removed";
  };
  TRY_VOID(RunStages(nodes, {limit, remove}));
  return fmt::format("the cluster has no nodes besides these {}\n", nodes.size());
}

}  // namespace cloakroom
