#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "store/cluster/failover/shard_message.h"
#include "store/cluster/links/notice_link.h"
#include "store/env/clock.h"
#include "store/env/side_loop.h"
#include "store/tls/tls_layer.h"

namespace cloakroom {

/// All the state that the main loop and the side loop share.
struct LoopPulse {
  std::atomic<int64_t> beat_us = 0;    // when the main loop last ran its timers
  std::atomic<uint64_t> running = 0;   // the fingerprint of the running request; 0: none
  std::atomic<uint64_t> reported = 0;  // the last fingerprint sent in a notice
};

/// Sends busy notices during the first 5 s of a stall of the main loop, and nothing otherwise. It
/// runs on the side loop. store/cluster/failover/PROTOCOL.md has the rules.
class BusySender {
 public:
  enum class Mode : uint8_t {
    kConnected,  // the notice is urgent, so a connection is kept open
    kOnDemand,   // connects early in a stall
    kQueued,     // like kOnDemand, but connections are rate-limited
    kBystander,  // queued last, because no lease or role depends on the notice
  };
  struct Target {
    PeerAddress address{};
    Mode mode{};
  };
  struct Plan {
    LinkIdentity self{};
    uint64_t run = 0;
    std::vector<ShardEntry> led{};  // the shard that this process leads, if any
    std::map<NodeId, Target> targets{};
  };

  BusySender(Clock& clock, SideLoop& loop, std::shared_ptr<LoopPulse> pulse);

  void SetPlan(Plan plan);

 private:
  void Check();
  void Connect(NodeId node);
  void ConnectQueued();
  void Notify(NodeId node, NoticeLink& link);
  [[nodiscard]] std::string NoticeFor(NodeId node);

  Clock& clock_;
  const std::shared_ptr<LoopPulse> pulse_;
  TlsLayer tls_;
  const LinkHandshake::Env env_;
  const std::unique_ptr<Timer> timer_;
  const std::unique_ptr<Timer> queue_timer_;
  Plan plan_;
  std::deque<NodeId> queued_;  // targets that wait for a connection
  std::map<NodeId, NoticeLink> links_;
  int64_t stalled_us_ = 0;    // when the main loop was last seen to stall
  int64_t reconnect_us_ = 0;  // when lost connections are replaced even without a stall
};

}  // namespace cloakroom
