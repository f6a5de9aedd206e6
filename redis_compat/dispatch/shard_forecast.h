#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/command/client_state.h"
#include "redis_compat/command/registry.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/routing/slot_rule.h"
#include "store/base/function_ref.h"

namespace cloakroom {

/// While there is only one shard, counts the commands that would be refused with several. Each
/// node counts what it executes and sends its counts to the others, so all know the totals.
class ShardForecast {
 public:
  /// How often a command has hit an obstacle.
  struct Row {
    std::string command;
    Obstacle obstacle = Obstacle::kNone;
    uint64_t calls = 0;
    std::string_view reason;  // one word
    std::string_view remedy;  // a sentence without commas, colons and equals signs
  };

  explicit ShardForecast(const ServerControl& server) : server_(server) {}

  /// Whether RecordCommand may find anything. False for GET, SET and their like.
  [[nodiscard]] static bool Concerns(const CommandSpec& spec) {
    return (static_cast<uint64_t>(spec.keys.first ^ spec.keys.last) |
            (spec.flags & kMovableKeys)) != 0;
  }
  /// Called when a handler has run, before the call is counted in the command's stats.
  void RecordCommand(const ClientState& client, const Command& command, Args args);
  /// Called before `exec` executes the client's queue.
  void RecordQueue(const ClientState& client, const Command& exec);
  /// Records an obstacle that the running script has hit. It is counted when the script ends.
  void RecordInScript(Obstacle obstacle) { in_script_ = obstacle; }
  /// Called by a handler that has hit an obstacle. Returns true if there are several shards, so
  /// the handler must refuse. Otherwise counts the call, only once even if the handler reruns.
  [[nodiscard]] bool Refuses(const Command& command, Obstacle obstacle);

  /// The counts of all nodes, by command.
  [[nodiscard]] std::vector<Row> Rows() const;
  /// The rows that would still be refused if the cluster got its second shard now.
  [[nodiscard]] std::vector<Row> OpenRows() const;
  /// Clears the counts on all nodes.
  void Reset();

  /// Sends this node's counts to the others when due. Call it every iteration in a cluster.
  void Tell(TimeMs now, FunctionRef<void(NodeId to, std::string_view payload)> post);
  /// Receives a payload from another node's Tell. A malformed payload is ignored.
  void Receive(NodeId from, std::string_view payload);
  /// Keeps a kSingleShardSetting in the topology for each obstacle that clients have hit within the
  /// last day. Returns whether `next` has changed.
  [[nodiscard]] bool Change(Topology& next, TimeMs wall_ms);

 private:
  using Counts = std::map<std::pair<std::string, Obstacle>, uint64_t>;

  [[nodiscard]] const Topology* topology() const;
  [[nodiscard]] bool HasManyShards() const;
  void Count(const Command& command, Obstacle obstacle);
  void Clear();

  const ServerControl& server_;
  Counts own_;
  std::map<NodeId, Counts> received_;
  std::map<Obstacle, const Command*> unrecorded_;  // not yet recorded in the topology
  TimeMs hold_max_ms_ = kNever;  // after a reset, how long the settings may still last
  std::array<uint64_t, kCommandsMax> counted_call_{};  // by command: its last call that was counted
  Obstacle in_script_ = Obstacle::kNone;
  std::vector<size_t> keys_;  // reused buffer

  bool resets_ = false;  // the next message makes the others clear their counts
  TimeMs told_ms_ = 0;
  TimeMs pause_ms_ = kNever;  // the delay from `told_ms_` until the next message
  static constexpr TimeMs kNever = INT64_MAX;
};

}  // namespace cloakroom
