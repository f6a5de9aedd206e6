#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "redis_compat/command/key_events.h"
#include "store/cluster/topology/node_message.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"
#include "store/shard/replica_acks.h"

namespace cloakroom {

/// Brings key events to subscribers at other nodes. A node with subscribers says so to the
/// primaries of all shards again and again. As with all messages to subscribers, some may be lost.
///
/// Key events go in messages of the kind kShardEvents, so that kEventsOwn can keep them from some
/// subscribers. kKeyEvents has what clients publish, and for older builds the events, too.
class EventRelay final : public RemoteListeners {
 public:
  using Post = std::function<void(NodeId to, NodeMessageKind kind, std::string_view payload)>;
  using Receive = std::function<void(std::string_view channel, std::string_view payload,
                                     bool sharded, Audience audience)>;
  static constexpr int64_t kAnnounceUs = 1'000'000;

  /// `receive` gets the events of other nodes.
  EventRelay(Clock& clock, Post post, Receive receive)
      : clock_(clock), post_(std::move(post)), receive_(std::move(receive)) {}

  /// Tells the primaries that this node has subscribers, if it is time to.
  ///   wants_logins  whether some of them may listen to a session channel
  void Announce(const Topology& newest, NodeId self, bool wants_logins);
  /// Takes a message of the kinds kListens, kKeyEvents and kShardEvents. Others are ignored.
  void OnMessage(const NodeMessage& message, const Topology& newest);
  /// Sends a message to subscribers at nodes that have no copy of this node's shard. The others get
  /// it with the records of the shard. If it is published `by_all_shards`, only witnesses and spare
  /// nodes lack it, and the first shard sends it to them.
  void Publish(std::string_view channel, std::string_view payload, bool sharded,
               bool by_all_shards);
  /// Sends what this turn has brought. Key events wait for the replicas that answer session reads.
  void Flush(const Topology& newest, NodeId self, const ReplicaAcks& acks);

  // RemoteListeners
  [[nodiscard]] bool any() const override { return !listeners_.empty(); }
  [[nodiscard]] bool WantsLogins(bool has_local) const override {
    return (has_local && allows_logins_) || logins_until_us_ != 0;
  }
  void Deliver(std::string_view channel, std::string_view payload) override;

 private:
  Clock& clock_;
  const Post post_;
  const Receive receive_;
  std::map<NodeId, int64_t> listeners_;  // and until when they count
  std::string events_;                   // of each: whether it is sharded, channel, payload
  std::string messages_;                 // the same for what only this shard publishes
  std::string all_messages_;             // the same for all that Publish got
  // The events of each turn, with the read index that they wait for.
  std::deque<std::pair<uint64_t, std::string>> held_;
  int64_t logins_until_us_ = 0;  // until when another node wants the session channels; 0: none does
  bool wants_logins_ = false;    // as of the last announcement
  bool allows_logins_ = false;   // whether all nodes knew the session channels then
  int64_t announced_us_ = 0;
  uint64_t version_ = 0;  // of the topology, when that was
};

}  // namespace cloakroom
