#include "client/cli/copy_in/fit.h"

#include <fmt/format.h>

#include <algorithm>

#include "store/base/format.h"

namespace cloakroom::copy_in {
namespace {

constexpr int64_t kMegabyte = int64_t{1} << 20;
constexpr double kTightShare = 0.8;
constexpr double kFullShare = 0.95;
constexpr double kAdvisedShare = 0.75;

/// What a node needs under one of its limits.
struct Demand {
  int64_t limit_bytes = 0;  // 0: none
  int64_t lasting_bytes = 0;
  int64_t peak_bytes = 0;

  /// How full the limit is. The peak may use all of it.
  [[nodiscard]] double Share() const {
    if (limit_bytes == 0) return 0;
    const auto limit = static_cast<double>(limit_bytes);
    const double lasting = static_cast<double>(lasting_bytes) / limit;
    return peak_bytes > limit_bytes ? static_cast<double>(peak_bytes) / limit : lasting;
  }
  /// A limit that leaves room for the application's writes, and for an error in the estimate.
  [[nodiscard]] int64_t Advised() const {
    const auto bytes = static_cast<int64_t>(static_cast<double>(lasting_bytes) / kAdvisedShare);
    return (std::max(bytes, peak_bytes + peak_bytes / 8) / kMegabyte + 1) * kMegabyte;
  }
};

struct NodeDemand {
  Demand keys;
  Demand all;
};

/// Adds up the growth of a node's slots. Only one value is written at a time.
Growth::Slot GrowthAt(const Target::DataNode& node, const Growth& growth) {
  Growth::Slot sum;
  for (const auto& [first, last] : node.slots)
    for (uint32_t number = first; number <= last && number < kSlotCount; ++number) {
      const Growth::Slot& slot = growth.slots[number];
      sum.lasting_bytes += slot.lasting_bytes;
      sum.ledger_bytes += slot.ledger_bytes;
      sum.reserve_bytes = std::max(sum.reserve_bytes, slot.reserve_bytes);
      sum.largest_bytes = std::max(sum.largest_bytes, slot.largest_bytes);
    }
  return sum;
}

NodeDemand DemandOf(const Target::DataNode& node, const Growth& growth, bool while_copying) {
  const auto figure = [&node](std::string_view name) {
    return static_cast<int64_t>(InfoNumber(*node.memory, name));
  };
  const Growth::Slot added = GrowthAt(node, growth);
  const int64_t keys = figure("used_memory_keys") + added.lasting_bytes;
  // Ordinary history gives way to keys. Sessions do so only with maxmemory-evict-anonymous yes.
  const int64_t evictable =
      figure("maxmemory_evict_anonymous") == 1 ? figure("used_memory_evictable") : 0;
  const int64_t all = figure("used_memory") - figure("mem_not_counted_for_evict") -
                      figure("used_memory_history_ordinary") - evictable + added.lasting_bytes;
  NodeDemand demand{{figure("maxmemory_keys"), keys},
                    {std::max(figure("maxmemory"), figure("maxmemory_effective")), all}};
  if (while_copying) {
    demand.keys.peak_bytes = keys + added.ledger_bytes + added.reserve_bytes;
    demand.all.peak_bytes = all + added.ledger_bytes + added.reserve_bytes + added.largest_bytes;
  }
  return demand;
}

/// The options to raise, so that no node is tight.
class Advice {
 public:
  void Add(NodeDemand demand) {
    if (demand.keys.Share() > kTightShare) {
      const int64_t advised = demand.keys.Advised();
      keys_bytes_ = std::max(keys_bytes_, advised);
      // Sessions must still fit when the keys reach their new limit.
      demand.all.lasting_bytes += advised - demand.keys.lasting_bytes;
    }
    if (demand.all.Share() > kTightShare) all_bytes_ = std::max(all_bytes_, demand.all.Advised());
  }

  [[nodiscard]] std::string Text(bool has_several_nodes) const {
    std::vector<std::string> parts;
    if (keys_bytes_ > 0)
      parts.push_back(fmt::format("maxmemory-keys to {}mb", keys_bytes_ / kMegabyte));
    if (all_bytes_ > 0) parts.push_back(fmt::format("maxmemory to {}mb", all_bytes_ / kMegabyte));
    return fmt::format("Set {} or more{}, with CONFIG SET and in the configuration",
                       JoinText(parts, " and "), has_several_nodes ? " on each node" : "");
  }

 private:
  int64_t keys_bytes_ = 0;
  int64_t all_bytes_ = 0;
};

/// Describes the fuller limit of a node.
std::string Describe(const Target::DataNode& node, const NodeDemand& demand) {
  const bool is_of_keys = demand.keys.Share() >= demand.all.Share();
  const Demand& fuller = is_of_keys ? demand.keys : demand.all;
  const std::string_view policy = InfoField(*node.memory, "maxmemory_policy");
  const bool evicts = policy.starts_with("allkeys-") || policy.starts_with("volatile-");
  return fmt::format("{} needs about {} {}{}, and its limit is {}. At that limit, {}", node.name,
                     MegabytesText(fuller.lasting_bytes), is_of_keys ? "for keys" : "of memory",
                     fuller.peak_bytes > fuller.limit_bytes
                         ? fmt::format(" ({} while copy-in runs)", MegabytesText(fuller.peak_bytes))
                         : "",
                     MegabytesText(fuller.limit_bytes),
                     evicts ? "keys are evicted" : "writes fail with OOM");
}

}  // namespace

std::string MegabytesText(int64_t bytes) {
  return fmt::format("{:.1f} MB", static_cast<double>(bytes) / kMegabyte);
}

Fit FitOf(const std::vector<Target::DataNode>& nodes, const Growth& growth, bool while_copying) {
  Fit fit;
  Advice advice;
  double fullest = kTightShare;
  for (const Target::DataNode& node : nodes) {
    if (!node.memory) {
      if (node.is_primary)
        fit.obstacle = "the memory of a primary is unknown: " + node.memory.error().message;
      continue;
    }
    const NodeDemand demand = DemandOf(node, growth, while_copying);
    fit.has_limit |= demand.keys.limit_bytes + demand.all.limit_bytes > 0;
    fit.key_bytes += node.is_primary ? demand.keys.lasting_bytes : 0;
    advice.Add(demand);
    const double share = std::max(demand.keys.Share(), demand.all.Share());
    if (share <= fullest) continue;
    fullest = share;
    fit.level = share > kFullShare ? Fit::Level::kTooLarge : Fit::Level::kTight;
    fit.problem = Describe(node, demand);
  }
  if (fit.level != Fit::Level::kAmple) fit.problem += ". " + advice.Text(nodes.size() > 1);
  // Nodes are configured alike, so one that cannot be reached has no limit if the others have none.
  if (!fit.has_limit &&
      std::ranges::any_of(nodes, [](const auto& each) { return each.memory.has_value(); }))
    fit.obstacle.clear();
  return fit;
}

}  // namespace cloakroom::copy_in
