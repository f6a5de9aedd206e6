#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/time.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Reports this node's warnings and the names of its cluster secrets to other nodes, and stores
/// their reports. redis_compat/cluster/PROTOCOL.md describes the message.
class WarningReports {
 public:
  static constexpr TimeMs kRepeatMs = 4000;
  static constexpr TimeMs kExpiryMs = 10'000;

  /// Sends a kWarnings.
  using Send = std::function<void(NodeId to, std::string_view payload)>;

  WarningReports(Clock& clock, Send send) : clock_(clock), send_(std::move(send)) {}

  void SetSecrets(std::span<const std::string> secrets);
  /// Whether `secrets` are those of the last SetSecrets.
  [[nodiscard]] bool AreLoaded(std::span<const std::string> secrets) const;
  /// Sends a report if it has changed, or is due again.
  void Update(const Topology& topology, NodeId self, const std::vector<std::string>& warnings);
  /// Handles a kWarnings. A malformed one is ignored.
  void OnMessage(NodeId from, std::string_view payload);

  [[nodiscard]] std::span<const std::string> WarningsOf(NodeId node) const;
  /// Whether the secrets that `node` has reported, or their order, differ from this node's.
  [[nodiscard]] bool HasOtherSecrets(NodeId node) const;

 private:
  struct Report {
    std::string secret_names;
    std::vector<std::string> warnings;
    int64_t expires_us = 0;
  };
  /// nullptr: `node` has sent no recent report.
  [[nodiscard]] const Report* ReportOf(NodeId node) const;

  Clock& clock_;
  const Send send_;
  std::string secret_names_;
  std::string sent_;
  int64_t repeat_us_ = 0;
  std::map<NodeId, Report> received_;
};

}  // namespace cloakroom
