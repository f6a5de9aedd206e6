#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/cluster/failover/cluster_member.h"
#include "store/env/clock.h"

namespace cloakroom {

/// A sender's wait until the standby of a receiving shard has all that its primary has now. It ends
/// early if that shard has no standby, or if the standby has been silent for a minute.
class StandbyWait {
 public:
  /// `number` is unique among this process's waits. The member must know a topology.
  StandbyWait(Clock& clock, ClusterMember& member, ShardId shard, uint64_t number);

  /// Whether the wait is over. Until then, it keeps asking the shard's primary.
  ///   up_ms  how long this process has been running
  [[nodiscard]] bool Poll(TimeMs up_ms);
  /// Handles a kStandbyProgress.
  void OnAnswer(std::string_view payload);

  /// A receiving primary's answer to a kAskStandbyProgress. No value: it cannot answer yet.
  ///   newest, at_standby  its newest record, and the newest one that its standby has confirmed
  [[nodiscard]] static std::optional<std::string> Answer(const ClusterMember& member,
                                                         std::string_view question, uint64_t newest,
                                                         uint64_t at_standby);

 private:
  Clock& clock_;
  ClusterMember& member_;
  const ShardId shard_;
  const uint64_t number_;
  const uint64_t version_;  // of the topology that the receiver must know
  int64_t ask_us_ = 0;
  uint64_t epoch_ = 0;   // of the primary that has named `record_`
  uint64_t record_ = 0;  // what the standby must have
  bool is_over_ = false;
};

}  // namespace cloakroom
