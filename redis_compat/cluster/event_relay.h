#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "redis_compat/events/key_events.h"
#include "store/cluster/topology/node_message.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"
#include "store/shard/replica_acks.h"

namespace cloakroom {

/// Delivers key events to subscribers at other nodes. A node with subscribers periodically
/// registers with the primaries of all shards. As with all pub/sub messages, some may be lost.
///
/// Key events travel in kShardEvents, so that kEventsOwn can hide them from some subscribers.
/// kKeyEvents carries the messages that clients publish.
class EventRelay final : public RemoteListeners {
 public:
  using Post = std::function<void(NodeId to, NodeMessageKind kind, std::string_view payload)>;
  using Receive = std::function<void(std::string_view channel, std::string_view payload,
                                     bool sharded, Audience audience)>;
  static constexpr int64_t kAnnounceUs = 1'000'000;

  /// `receive` gets the events of other nodes.
  EventRelay(Clock& clock, Post post, Receive receive)
      : clock_(clock), post_(std::move(post)), receive_(std::move(receive)) {}

  /// Registers this node's subscribers with the primaries, if that is due.
  ///   wants_logins  whether some of them may listen to a session channel
  void Announce(const Topology& newest, NodeId self, bool wants_logins);
  /// Handles kListens, kKeyEvents and kShardEvents, and ignores other kinds.
  void OnMessage(const NodeMessage& message, const Topology& newest);
  /// Queues a message for subscribers at nodes outside this node's shard. The shard's replicas get
  /// it through the replication stream. If it is published `by_all_shards`, only witnesses and
  /// spare nodes lack it, and the first shard sends it to them.
  void Publish(std::string_view channel, std::string_view payload, bool sharded,
               bool by_all_shards);
  /// Sends a message directly to all other nodes. Cluster-aware clients may publish at a node that
  /// is not a primary, and so has neither replicas nor registered listeners.
  void PublishFromReplica(const Topology& newest, NodeId self, std::string_view channel,
                          std::string_view payload, bool sharded);
  /// Sends the queued events. Key events wait for the replicas that hold read leases.
  void Flush(const Topology& newest, NodeId self, const ReplicaAcks& acks);

  // RemoteListeners
  [[nodiscard]] bool any() const override { return !listeners_.empty(); }
  [[nodiscard]] bool WantsLogins(bool has_local) const override {
    return has_local || logins_until_us_ != 0;
  }
  void Deliver(std::string_view channel, std::string_view payload) override;

 private:
  Clock& clock_;
  const Post post_;
  const Receive receive_;
  std::map<NodeId, int64_t> listeners_;  // nodes with subscribers, and their expiry times
  std::string events_;                   // encoded key events: see PROTOCOL.md
  std::string messages_;                 // encoded messages that only this shard publishes
  std::string all_messages_;             // all encoded messages passed to Publish
  // The events of each iteration, with the read index that they wait for.
  std::deque<std::pair<uint64_t, std::string>> held_;
  int64_t logins_until_us_ = 0;  // until when a node wants the session channels, or 0
  bool wants_logins_ = false;    // whether the last announcement asked for session channels
  int64_t announced_us_ = 0;
  uint64_t version_ = 0;  // the topology version at the last announcement
};

}  // namespace cloakroom
