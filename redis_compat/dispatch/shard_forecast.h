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

/// Counts the commands that a second shard would refuse, while there is only one. A node counts
/// what it executes, and tells the other nodes. So each of them has the counts of the cluster.
class ShardForecast {
 public:
  /// How often a command has met an obstacle.
  struct Row {
    std::string command;
    Obstacle obstacle = Obstacle::kNone;
    uint64_t calls = 0;
    std::string_view reason;  // one word
    std::string_view remedy;  // a sentence without commas, colons and equals signs
  };

  explicit ShardForecast(const ServerControl& server) : server_(server) {}

  /// Whether NoteCommand may find anything. False for GET, SET and their like.
  [[nodiscard]] static bool Concerns(const CommandSpec& spec) {
    return (static_cast<uint64_t>(spec.keys.first ^ spec.keys.last) |
            (spec.flags & kMovableKeys)) != 0;
  }
  /// Called when a handler has run, before the call is counted in the command's stats.
  void NoteCommand(const ClientState& client, const Command& command, Args words);
  /// Called before `exec` executes the client's queue.
  void NoteQueue(const ClientState& client, const Command& exec);
  /// Notes what the running script has done. It is counted when it ends.
  void NoteInScript(Obstacle obstacle) { in_script_ = obstacle; }
  /// For a handler that has met an obstacle. Returns whether it must refuse, because there are
  /// several shards. If not, the call is counted, once however often the handler runs.
  [[nodiscard]] bool Refuses(const Command& command, Obstacle obstacle);

  /// The counts of all nodes, by command.
  [[nodiscard]] std::vector<Row> Rows() const;
  /// The rows that would still be refused if the cluster got its second shard now.
  [[nodiscard]] std::vector<Row> OpenRows() const;
  /// Forgets all counts, and has the other nodes do so.
  void Reset();

  /// Sends this node's counts to the others, if that is due. Called in each turn of a cluster.
  void Tell(TimeMs now, FunctionRef<void(NodeId to, std::string_view payload)> post);
  /// Takes what Tell has sent. A malformed payload is ignored.
  void Hear(NodeId from, std::string_view payload);
  /// Keeps a kSingleShardSetting in the topology for each obstacle that clients have met within the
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
  std::map<NodeId, Counts> heard_;
  std::map<Obstacle, const Command*> unrecorded_;  // met since the topology last covered them
  TimeMs hold_max_ms_ = kNever;  // after a reset, how long the settings may still last
  std::array<uint64_t, kCommandsMax> counted_call_{};  // by command: its last call that was counted
  Obstacle in_script_ = Obstacle::kNone;
  std::vector<size_t> keys_;  // kept for its memory

  bool resets_ = false;  // the others are to forget their counts
  TimeMs told_ms_ = 0;
  TimeMs pause_ms_ = kNever;  // from then until the others are told again
  static constexpr TimeMs kNever = INT64_MAX;
};

}  // namespace cloakroom
