#include "store/cluster/links/build_guard.h"

#include <fmt/format.h>

#include <utility>

#include "store/cluster/links/link_address.h"
#include "store/cluster/topology/features.h"

namespace cloakroom {
namespace {

// How long a refusal is reported. Both nodes retry every second.
constexpr int64_t kRefusalReportedUs = 4'000'000;

std::string TooOldAt(const PeerAddress& address) {
  return fmt::format(
      "The node at {0} runs a version before {1}. Upgrade the cluster to {1} first, or stop all "
      "its nodes and start them with this version",
      AddressText(address), kOldestRelease);
}

}  // namespace

void BuildGuard::Learn(const Topology& topology) {
  std::erase_if(unnamed_, [](const auto& each) { return each.second.expired(); });
  version_ = topology.version;
  listed_.clear();
  for (const TopologyNode& node : topology.nodes) {
    const Entry& entry = listed_[node.id] = {node.build, {node.host, node.port}};
    static_cast<void>(CheckUnnamed(node.id, entry));
  }
}

Result<void> BuildGuard::Admit(NodeId node, uint32_t build,
                               const std::shared_ptr<NodeProcess>& process) {
  unnamed_.erase(node);
  if (const auto old = refused_.extract(node); old && old.mapped().run == process->run)
    return Refuse(node, *process, old.mapped().address);
  if (build >= kOldestNodeBuild) return {};
  if (build != 0) return Refuse(node, *process, process->address);
  unnamed_[node] = process;
  const auto entry = listed_.find(node);
  return entry == listed_.end() ? Result<void>() : CheckUnnamed(node, entry->second);
}

Result<void> BuildGuard::CheckSender(NodeId node, const Topology& sent) {
  const TopologyNode* const own = sent.Find(node);
  if (own == nullptr || (listed_.contains(node) && sent.version <= version_)) return {};
  return CheckUnnamed(node, {own->build, {own->host, own->port}});
}

Result<void> BuildGuard::CheckUnnamed(NodeId node, const Entry& entry) {
  const auto found = unnamed_.find(node);
  if (found == unnamed_.end() || entry.build >= kOldestNodeBuild) return {};
  const std::shared_ptr<NodeProcess> process = found->second.lock();
  return process == nullptr ? Result<void>() : Refuse(node, *process, entry.address);
}

Result<void> BuildGuard::Refuse(NodeId node, NodeProcess& process, PeerAddress address) {
  process.dismissal = TooOldAt(address);
  refused_[node] = {process.run, std::move(address), clock_.MonotonicUs()};
  return Fail(Code::kUnavailable, "{}", process.dismissal);
}

std::vector<std::string> BuildGuard::Refusals() const {
  std::vector<std::string> reasons;
  for (const auto& [node, refused] : refused_)
    if (clock_.MonotonicUs() - refused.last_us < kRefusalReportedUs)
      reasons.push_back(TooOldAt(refused.address));
  return reasons;
}

std::string OldEntryWarning(const TopologyNode& node) {
  if (node.build >= kOldestNodeBuild) return {};
  return fmt::format(
      "The node at {} last ran a version before {}. Start it with this version, or run cluster "
      "forget",
      AddressText({node.host, node.port}), kOldestRelease);
}

}  // namespace cloakroom
