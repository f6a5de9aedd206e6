#include "client/cli/commands/cluster_command.h"

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <optional>
#include <string_view>
#include <utility>

#include "client/cli/cluster/cluster_apply.h"
#include "client/cli/cluster/cluster_link.h"
#include "client/cli/cluster/cluster_local.h"
#include "client/cli/cluster/cluster_moves.h"
#include "client/cli/cluster/cluster_progress.h"
#include "client/cli/cluster/cluster_promote.h"
#include "client/cli/cluster/cluster_report.h"
#include "client/cli/cluster/cluster_secret.h"
#include "client/cli/commands/arguments.h"
#include "client/cli/connection/calls.h"
#include "store/base/text/host_name.h"
#include "store/base/text/matched_replies.h"
#include "store/uv/uv_random.h"

namespace cloakroom {
namespace {

constexpr int kClusterFailed = 1, kWrongClusterUsage = 2;
// The timeout for requests that need no consensus. It is longer than any command is allowed to
// block a node.
constexpr std::chrono::seconds kAnswerTime{8};

struct ClusterArguments {
  std::string node;
  std::string name;
  std::string shard;
  std::string weight;
  std::string table;
  ClusterRules rules;
  WantedCluster wanted;
  int added_shards = 0;
  bool stops = false;
  PromoteOptions promotion;
  bool json = false;
  LocalClusterOptions local;
};

/// Returns the error for a node that is in no cluster. It includes the node's own advice, because
/// the node knows whether it is joining or was removed.
tl::unexpected<Error> NotInCluster(const Endpoint& endpoint, const ClusterReport& report) {
  return Fail(Code::kUnavailable, "the node at {}:{} belongs to no cluster: {}", endpoint.host,
              endpoint.port,
              report.warnings.empty() ? "create one with cluster create" : report.warnings.front());
}

Result<std::string> Create(const Endpoint& endpoint) {
  TRY(Link link, Link::Open(endpoint));
  TRY_VOID(CallWithProgress(endpoint, {"CLUSTER", "CREATE"}));
  TRY(const ClusterReport report, AskReport(link));
  // Piped output keeps the word "founded", because scripts may match it.
  return fmt::format("{} cluster {} with this node; cluster add adds others\n",
                     isatty(STDOUT_FILENO) != 0 ? "created" : "founded", report.cluster);
}

Result<std::string> Status(const Endpoint& endpoint, bool json) {
  TRY(Link link, Link::Open(endpoint));
  TRY(const std::string text, AskNode(link, {"CLUSTER", "STATUS"}));
  if (json) return text + "\n";
  TRY(const ClusterReport report, ReadClusterReport(text));
  return ClusterTables(report);
}

/// Sends a command that replies with JSON. Unless `json` is set, `format` converts the reply to
/// readable text.
Result<std::string> Query(const Endpoint& endpoint, const std::vector<std::string>& args, bool json,
                          std::string (*format)(std::string_view reply)) {
  TRY(Link link, Link::Open(endpoint));
  TRY(const std::string text, AskNode(link, args));
  return json ? text + "\n" : format(text);
}

/// Moves the NAME of `cluster locate` into `name`, and leaves a placeholder. Otherwise the parser
/// would treat a token that starts with a dash as an option.
std::vector<std::string> TakeLocatedName(std::vector<std::string> args, std::string& name) {
  if (args.size() < 3 || args[1] != "locate") return args;
  auto arg = std::find_if(args.begin() + 2, args.end(), [](const std::string& each) {
    return each != "--json" && each != "--help";
  });
  if (arg != args.end() && *arg == "--") arg = args.erase(arg);
  if (arg != args.end()) name = std::exchange(*arg, "NAME");
  return args;
}

/// Fails if a node reports a version that is too old. Joining would only time out.
Result<void> CheckVersionOf(const Endpoint& node) {
  constexpr std::string_view kField = "cloakroom_version:";
  Result<Link> link = Link::Open(node);
  const std::string info = link ? AskNode(*link, {"INFO", "server"}).value_or("") : "";
  const size_t field = info.find(kField);
  if (field == std::string::npos) return {};
  const size_t start = field + kField.size();
  const std::string version = info.substr(start, info.find('\r', start) - start);
  if (strverscmp(version.c_str(), kOldestServerVersion) >= 0) return {};
  return Fail(
      Code::kUnavailable, "{}",
      WithNeededVersion(fmt::format("{}:{} runs version {}", node.host, node.port, version)));
}

/// Adds a node by telling it to join the cluster.
Result<std::string> Add(const Endpoint& endpoint, const std::string& address) {
  const std::optional<HostAndPort> split = SplitHostPort(address);
  if (!split)
    return Fail(Code::kInvalid, "\"{}\" is not an address of the form HOST:PORT", address);
  TRY(Link member, Link::Open(endpoint));
  TRY(const ClusterReport report, AskReport(member));
  const ClusterReport::Node* const self = report.Find(report.self);
  if (report.cluster.empty() || self == nullptr) return NotInCluster(endpoint, report);
  const Endpoint added = DiscoveredEndpoint(endpoint, std::string(split->host), split->port);
  TRY_VOID(CheckVersionOf(endpoint));
  TRY_VOID(CheckVersionOf(added));
  const auto joined = CallWithProgress(
      added,
      {"CLUSTER", "MEET", self->host, std::to_string(self->port), std::to_string(self->link_port)});
  if (!joined) {
    const std::string& why = joined.error().message;
    const bool is_no_node = why.find(kClusterDisabled) != std::string::npos;
    return Fail(joined.error().code, "{}: {}", address,
                is_no_node
                    ? "this server is not a cluster node: set cluster-enabled yes, and restart it"
                    : why);
  }
  TRY_VOID(AwaitMoves(endpoint));
  return fmt::format("{} has joined the cluster\n", address);
}

/// Removes a node from the cluster. Fails with advice if `is_dead` contradicts whether the node is
/// reachable. A dead one may also be a replica outside the cluster, which only the server knows.
Result<std::string> Remove(const Endpoint& endpoint, const std::string& name, bool is_dead) {
  TRY(Link link, Link::Open(endpoint));
  TRY(const ClusterReport report, AskReport(link));
  const Result<ClusterReport::Node> named = NodeNamed(report, name);
  if (!named && is_dead && SplitHostPort(name)) {
    auto forgotten = CallWithProgress(endpoint, {"CLUSTER", "FORGET", name});
    if (forgotten) return fmt::format("the cluster no longer warns of the replica {}\n", name);
    if (!forgotten.error().message.starts_with("ERR Unknown node")) return forgotten;
  }
  TRY(const ClusterReport::Node node, named);
  if (node.id == report.self)
    return Fail(Code::kUnavailable,
                "{} is the node you are connected to, and it cannot remove itself: connect to "
                "another one with -h and -p",
                NameOf(node));
  if (is_dead && node.IsReachable())
    return Fail(Code::kUnavailable, "{} is alive: use cluster remove, which moves its roles first",
                NameOf(node));
  // Allow removing a node that has never been in contact: it may have just joined, or may be long
  // dead.
  if (!is_dead && node.since_contact_ms && !node.IsReachable())
    return Fail(
        Code::kUnavailable,
        "{} is unreachable: start it again, or use cluster forget if it is permanently lost",
        NameOf(node));
  TRY_VOID(CallWithProgress(endpoint, {"CLUSTER", "FORGET", node.id}));
  TRY_VOID(AwaitMoves(endpoint));
  return fmt::format("{} is no longer in the cluster\n", NameOf(node));
}

/// Returns the replica that can take over the reporting node's shard with the least delay.
Result<ClusterReport::Node> BestReplica(const ClusterReport& report) {
  const ClusterReport::Node* const self = report.Find(report.self);
  const ClusterReport::Node* best = nullptr;
  for (const ClusterReport::Node& node : report.nodes) {
    const bool is_near = self == nullptr || !self->shard || node.shard == self->shard;
    const bool can = node.role == "replica" && node.in_sync && node.since_contact_ms && is_near;
    if (can && (best == nullptr || std::pair(!node.no_failover, node.newest) >
                                       std::pair(!best->no_failover, best->newest)))
      best = &node;
  }
  if (best == nullptr)
    return Fail(Code::kUnavailable,
                "no replica is in sync, so none can take over: see cluster status");
  return *best;
}

Result<std::string> Failover(const Endpoint& endpoint, const std::string& name) {
  TRY(Link link, Link::Open(endpoint));
  TRY(const ClusterReport report, AskReport(link));
  if (report.cluster.empty()) return NotInCluster(endpoint, report);
  TRY(const ClusterReport::Node node, name.empty() ? BestReplica(report) : NodeNamed(report, name));
  TRY_VOID(CallWithProgress(endpoint, {"CLUSTER", "FAILOVER", "TO", node.id}));
  return fmt::format("{} is the primary\n", NameOf(node));
}

/// Creates a new cluster from the node at `endpoint`. Refuses if another node of the old cluster
/// has newer data, because that data would be lost.
Result<std::string> Recover(const Endpoint& endpoint) {
  TRY(Link link, Link::Open(endpoint));
  TRY(const ClusterReport report, AskReport(link));
  const ClusterReport::Node* const self = report.Find(report.self);
  std::string unreachable;
  for (const ClusterReport::Node& node : report.nodes) {
    // With several shards or on a standby, the server itself refuses and explains the alternative.
    if (self == nullptr || report.shards.size() > 1 || self->IsStandby()) break;
    if (node.id == report.self || node.role == "witness") continue;
    const Result<ClusterReport> its_report = ReportOf(EndpointOf(node, endpoint));
    if (!its_report && IsWrongName(its_report.error()))
      return Fail(Code::kUnavailable, "{} may have newer data: {}", NameOf(node),
                  its_report.error().message);
    const ClusterReport::Node* const its_self =
        its_report ? its_report->Find(its_report->self) : nullptr;
    if (its_self == nullptr) {
      unreachable += (unreachable.empty() ? "" : ", ") + NameOf(node);
    } else if (std::pair(its_self->newest_epoch, its_self->newest) >
               std::pair(self->newest_epoch, self->newest)) {
      return Fail(Code::kUnavailable,
                  "{} has newer data than {}: {} that one, or stop it to discard its data",
                  NameOf(node), NameOf(*self), node.IsStandby() ? "promote" : "recover");
    }
  }
  TRY_VOID(CallWithProgress(endpoint, {"CLUSTER", "RECOVER"}));
  std::string text = "a new cluster has begun with this node and its data\n";
  if (!unreachable.empty())
    text += fmt::format("what only {} had is not in it, and may include confirmed writes\n",
                        unreachable);
  return text +
         "start the other nodes with empty directories; those without cluster-join need cluster "
         "add\n";
}

std::string Secret() {
  std::array<unsigned char, kClusterSecretBytes> bytes{};
  UvRandom random;
  random.Fill(bytes.data(), bytes.size());
  return ClusterSecretText(bytes) + "\n";
}

/// Adds a subcommand whose first argument is a shard.
CLI::App* AddShardCommand(CLI::App& app, const char* name, const char* help, std::string& shard) {
  CLI::App* const command = app.add_subcommand(name, help);
  command->add_option("SHARD", shard, "The number of the shard, or one of its nodes")->required();
  return command;
}

void AddClientRules(CLI::App& command, ClusterRules& rules) {
  command
      .add_option("--role", rules.role,
                  "The role that nodes report in INFO and HELLO. master: every node reports "
                  "master; true: only primaries do")
      ->check(CLI::IsMember({"master", "true"}, CLI::ignore_case));
  command
      .add_option("--multi", rules.multi,
                  "How to handle a MULTI that spans slots. split: each shard runs its part; "
                  "refuse: reject it")
      ->check(CLI::IsMember({"split", "refuse"}, CLI::ignore_case));
  command
      .add_option("--events", rules.events,
                  "Which keyspace events cluster-client-port delivers: those of the node's own "
                  "shard, or all")
      ->check(CLI::IsMember({"own", "all"}, CLI::ignore_case));
  command
      .add_option("--uncertain", rules.uncertain,
                  "What to do if a Redis command may or may not have run. close: disconnect the "
                  "client, as in a new cluster; error: reply UNCERTAIN")
      ->check(CLI::IsMember({"close", "error"}, CLI::ignore_case));
}

CLI::App* AddSetCommand(CLI::App& app, ClusterRules& rules) {
  CLI::App* const set = app.add_subcommand("set", "Change cluster-wide settings");
  set->add_option("--replicas", rules.replicas, "Number of replicas per shard");
  set->add_option("--shards", rules.shards,
                  "Maximum number of shards; 0: as many as the nodes allow");
  set->add_option("--nodes", rules.nodes,
                  "Intended number of nodes, so that one more completes no shard; 0: none");
  set->add_option("--failover-timeout", rules.failover_timeout,
                  "Milliseconds until an unreachable primary is replaced: 500 to 60000");
  set->add_option("--placement", rules.placement,
                  "ring: rebalancing follows the consistent-hash ring; ranges: adjacent slots move")
      ->check(CLI::IsMember({"ring", "ranges"}, CLI::ignore_case));
  AddClientRules(*set, rules);
  return set;
}

CLI::App* AddQueryCommand(CLI::App& app, const char* name, const char* help, bool& json) {
  CLI::App* const command = app.add_subcommand(name, help);
  command->add_flag("--json", json, "Print JSON");
  return command;
}

/// Adds a subcommand whose arguments list all the nodes that the cluster should have.
CLI::App* AddWantedCommand(CLI::App& app, const char* name, const char* help,
                           WantedCluster& wanted) {
  constexpr int kReplicasMax = 10;
  CLI::App* const command = app.add_subcommand(name, help);
  command->add_option("ADDRESS", wanted.nodes, "The client address of each node")
      ->option_text("HOST[:PORT]")
      ->required();
  command->add_option("--replicas", wanted.replicas, "Number of replicas per shard")
      ->check(CLI::Range(0, kReplicasMax))
      ->capture_default_str();
  return command;
}

CLI::App* AddLocalCommand(CLI::App& app, LocalClusterOptions& options) {
  CLI::App* const local = app.add_subcommand("local", "Run a local test cluster until Ctrl-C");
  local->add_option("--nodes", options.nodes, "Number of nodes")
      ->check(CLI::Range(1, kLocalNodesMax))
      ->capture_default_str();
  local->add_option("--shards", options.shards, "Number of shards, instead of --nodes")
      ->check(CLI::Range(1, kLocalNodesMax));
  local->add_option("--replicas", options.replicas, "Number of replicas per shard")
      ->check(CLI::Range(0, kLocalNodesMax - 1))
      ->capture_default_str();
  local
      ->add_option("--port", options.port,
                   "Port of the first node; the others use the following ports")
      ->check(CLI::Range(1, kLocalPortMax))
      ->capture_default_str();
  local
      ->add_option("--dir", options.directory,
                   "Data directory; default: a temporary directory that is deleted on exit")
      ->type_name("DIR");
  return local;
}

CLI::App* AddPromoteCommand(CLI::App& app, PromoteOptions& options) {
  CLI::App* const command = app.add_subcommand(
      "promote", "Turn this standby and the others into a cluster, after the old region is lost");
  CLI::Option* const stopped =
      command->add_flag("--old-region-stopped", options.old_region_stopped,
                        "Confirm that its nodes are stopped. Without an option, only check");
  CLI::Option* const rehearsal =
      command->add_flag("--rehearsal", options.rehearses, "Let the old cluster keep serving")
          ->excludes(stopped);
  command
      ->add_flag("--reject", options.rejects,
                 "On a node of the old cluster: undo a mistaken promotion")
      ->excludes(stopped, rehearsal);
  return command;
}

CLI::App* AddPlanCommand(CLI::App& app, ClusterArguments& arguments) {
  constexpr int kAddedShardsMax = 1000;
  CLI::App* const command =
      AddQueryCommand(app, "plan", "Print the slots that new shards would take", arguments.json);
  command->add_option("--add", arguments.added_shards, "Number of shards to add")
      ->check(CLI::Range(0, kAddedShardsMax))
      ->required();
  return command;
}

/// Prints the result of a cluster subcommand, and returns the exit code.
int PrintClusterResult(const Result<std::string>& text) {
  if (!text) {
    fmt::print(stderr, "cloakroom-cli cluster: {}\n", text.error().message);
    return text.error().code == Code::kInvalid ? kWrongClusterUsage : kClusterFailed;
  }
  fmt::print("{}", *text);
  return std::fflush(stdout) == 0 ? 0 : kClusterFailed;
}

}  // namespace

bool ManagesCluster(const std::vector<std::string>& args) {
  constexpr std::string_view kCommands[] = {
      "create",  "status",   "add",   "remove",  "failover",  "forget", "recover",
      "secret",  "local",    "drain", "reweigh", "rebalance", "set",    "backup",
      "abandon", "dedicate", "apply", "shrink",  "locate",    "plan",   "promote"};
  return args.front() == "cluster" &&
         (args.size() == 1 || args[1].starts_with('-') ||
          std::find(std::begin(kCommands), std::end(kCommands), args[1]) != std::end(kCommands));
}

int RunClusterCommand(Endpoint endpoint, const std::vector<std::string>& args) {
  endpoint.timeout = kAnswerTime;
  ClusterArguments arguments;
  CLI::App app(
      "Creates, inspects and changes the cluster of the node given by -h and -p.\n"
      "NODE is an address as printed by status, a node id, or a prefix of an id.",
      "cloakroom-cli [OPTIONS] cluster");
  app.set_help_flag("--help", "Print this help and exit");
  app.require_subcommand(1);
  CLI::App* const create =
      app.add_subcommand("create", "Create a cluster with this node as its first member");
  CLI::App* const status =
      AddQueryCommand(app, "status", "Print nodes, shards and warnings", arguments.json);
  CLI::App* const locate = AddQueryCommand(
      app, "locate", "Print the slot, ring point, shard and nodes of a name", arguments.json);
  locate->add_option("NAME", "A key, session token or user")->required();
  CLI::App* const plan = AddPlanCommand(app, arguments);
  CLI::App* const add = app.add_subcommand("add", "Add an empty node to the cluster");
  add->add_option("ADDRESS", arguments.node, "The client address of the new node")
      ->option_text("HOST:PORT")
      ->required();
  CLI::App* const remove =
      app.add_subcommand("remove", "Remove a running node, after others have taken over its roles");
  remove->add_option("NODE", arguments.node, "The node")->required();
  CLI::App* const forget = app.add_subcommand("forget", "Remove a node that is permanently lost");
  forget->add_option("NODE", arguments.node, "The node")->required();
  CLI::App* const failover =
      app.add_subcommand("failover", "Promote a replica to primary (planned failover)");
  failover->add_option("NODE", arguments.node, "The replica; default: any in-sync replica");
  CLI::App* const recover = app.add_subcommand(
      "recover", "Create a new cluster from this node's data after quorum is permanently lost");
  CLI::App* const promote = AddPromoteCommand(app, arguments.promotion);
  CLI::App* const drain = AddShardCommand(
      app, "drain", "Migrate all slots of a shard to the other shards", arguments.shard);
  CLI::App* const abandon = AddShardCommand(
      app, "abandon", "Discard a shard whose nodes are all permanently lost", arguments.shard);
  CLI::App* const dedicate = AddShardCommand(
      app, "dedicate", "Dedicate a shard to friendships, or undo that", arguments.shard);
  dedicate->add_option("TABLE", arguments.table, "friends: only friendships; none: any data")
      ->required()
      ->check(CLI::IsMember({"friends", "none"}, CLI::ignore_case));
  CLI::App* const reweigh =
      AddShardCommand(app, "reweigh", "Change a shard's share of the slots", arguments.shard);
  reweigh->add_option("WEIGHT", arguments.weight, "1: in proportion to its memory; 0: no slots")
      ->required()
      ->check(CLI::Range(0.0, 1000.0));
  CLI::App* const rebalance =
      app.add_subcommand("rebalance", "Migrate slots until the shards are balanced");
  rebalance->add_flag("--stop", arguments.stops, "Stop slot migration instead");
  CLI::App* const backup = app.add_subcommand(
      "backup", "Save a backup of each shard; cloakroom-server --recover-from restores them");
  backup
      ->add_option(
          "NAME", arguments.name,
          "The file's name in each backup-dir; %Y %m %d %H %M %S and %F are the time in UTC")
      ->required();
  CLI::App* const set = AddSetCommand(app, arguments.rules);
  CLI::App* const apply = AddWantedCommand(
      app, "apply", "Create or grow a cluster of these nodes, and wait for it", arguments.wanted);
  AddClientRules(*apply, arguments.wanted.rules);
  CLI::App* const shrink = AddWantedCommand(
      app, "shrink", "Move all data to these nodes, and remove the others", arguments.wanted);
  shrink->add_flag("--if-running", arguments.wanted.if_running,
                   "Do nothing if all of them are down, or in no cluster");
  CLI::App* const secret =
      app.add_subcommand("secret", "Print a new secret for cluster-secret-file");
  CLI::App* const local = AddLocalCommand(app, arguments.local);

  if (const auto code = ParseArguments(app, TakeLocatedName(args, arguments.name))) return *code;
  if (local->parsed()) return RunLocalCluster(arguments.local);
  Result<std::string> text = std::string();
  if (create->parsed()) text = Create(endpoint);
  if (status->parsed()) text = Status(endpoint, arguments.json);
  if (locate->parsed())
    text = Query(endpoint, {"CLUSTER", "LOCATE", arguments.name}, arguments.json, LocationText);
  if (plan->parsed())
    text = Query(endpoint, {"CLUSTER", "PLAN", std::to_string(arguments.added_shards)},
                 arguments.json, PlanText);
  if (add->parsed()) text = Add(endpoint, arguments.node);
  if (remove->parsed()) text = Remove(endpoint, arguments.node, false);
  if (forget->parsed()) text = Remove(endpoint, arguments.node, true);
  if (failover->parsed())
    text = failover->count("NODE") > 0 && arguments.node.empty()
               ? Result<std::string>(Fail(Code::kInvalid, "NODE is empty"))
               : Failover(endpoint, arguments.node);
  if (recover->parsed()) text = Recover(endpoint);
  if (promote->parsed()) text = PromoteStandbys(endpoint, arguments.promotion);
  if (drain->parsed()) text = Reweigh(endpoint, arguments.shard, "0");
  if (abandon->parsed()) text = Abandon(endpoint, arguments.shard);
  if (reweigh->parsed()) text = Reweigh(endpoint, arguments.shard, arguments.weight);
  if (dedicate->parsed()) text = Dedicate(endpoint, arguments.shard, arguments.table);
  if (rebalance->parsed()) text = Rebalance(endpoint, arguments.stops);
  if (backup->parsed()) text = BackUp(endpoint, arguments.name);
  if (set->parsed()) text = SetRules(endpoint, arguments.rules);
  if (apply->parsed()) text = ApplyCluster(endpoint, arguments.wanted);
  if (shrink->parsed()) text = ShrinkCluster(endpoint, arguments.wanted);
  if (secret->parsed()) text = Secret();
  return PrintClusterResult(text);
}

}  // namespace cloakroom
