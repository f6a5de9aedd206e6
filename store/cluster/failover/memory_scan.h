#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "store/base/result.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

struct NodeMemory {
  uint64_t data_bytes = 0;  // memory used by the data in the node's slots
  uint64_t used_bytes = 0;  // all memory in use
  friend bool operator==(const NodeMemory&, const NodeMemory&) = default;
};

/// Decodes the answer to a kMemory request (see PROTOCOL.md), or fails with kDamaged.
[[nodiscard]] Result<NodeMemory> DecodeNodeMemory(std::string_view bytes);

/// Collects the memory usage of all primaries, and reports this node's usage on request.
class MemoryScan {
 public:
  /// How long to wait for answers, which outlasts a failover or a short stall.
  static constexpr TimeMs kPatienceMs = 5000;

  struct Events {
    /// Sends a kMemory to another node.
    std::function<void(NodeId to, std::string_view payload)> send;
    /// Returns this node's usage, or no value while it is loading.
    std::function<std::optional<NodeMemory>()> measure;
  };
  MemoryScan(Clock& clock, Events events) : clock_(clock), events_(std::move(events)) {}

  /// Returns the usage that each primary has reported since `since_us`, by Clock::MonotonicUs, and
  /// asks the others. No value: call again. After kPatienceMs, missing primaries are left out.
  [[nodiscard]] std::optional<std::map<ShardId, NodeMemory>> Ask(const Topology& topology,
                                                                 NodeId self, int64_t since_us);
  /// Handles a kMemory request or answer.
  void OnMessage(NodeId from, std::string_view payload);

 private:
  Clock& clock_;
  const Events events_;
  int64_t asks_from_us_ = 0;
  // Each node's answer and its arrival time.
  std::map<NodeId, std::pair<int64_t, NodeMemory>> answers_;
};

}  // namespace cloakroom
