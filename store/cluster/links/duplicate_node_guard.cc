#include "store/cluster/links/duplicate_node_guard.h"

#include <fmt/format.h>

#include <string>

#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

// For this long after its start, a node may not yet have reached its peers at their listed
// addresses.
constexpr int64_t kStartUs = 1'000'000;
// The last messages of a process that has exited arrive within this time.
constexpr int64_t kFarewellUs = 200'000;
// How long a process stays marked as a duplicate. It must exceed the one-second probe interval.
constexpr int64_t kSecondUs = 3'000'000;
// How long a process with a duplicate node id is remembered. It retries every second.
constexpr int64_t kNamesakeRememberedUs = 4'000'000;

std::string TwoProcessesOf(NodeId node) {
  return fmt::format(
      "two nodes have the id {:016x}: one of them runs with a copy of the other's data directory",
      node);
}

}  // namespace

void DuplicateNodeGuard::Learn(const Topology& topology) {
  addresses_.clear();
  for (const TopologyNode& node : topology.nodes) addresses_[node.id] = node.link_address();
  std::erase_if(admitted_, [](const auto& each) { return each.second.expired(); });
}

std::optional<PeerAddress> DuplicateNodeGuard::AddressOf(NodeId node) const {
  const auto found = addresses_.find(node);
  return found == addresses_.end() ? std::nullopt : std::optional(found->second);
}

Result<std::shared_ptr<NodeProcess>> DuplicateNodeGuard::Admit(NodeId node, uint64_t run,
                                                               const PeerAddress& address,
                                                               bool is_called) {
  const int64_t now_us = clock_.MonotonicUs();
  const std::optional<PeerAddress> own_address = AddressOf(node);
  const bool admits_all = InjectBug(Bug::kAdmitsClone);
  if (node == self_) {
    if (is_called && own_address == address && !admits_all) second_until_us_ = now_us + kSecondUs;
    return tl::unexpected(Refuse(node, run, address, INT64_MAX));
  }
  std::shared_ptr<NodeProcess> process = admitted_[node].lock();
  if (process != nullptr && process->run == run) {
    if (own_address == address)
      process->address = address;  // the peer may have been stored under an alias
    return process;
  }
  if (process != nullptr && !admits_all) {
    if (own_address != address || own_address == process->address)
      return tl::unexpected(Refuse(node, run, address, process->last_contact_us));
    process->dismissal = "another process has the id of its node";
  } else if (own_address && own_address != address && !is_called &&
             now_us - started_us_ < kStartUs) {
    return Fail(Code::kUnavailable,
                "node {:016x} has a new address, and may still be at the old one", node);
  }
  refused_.erase(node);
  process = std::make_shared<NodeProcess>(NodeProcess{run, address, now_us});
  admitted_[node] = process;
  return process;
}

Error DuplicateNodeGuard::Refuse(NodeId node, uint64_t run, const PeerAddress& address,
                                 int64_t other_contact_us) {
  const int64_t now_us = clock_.MonotonicUs();
  Refused& refused = refused_[node];
  if (refused.run != run) refused = {.run = run, .address = address, .first_us = now_us};
  refused.last_us = now_us;
  refused.is_sure = other_contact_us > refused.first_us + kFarewellUs;
  if (!refused.is_sure)
    return {Code::kUnavailable, fmt::format("another process of node {:016x} is connected", node)};
  return {Code::kUnavailable, TwoProcessesOf(node)};
}

void DuplicateNodeGuard::RecordRefusal(std::string_view reason) {
  if (reason == TwoProcessesOf(self_)) second_until_us_ = clock_.MonotonicUs() + kSecondUs;
}

bool DuplicateNodeGuard::is_second() const {
  return second_until_us_ != 0 && clock_.MonotonicUs() < second_until_us_;
}

std::vector<DuplicateNodeGuard::Namesake> DuplicateNodeGuard::Seen() const {
  std::vector<Namesake> seen;
  for (const auto& [node, refused] : refused_)
    if (refused.is_sure && refused.last_us >= second_until_us_ &&
        clock_.MonotonicUs() - refused.last_us < kNamesakeRememberedUs)
      seen.push_back({node, refused.address});
  return seen;
}

}  // namespace cloakroom
