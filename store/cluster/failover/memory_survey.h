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

/// How much memory a node uses.
struct NodeMemory {
  uint64_t data_bytes = 0;  // for what its slots hold
  uint64_t used_bytes = 0;  // for that and all else
  friend bool operator==(const NodeMemory&, const NodeMemory&) = default;
};

/// Reads the answer of a node: see PROTOCOL.md.
///   errors  kDamaged  the bytes are malformed
[[nodiscard]] Result<NodeMemory> DecodeNodeMemory(std::string_view bytes);

/// Asks the primaries how much memory they use, and answers that question of other nodes.
class MemorySurvey {
 public:
  /// How long answers are awaited. Builds before 4 give none.
  static constexpr TimeMs kPatienceMs = 1500;

  struct Events {
    /// Sends a message of the kind kMemory to another node.
    std::function<void(NodeId to, std::string_view payload)> send;
    /// What this node uses. No value: it is loading.
    std::function<std::optional<NodeMemory>()> measure;
  };
  MemorySurvey(Clock& clock, Events events) : clock_(clock), events_(std::move(events)) {}

  /// What the primaries have used since `since_us`, by Clock::MonotonicUs. Asks those that have not
  /// answered yet. No value: call it again. After kPatienceMs, the silent ones are left out.
  [[nodiscard]] std::optional<std::map<ShardId, NodeMemory>> Ask(const Topology& topology,
                                                                 NodeId self, int64_t since_us);
  /// Takes a message of the kind kMemory.
  void OnMessage(NodeId from, std::string_view payload);

 private:
  Clock& clock_;
  const Events events_;
  int64_t asks_from_us_ = 0;
  std::map<NodeId, std::pair<int64_t, NodeMemory>> answers_;  // with the time of their arrival
};

}  // namespace cloakroom
