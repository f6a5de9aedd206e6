// What a ClusterNode reports to operators: contacts, slot migration, health and warnings.

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/cluster/cluster_node.h"
#include "store/base/log.h"
#include "store/cluster/failover/placement_warnings.h"
#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/slots/slot_plan.h"
#include "store/cluster/topology/node_message.h"

namespace cloakroom {
namespace {

constexpr TimeMs kStrangerMs = 10'000;  // how long a node of another cluster is remembered
constexpr std::string_view kKeptOut =
    "This process is rejected because another process with the same node id is running. One of "
    "them runs with a copy of the other's directory. Stop this one, and start it with an empty "
    "directory";

}  // namespace

ClusterControl::Contact ClusterNode::LastContact(NodeId node) const {
  Contact contact;
  if (node == self()) {
    // This node counts as unreachable if the other nodes reject it as a duplicate, or use a
    // different cluster secret.
    const bool is_refused = links_->namesakes().is_second() ||
                            (member_->topology() == nullptr && topology() != nullptr &&
                             !admission_.WhoHasAnotherSecret(*topology()).empty());
    contact.since_contact_ms = is_refused ? (env_.clock.MonotonicUs() - started_us_) / 1000 : 0;
    if (shard_ != nullptr) contact.newest = shard_->newest().sequence;
    if (shard_ != nullptr) contact.epoch = shard_->newest().epoch;
    return contact;
  }
  if (const std::optional<TimeMs> since_contact_ms = member_->SinceContactMs(node))
    contact.since_contact_ms = *since_contact_ms;
  if (copy_ != nullptr) contact.newest = copy_->ConfirmedBy(node);
  return contact;
}

ClusterControl::Moves ClusterNode::moves() const {
  const Topology* const newest = topology();
  if (newest == nullptr) return {};
  if (slots_to_move_.first != newest->version)
    slots_to_move_ = {newest->version, SlotPlan::Left(*newest)};
  Moves moves{.slots = slots_to_move_.second};
  if (moves_ == nullptr || moves.slots == 0) return moves;
  for (const SlotsReport& report : moves_->reports()) {
    const TopologyShard* const from = newest->FindShard(report.from);
    if (from == nullptr || from->transfer.to == kNoShard) continue;
    moves.bytes += report.bytes_left;
    if (report.is_full) {
      moves.full.insert(report.to);
      continue;
    }
    moves.bytes_per_second += report.bytes_per_second;
    if (report.bytes_per_second > 0)
      moves.seconds = std::max(moves.seconds, report.bytes_left / report.bytes_per_second + 1);
  }
  return moves;
}

ClusterHealth ClusterNode::Health() {
  health_due_us_ = env_.clock.MonotonicUs() + HealthWatch::kLookMs * 1000;
  reach_->DropIdle();
  ClusterHealth health;
  if (topology() != nullptr)
    health = health_.Look(
        {.topology = *topology(),
         .is_chosen = member_->topology() != nullptr,
         .self = self(),
         .is_new = admission_.is_new(),
         .serves = serves() || member_->IsLeaseDelayed(),
         .incarnation = member_->incarnation(),
         .has_fresh_copy = has_fresh_copy_,
         .since_contact_ms = [this](NodeId node) { return member_->SinceContactMs(node); },
         .disk_state = [this](NodeId node) { return disks_->Of(node).state; },
         .has_link = [this](ShardId shard) { return shard_links_->IsUp(shard); },
         .check_reach = [this] { return CheckReach(self()); }});
  health.standby_lag_ms = standby_watch_.lag_ms();
  health.all_disks_impaired = health.disk_faults.contains(self()) &&
                              disks_->AreOthersImpaired(*topology(), [this](NodeId id) {
                                return member_->SinceContactMs(id);
                              });
  if (std::string why = admission_.WhyOutside(topology(), self()); !why.empty())
    health.why_not_ready = std::move(why);
  if (health.why_not_ready.empty() && has_shard_ && supersession_->is_asking())
    health.why_not_ready = "this node is asking the standbys whether they were promoted";
  if (!health.why_not_ready.empty())
    if (std::vector<std::string> refusals = links_->builds().Refusals(); !refusals.empty())
      health.why_not_ready = std::move(refusals.front());
  if (successor_ != kNoCluster) health.why_not_ready = supersession_->Notice();
  if (links_->namesakes().is_second()) health.why_not_ready = kKeptOut;
  return health;
}

/// Records a message that was refused because its sender belongs to another cluster. One of the
/// two clusters may have been recovered from the other.
void ClusterNode::RecordStranger(const PeerAddress& from, std::string_view message) {
  const Result<NodeMessage> read = DecodeNodeMessage(message);
  const Topology* const known = topology();
  if (!read || known == nullptr || read->cluster == kNoCluster || read->cluster == known->cluster)
    return;
  const bool is_new = !HasStranger();
  supersession_->OnMessage(from, *read);
  may_be_superseded_ = true;
  env_.scheduler.RequestIteration();
  stranger_ = supersession_->DescribeStranger(from, *read);
  stranger_us_ = env_.clock.MonotonicUs();
  if (is_new) Log(LogLevel::kWarning, "{}", stranger_);
}

bool ClusterNode::HasStranger() const {
  return !stranger_.empty() && env_.clock.MonotonicUs() - stranger_us_ < kStrangerMs * 1000;
}

std::vector<ClusterWarning> ClusterNode::Warnings() const {
  if (links_->namesakes().is_second()) return {{"cluster_outside", std::string(kKeptOut)}};
  std::vector<ClusterWarning> warnings;
  const auto add = [&warnings](WarningKind kind, std::string text) {
    if (!text.empty()) warnings.push_back({kind, std::move(text)});
  };
  add("cluster_outside", admission_.WhyOutside(topology(), self()));
  const std::vector<std::string> refusals = links_->builds().Refusals();
  for (const std::string& text : refusals) add("cluster_node", text);
  if (topology() == nullptr) return warnings;
  // A node that is in contact is about to replace its entry. A refused one must not be forgotten.
  for (const TopologyNode& node : topology()->nodes)
    if (refusals.empty() && node.id != self() && !IsAlive(member_->SinceContactMs(node.id)))
      add("cluster_node", OldEntryWarning(node));
  add("cluster_stranger", supersession_->Notice());
  add("cluster_secret", admission_.WhoHasAnotherSecret(*topology()));
  if (HasStranger()) add("cluster_stranger", stranger_);
  if (subscribers_->is_incomplete())
    add("cluster_subscribers",
        "PUBSUB and PUBLISH count too few subscribers, because the channel names of the other "
        "nodes exceed a sixteenth of this node's memory. Raise maxmemory");
  for (const auto& [node, at] : links_->namesakes().Seen())
    add("cluster_stranger",
        fmt::format("A second process with the id of node {:016x} is rejected: it is at {}:{}, and "
                    "runs with a copy of that node's directory. Stop it",
                    node, at.host, at.port));
  if (member_->topology() == nullptr) return warnings;
  for (const TopologyShard& shard : topology()->shards)
    if (const std::optional<PeerAddress>& via = shard_links_->To(shard.id).detour())
      add("cluster_detour",
          fmt::format("The primary of shard {} cannot be reached from here. Clients are forwarded "
                      "through {}:{}",
                      shard.id, via->host, via->port));
  const auto absent_ms = [this](NodeId id) { return member_->AbsentMs(id); };
  const PlacementWarnings placement = ReviewPlacement(*topology(), absent_ms);
  for (const std::string& text : placement.of_votes) add("cluster_votes", text);
  for (const std::string& text : placement.of_replicas) add("cluster_placement", text);
  add("cluster_size", SizeWarning(*topology()));
  add("cluster_size", SingleShardWarning(*topology(), absent_ms));
  return warnings;
}

void ClusterNode::WarnOfRemoteReplicas(std::vector<ServerWarning>& warnings) const {
  if (topology() == nullptr) return;
  standby_watch_.Warn(*topology(), self(), warnings);
  outside_replicas_.Warn(*topology(), member_->leads(), warnings);
}

void ClusterNode::ForEachLink(FunctionRef<void(const Link& link)> visit) const {
  for (const NodeLinks::Link& link : links_->links())
    visit({.node = link.peer,
           .incoming = !link.outgoing,
           .created_ms = link.made_ms,
           .queued_bytes = link.queued_bytes});
}

}  // namespace cloakroom
