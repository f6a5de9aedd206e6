#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "tests/sim/sim_run.h"
#include "tests/sim/slots_node.h"
#include "tests/sim/slots_simulation.h"

namespace cloakroom {

/// A command that a node has executed, and whose answer is due.
struct SentCommand {
  SlotsNode* node = nullptr;  // nullptr: there is no such command
  uint64_t run = 0;
  uint64_t epoch = 0;
  DataLog::At at = DataLog::kEmpty;  // the node's log after the command
  bool promises = true;              // the answer waits for the copies in step
};
enum class Answer : uint8_t { kDue, kCome, kLost };

/// The simulated cluster, as its clients see it.
class SlotsCluster : public SimRun {
 public:
  using SimRun::SimRun;

  /// The node that executes commands for a slot now, or nullptr. Two such nodes are a problem.
  [[nodiscard]] SlotsNode* Serving(uint32_t slot);
  /// The nodes that serve a shard now.
  [[nodiscard]] std::vector<SlotsNode*> Primaries() const;
  /// Commits the batch of a command, which may be empty.
  [[nodiscard]] SentCommand Commit(SlotsNode& node, WriteBatch& batch, bool promises = true);
  /// Looks for the answer. Clears `sent` unless the answer is still due.
  [[nodiscard]] Answer Poll(SentCommand& sent) const;

  /// The newest topology that any node knows.
  [[nodiscard]] const Topology& topology() const { return topology_; }
  /// Whether that topology has a transfer.
  [[nodiscard]] bool HasTransfer() const;
  /// Whether the faults are over, so that clients shall come to an end.
  [[nodiscard]] bool finishes() const { return finishes_; }
  [[nodiscard]] const DataLog& records() const { return records_; }
  [[nodiscard]] bool OneIn(uint64_t count) { return random_.Below(count) == 0; }
  void Count(SlotsEvent event) { result_.Count(event); }

 protected:
  DataLog records_;
  std::vector<std::unique_ptr<SlotsNode>> nodes_;
  Topology topology_;
  bool finishes_ = false;
  SlotsSimulation result_;
};

/// Clients of one kind. They report broken promises to the cluster.
class SlotsWorkload {
 public:
  virtual ~SlotsWorkload() = default;

  /// Sends commands and checks the answers. Called in each millisecond, but not during FLUSHALL.
  virtual void Step() = 0;
  /// Called when a node has begun to serve in a new epoch.
  virtual void Appointed(const SlotsNode& /*primary*/) {}
  /// Called when all shards have answered FLUSHALL. Commands that were under way are given up.
  virtual void Flushed() = 0;
  /// Whether the clients have come to an end.
  [[nodiscard]] virtual bool IsDone() const = 0;
  /// Checks the state of the level cluster, after the clients have come to an end.
  virtual void Check() = 0;
};

/// A write that goes to all shards with slots, by the rules of a server's router. A shard executes
/// it while it holds no slots. It is sent again until all have known the same owners of the slots.
class GatheredCommand {
 public:
  using Execute = std::function<void(const SlotsNode& node, WriteBatch& batch)>;

  /// `in_move` is counted when the command reaches a shard that sends or gets slots.
  GatheredCommand(SlotsCluster& cluster, SlotsEvent in_move)
      : cluster_(cluster), in_move_(in_move) {}

  void Begin(Execute execute);
  /// Returns true once, when all shards have promised the command.
  [[nodiscard]] bool Step();
  [[nodiscard]] bool under_way() const { return !parts_.empty(); }

 private:
  struct Part {
    ShardId shard = kNoShard;
    int64_t arrives_ms = 0;
    SentCommand sent{};
  };
  void Ask();
  /// Returns true when the part has ended.
  [[nodiscard]] bool Advance(Part& part);

  SlotsCluster& cluster_;
  const SlotsEvent in_move_;
  Execute execute_;
  std::vector<Part> parts_;
  uint64_t owners_ = 0;  // see OwnersNumber
  bool agrees_ = true;
};

}  // namespace cloakroom
