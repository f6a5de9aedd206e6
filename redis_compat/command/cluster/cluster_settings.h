#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// A client-visible switch of CLUSTER SET. It is stored in the topology, and is off if absent.
struct ClusterSwitch {
  std::string_view keyword;  // of CLUSTER SET
  std::string_view name;     // in the topology
  std::string_view on;
  std::string_view off;

  /// `topology` may be nullptr: the node belongs to no cluster.
  [[nodiscard]] bool IsOn(const Topology* topology) const {
    if (topology == nullptr) return false;
    const auto found = topology->settings.find(std::string(name));
    return found != topology->settings.end() && found->second == on;
  }
};

/// At `port`, each node reports itself as a master in INFO and HELLO.
inline constexpr ClusterSwitch kRoleMaster{"ROLE", "cluster-role", "master", "true"};
/// Each shard executes its part of a transaction that has keys of several slots.
inline constexpr ClusterSwitch kMultiSplit{"MULTI", "cluster-multi", "split", "refuse"};
/// At `cluster-client-port`, a node reports only the key events of its own shard.
inline constexpr ClusterSwitch kEventsOwn{"EVENTS", "cluster-events", "own", "all"};
/// If the outcome of one of Redis's commands is unknown, the client is disconnected instead of
/// getting UNCERTAIN.
inline constexpr ClusterSwitch kCloseIfUncertain{"UNCERTAIN", "cluster-uncertain", "close",
                                                 "error"};

/// See Topology::settings.
using TopologySettings = std::map<std::string, std::string>;

/// Whether `ns` may have sessions outside their users' slots. An empty `ns` means any namespace.
[[nodiscard]] inline bool IsScattered(const TopologySettings& settings, std::string_view ns) {
  if (settings.empty()) return false;
  const std::string name = NamespaceSetting(kScatteredSetting, ns);
  const auto first = settings.lower_bound(name);
  return first != settings.end() &&
         (ns.empty() ? first->first.starts_with(name) : first->first == name);
}

}  // namespace cloakroom
