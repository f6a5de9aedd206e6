#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/restore/restore_message.h"

namespace cloakroom {

/// The connection to any node of the target. Its functions block.
struct RestoreLink {
  using Commands = std::vector<std::vector<std::string>>;

  Clock& clock;
  /// Sends commands as a pipeline, and returns the text of the last reply.
  ///   errors  kVerbatim  the reply is this error; any other code: the connection has failed
  std::function<Result<std::string>(const Commands& commands)> call;
  std::function<void(TimeMs span_ms)> sleep;
};

struct TargetShard {
  uint32_t slot = 0;  // one of `slots`, which routes requests to its primary
  SlotSet slots{};
  RestoreStatus status{};  // its last reply
};

/// The shards of the target, as one run of a restore sees them. Requests are retried through
/// failovers.
class TargetShards {
 public:
  /// `run` is a random number.
  TargetShards(const RestoreLink& link, uint64_t run) : link_(link), run_(run) {}

  /// Finds all shards that own slots. Before a restore begins, it waits for a rebalancing to end.
  [[nodiscard]] Result<void> Discover();
  /// Makes a shard apply `request` exactly once and durably. Fills in the request's run and step.
  [[nodiscard]] Result<void> Send(TargetShard& shard, RestoreRequest request);
  /// What a shard holds now, with all its blocks.
  [[nodiscard]] Result<RestoreContents> ContentsOf(TargetShard shard);
  /// Sends an idempotent request to all shards at once, and ignores the replies.
  void Broadcast(RestoreRequest request);
  /// Fails if a slot has changed its owner since Discover, as when a shard is abandoned.
  [[nodiscard]] Result<void> CheckOwners();

  /// In the order of their lowest slots. Discover replaces them.
  [[nodiscard]] std::vector<TargetShard>& all() { return shards_; }
  [[nodiscard]] size_t CountAt(RestoreMark::Stage stage) const;
  [[nodiscard]] bool IsAnyMarked() const {
    return CountAt(RestoreMark::Stage::kNone) < shards_.size();
  }
  [[nodiscard]] bool IsOurs(const TargetShard& shard) const {
    return shard.status.mark.exists() && shard.status.mark.run == run_;
  }

 private:
  /// Repeats `commands` for as long as their last `reply` is a passing error.
  [[nodiscard]] Result<std::string> Retry(const RestoreLink::Commands& commands,
                                          Result<std::string> reply);
  [[nodiscard]] TimeMs NowMs() const { return link_.clock.MonotonicUs() / 1000; }

  const RestoreLink& link_;
  const uint64_t run_;
  std::vector<TargetShard> shards_;
};

}  // namespace cloakroom
