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

/// Tells the other nodes this node's warnings and which cluster secrets it has, and keeps what they
/// report. PROTOCOL.md has the message.
class WarningReports {
 public:
  static constexpr TimeMs kRepeatMs = 4000;
  static constexpr TimeMs kExpiryMs = 10'000;

  /// Sends a message of the kind kWarnings.
  using Send = std::function<void(NodeId to, std::string_view payload)>;

  WarningReports(Clock& clock, Send send) : clock_(clock), send_(std::move(send)) {}

  void SetSecrets(std::span<const std::string> secrets);
  /// Whether `secrets` are those of the last SetSecrets.
  [[nodiscard]] bool AreLoaded(std::span<const std::string> secrets) const;
  /// Sends a report if it has changed, or is due again.
  void Update(const Topology& topology, NodeId self, const std::vector<std::string>& warnings);
  /// Takes a message of the kind kWarnings. A malformed one is ignored.
  void OnMessage(NodeId from, std::string_view payload);

  [[nodiscard]] std::span<const std::string> WarningsOf(NodeId node) const;
  /// Whether `node` has reported other secrets than this node has, or another order.
  [[nodiscard]] bool HasOtherSecrets(NodeId node) const;

 private:
  struct Report {
    std::string secret_names;
    std::vector<std::string> warnings;
    int64_t expires_us = 0;
  };
  /// nullptr: there is no recent one.
  [[nodiscard]] const Report* ReportOf(NodeId node) const;

  Clock& clock_;
  const Send send_;
  std::string secret_names_;
  std::string sent_;
  int64_t repeat_us_ = 0;
  std::map<NodeId, Report> received_;
};

}  // namespace cloakroom
