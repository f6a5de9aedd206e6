#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "store/base/time.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Tracks the last contact with each node, and which nodes have a busy event loop. A stall of this
/// node's own loop does not count against the others.
class Liveness {
 public:
  /// A loop runs at least every 100 ms. After a gap of this length it has stalled.
  static constexpr TimeMs kStallMs = 200;
  /// A node whose loop has stalled for longer counts as dead.
  static constexpr TimeMs kBusyMaxMs = 5000;
  /// A longer stall, with the usual gap between contacts, may suffice to promote the standbys.
  static constexpr TimeMs kOutageMs = 2000;
  /// How long a busy notice is valid. Its sender repeats it every 100 ms.
  static constexpr TimeMs kNoticeMs = 500;

  explicit Liveness(Clock& clock) : clock_(clock), ran_us_(clock.BootUs()) {}

  /// Records that this node's loop runs. Call it every 100 ms, and before OnContact and OnBusy.
  ///   returns  how many microseconds the loop has stalled since the last call, or 0
  int64_t OnRunning();
  /// Records a message from the event loop of `node`.
  void OnContact(NodeId node) { peers_[node].last_contact_us = ran_us_; }
  /// Records a busy notice from `node`, which also counts as contact.
  void OnBusy(NodeId node) { peers_[node] = {.last_contact_us = ran_us_, .busy_us = ran_us_}; }

  /// The time since the last contact with `node`. No value: there was none.
  [[nodiscard]] std::optional<TimeMs> SinceContactMs(NodeId node) const;
  /// Whether `node` has sent a busy notice within `span_ms`.
  [[nodiscard]] bool WasBusy(NodeId node, TimeMs span_ms = kNoticeMs) const;
  /// Whether this node's own loop has stalled within `span_ms`.
  [[nodiscard]] bool HasStalled(TimeMs span_ms) const;
  /// How often this node's own loop has stalled for longer than kOutageMs, up to now.
  [[nodiscard]] uint64_t CountOutages() const;
  /// Whether a quorum of `voters` is alive, and some of them are busy.
  [[nodiscard]] bool IsQuorumBusy(const std::vector<NodeId>& voters, NodeId self) const;

 private:
  struct Peer {
    int64_t last_contact_us = 0;
    std::optional<int64_t> busy_us{};  // when the node's last busy notice arrived
  };
  [[nodiscard]] int64_t StallUs(int64_t now_us) const;

  Clock& clock_;
  int64_t ran_us_;                     // the last call of OnRunning
  std::optional<int64_t> resumed_us_;  // the end of the last stall
  uint64_t outages_ = 0;               // see CountOutages, up to ran_us_
  std::map<NodeId, Peer> peers_;
};

}  // namespace cloakroom
