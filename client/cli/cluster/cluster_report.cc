#include "client/cli/cluster/cluster_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "client/cli/format/json_text.h"
#include "client/cli/format/text_layout.h"
#include "store/base/format.h"
#include "store/base/hash.h"

namespace cloakroom {
namespace {

using Json = nlohmann::json;

constexpr uint64_t kDefaultFailoverTimeoutMs = 500;
// Only the first 16 digits of a node id are shown, because the rest are zeros.
constexpr size_t kShownIdDigits = 16;

/// Values are copied recursively, so a reply that is nested too deeply counts as null.
Json ParseReply(std::string_view text) {
  return IsJsonTooDeep(text) ? Json() : Json::parse(text, nullptr, false);
}

/// The member `name` of an object, or null if there is none.
Json Member(const Json& object, const char* name) {
  const auto found = object.find(name);
  return found == object.end() ? Json() : *found;
}

std::string Text(const Json& object, const char* name) {
  const Json member = Member(object, name);
  return member.is_string() ? member.get<std::string>() : std::string();
}

uint64_t Number(const Json& object, const char* name) {
  const Json member = Member(object, name);
  return member.is_number_unsigned() ? member.get<uint64_t>() : 0;
}

uint16_t Port(const Json& object, const char* name) {
  const uint64_t port = Number(object, name);
  return port <= UINT16_MAX ? static_cast<uint16_t>(port) : 0;
}

bool Flag(const Json& object, const char* name) {
  const Json member = Member(object, name);
  return member.is_boolean() && member.get<bool>();
}

ClusterReport::Node ReadNode(const Json& object) {
  ClusterReport::Node node;
  node.id = Text(object, "id");
  node.host = Text(object, "host");
  node.port = Port(object, "port");
  node.client_port = Port(object, "cluster_client_port");
  node.link_port = Port(object, "cluster_port");
  node.role = Text(object, "role");
  if (Member(object, "shard").is_number_unsigned()) node.shard = Number(object, "shard");
  node.votes = Flag(object, "voter");
  node.in_sync = Flag(object, "in_step");
  node.reads = Flag(object, "reads");
  node.no_failover = Flag(object, "no_failover");
  if (Member(object, "silent_ms").is_number_unsigned())
    node.since_contact_ms = static_cast<int64_t>(Number(object, "silent_ms"));
  if (object.contains("newest") && object["newest"].is_number())
    node.newest = Number(object, "newest");
  node.newest_epoch = Number(object, "newest_epoch");
  return node;
}

ClusterReport::Shard ReadShard(const Json& object) {
  ClusterReport::Shard shard;
  shard.id = Number(object, "id");
  shard.epoch = Number(object, "epoch");
  shard.primary = Text(object, "primary");
  shard.slots = Number(object, "slots");
  shard.friend_slots =
      object.contains("friend_slots") ? Number(object, "friend_slots") : shard.slots;
  shard.dedicated = !Text(object, "dedicated").empty();
  if (const Json weight = Member(object, "weight"); weight.is_number())
    shard.weight = weight.get<double>();
  shard.leaves = Flag(object, "leaves");
  shard.moves = Flag(object, "moves");
  return shard;
}

std::string InSmallLetters(std::string_view text) {
  std::string small(text);
  for (char& c : small)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c + ('a' - 'A'));
  return small;
}

/// Formats the time since the last contact with a node, to fit a column.
std::string SinceContactText(const ClusterReport& report, const ClusterReport::Node& node) {
  if (node.id == report.self) return "-";
  if (!node.since_contact_ms) return "never heard";
  constexpr int64_t kSecondsFromMs = 10'000;
  if (*node.since_contact_ms < kSecondsFromMs) return fmt::format("{} ms", *node.since_contact_ms);
  return fmt::format("{} s", *node.since_contact_ms / 1000);
}

std::string HoldingsOf(const ClusterReport::Shard& shard) {
  std::string text = shard.slots > 0 ? "keys, sessions, users" : "";
  if (shard.friend_slots > 0) text += text.empty() ? "friends" : ", friends";
  if (text.empty()) text = "nothing";
  return shard.dedicated ? text + " (dedicated)" : text;
}

std::string ShardTable(const ClusterReport& report) {
  const bool shows_friends = report.SeparatesFriends();
  std::vector<TextRow> rows = {{"shard", "epoch", "primary", "slots", "weight"}};
  if (shows_friends) rows.back().insert(rows.back().end(), {"friend slots", "holds"});
  for (const ClusterReport::Shard& shard : report.shards) {
    const ClusterReport::Node* const primary = report.Find(shard.primary);
    rows.push_back({std::to_string(shard.id), std::to_string(shard.epoch),
                    primary == nullptr ? "none" : NameOf(*primary), std::to_string(shard.slots),
                    shard.leaves ? "leaves" : fmt::format("{}", shard.weight)});
    if (shows_friends)
      rows.back().insert(rows.back().end(),
                         {std::to_string(shard.friend_slots), HoldingsOf(shard)});
  }
  return TableText(rows);
}

void AddOwnerRows(std::vector<TextRow>& rows, const std::string& prefix, const Json& owner) {
  rows.push_back({prefix + "shard", Member(owner, "shard").dump()});
  if (Member(owner, "moving_to").is_number())
    rows.back().back() += fmt::format(", moving to shard {}", Number(owner, "moving_to"));
  for (const Json& node : Member(owner, "nodes"))
    rows.push_back({prefix + Text(node, "role"), NameOf(ReadNode(node))});
}

}  // namespace

const ClusterReport::Node* ClusterReport::Find(std::string_view id) const {
  const auto found =
      std::find_if(nodes.begin(), nodes.end(), [id](const Node& node) { return node.id == id; });
  return found == nodes.end() ? nullptr : &*found;
}

bool ClusterReport::SeparatesFriends() const {
  return std::any_of(shards.begin(), shards.end(), [](const Shard& shard) {
    return shard.dedicated || shard.friend_slots != shard.slots;
  });
}

Result<ClusterReport> ReadClusterReport(std::string_view text) {
  const Json object = ParseReply(text);
  if (!object.is_object())
    return Fail(Code::kUnavailable, "CLUSTER STATUS did not return a JSON object");
  ClusterReport report;
  report.cluster = Text(object, "cluster");
  report.version = Number(object, "version");
  report.placement = Text(object, "placement");
  report.self = Text(object, "self");
  for (const Json& node : Member(object, "nodes"))
    if (node.is_object()) report.nodes.push_back(ReadNode(node));
  for (const Json& shard : Member(object, "shards"))
    if (shard.is_object()) report.shards.push_back(ReadShard(shard));
  report.slots_to_move = Number(object, "slots_to_move");
  report.move_bytes_left = Number(object, "move_bytes_left");
  report.move_bytes_per_second = Number(object, "move_bytes_per_second");
  report.move_seconds_left = Number(object, "move_seconds_left");
  report.failover_timeout_ms = Number(object, "failover_timeout_ms");
  report.moves_stopped = Flag(object, "moves_stopped");
  for (const Json& ns : Member(object, "scattered"))
    if (ns.is_string()) report.scattered.push_back(ns.get<std::string>());
  for (const Json& row : Member(object, "second_shard_refuses"))
    if (row.is_object())
      report.refusals.push_back({Text(row, "command"), Number(row, "calls"), Text(row, "remedy")});
  for (const Json& warning : Member(object, "warnings"))
    if (warning.is_string()) report.warnings.push_back(warning.get<std::string>());
  return report;
}

std::string NameOf(const ClusterReport::Node& node) {
  const bool has_colon = node.host.find(':') != std::string::npos;
  return fmt::format("{}{}{}:{}", has_colon ? "[" : "", node.host, has_colon ? "]" : "", node.port);
}

std::string MovesText(const ClusterReport& report) {
  std::string text = fmt::format("{} slots left", report.slots_to_move);
  if (report.moves_stopped) return text + ", but cluster rebalance --stop has stopped them";
  if (report.move_seconds_left == 0) return text;
  return text + fmt::format(", about {:.1f} MB at {:.1f} MB/s: {} s",
                            static_cast<double>(report.move_bytes_left) / 1e6,
                            static_cast<double>(report.move_bytes_per_second) / 1e6,
                            report.move_seconds_left);
}

std::string ClusterTables(const ClusterReport& report) {
  std::string text;
  if (!report.cluster.empty()) {
    text = fmt::format("cluster {}, version {}", report.cluster, report.version);
    if (report.failover_timeout_ms > kDefaultFailoverTimeoutMs)
      text += fmt::format(", failover timeout {} ms", report.failover_timeout_ms);
    if (!report.placement.empty()) text += ", placement " + report.placement;
    text += "\n\n";
    std::vector<TextRow> rows = {
        {"node", "id", "role", "shard", "votes", "in step", "silent for", "newest record"}};
    for (const ClusterReport::Node& node : report.nodes) {
      const bool has_data = node.role == "primary" || node.role == "replica";
      rows.push_back(
          {NameOf(node), node.id.substr(0, kShownIdDigits), node.role,
           node.shard ? std::to_string(*node.shard) : "-", node.votes ? "yes" : "no",
           !has_data      ? "-"
           : node.in_sync ? "yes"
                          : "no",
           SinceContactText(report, node),
           (has_data || node.IsStandby()) && node.newest ? std::to_string(*node.newest) : "-"});
    }
    if (std::ranges::any_of(report.nodes, &ClusterReport::Node::reads)) {
      rows.front().emplace_back("reads");
      for (size_t i = 0; i < report.nodes.size(); ++i)
        rows[i + 1].emplace_back(report.nodes[i].reads ? "yes" : "-");
    }
    text += TableText(rows);
    if (!report.shards.empty()) text += "\n" + ShardTable(report);
  }
  if (report.slots_to_move > 0)
    text += fmt::format("\nslots move to other shards: {}\n", MovesText(report));
  if (!report.scattered.empty()) text += "\n";
  for (const std::string& ns : report.scattered)
    text += "scattered: " + ns + " has sessions outside the slots of their users\n";
  if (!report.refusals.empty()) {
    std::vector<TextRow> rows = {{"a second shard would refuse", "calls", "remedy"}};
    for (const ClusterReport::Refusal& each : report.refusals)
      rows.push_back({each.command, std::to_string(each.calls), each.remedy});
    text += "\n" + TableText(rows);
  }
  if (!text.empty() && !report.warnings.empty()) text += "\n";
  for (const std::string& warning : report.warnings) text += "warning: " + warning + "\n";
  return text;
}

std::string LocationText(std::string_view reply) {
  const Json location = ParseReply(reply);
  const uint64_t slot = Number(location, "slot");
  std::vector<TextRow> rows = {
      {"slot", std::to_string(slot)},
      {"point", fmt::format("{}, {:.1f} degrees on the ring", Text(location, "point"),
                            360.0 * static_cast<double>(slot) / kSlotCount)}};
  AddOwnerRows(rows, "", location);
  const Json shard = Member(location, "shard");
  if (const Json node = Member(location, "virtual_node"); node.is_object())
    rows.push_back(
        {"next virtual node",
         fmt::format(
             "of shard {}, at slot {}{}", Number(node, "shard"), Number(node, "slot"),
             Member(node, "shard") == shard ? "" : "; balancing placed the slot elsewhere")});
  if (const Json friends = Member(location, "friends"); Member(friends, "shard") != shard)
    AddOwnerRows(rows, "friendships: ", friends);
  return TableText(rows);
}

std::string PlanText(std::string_view reply) {
  const Json plan = ParseReply(reply);
  const auto cell = [](const Json& object, const char* name) {
    return std::to_string(Number(object, name));
  };
  const auto counted = [&plan](const char* name, const char* noun) {
    return Counted(Number(plan, name), noun);
  };
  std::string text = fmt::format("adding {} of {} would move {}, with placement {}\n\n",
                                 counted("add", "shard"), counted("nodes_per_shard", "node"),
                                 counted("slots_to_move", "slot"), Text(plan, "placement"));
  std::vector<TextRow> rows = {{"shard", "slots now", "slots after"}};
  for (const Json& shard : Member(plan, "shards"))
    rows.push_back({cell(shard, "id"), cell(shard, "slots"), cell(shard, "slots_after")});
  text += TableText(rows);
  rows = {{"from", "to", "slots"}};
  for (const Json& move : Member(plan, "moves"))
    rows.push_back({cell(move, "from"), cell(move, "to"),
                    cell(move, "slots") + (Flag(move, "friends") ? " friend slots" : "")});
  if (rows.size() > 1) text += "\n" + TableText(rows);
  for (const Json& warning : Member(plan, "warnings"))
    if (warning.is_string()) text += "\nwarning: " + warning.get<std::string>() + "\n";
  return text;
}

Result<ClusterReport::Node> NodeNamed(const ClusterReport& report, std::string_view name) {
  const std::string id = InSmallLetters(name);
  std::vector<const ClusterReport::Node*> found;
  for (const ClusterReport::Node& node : report.nodes)
    if (id == InSmallLetters(NameOf(node)) || (!id.empty() && node.id.starts_with(id)))
      found.push_back(&node);
  if (found.size() == 1) return *found.front();
  if (found.empty())
    return Fail(Code::kInvalid,
                "no node of the cluster is called \"{}\"; cluster status lists the nodes", name);
  return Fail(Code::kInvalid,
              "more than one node of the cluster is called \"{}\": use an id of cluster status",
              name);
}

Result<ClusterReport::Shard> ShardNamed(const ClusterReport& report, std::string_view name) {
  std::optional<uint64_t> id;
  for (const ClusterReport::Shard& shard : report.shards)
    if (name == std::to_string(shard.id)) id = shard.id;
  if (!id) {
    const Result<ClusterReport::Node> node = NodeNamed(report, name);
    if (node) id = node->shard;
  }
  for (const ClusterReport::Shard& shard : report.shards)
    if (id && shard.id == *id) return shard;
  return Fail(Code::kInvalid,
              "no shard or member of a shard is called \"{}\"; cluster status lists them", name);
}

}  // namespace cloakroom
