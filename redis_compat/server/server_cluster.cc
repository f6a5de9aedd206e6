// A server as a node of a cluster: clients of other nodes, and requests for the primary.

#include <string_view>
#include <utility>

#include "redis_compat/server/server.h"
#include "store/base/log.h"

namespace cloakroom {

void Server::WireCluster() {
  JoinCluster([this](ShardId shard,
                     std::string_view greeting) { return cluster_->OpenChannel(shard, greeting); },
              *cluster_);
  dispatcher_.SetRemoteListeners(&cluster_->remote_listeners());
  turn_.replies().SetMayAnswer([this] { return cluster_->may_answer(); });
  cluster_->SetEvents(
      {.primary_changed = [this](bool is_here) { PrimaryChanged(is_here); },
       .other_primary_changed =
           [this](ShardId shard) {
             forwarding_->PrimaryChanged(shard, false);
             turn_.ResumePaused();  // a waiting command may concern it
           },
       .topology_changed = [this] { TopologyChanged(); },
       .slots_released = [this] { turn_.ResumePaused(); },
       .link_is_up = [this] { forwarding_->LinkIsUp(); },
       .client_accepted =
           [this](StreamPtr channel, std::string_view greeting) {
             AcceptForwarded(std::move(channel), greeting);
           },
       .replica_accepted =
           [this](StreamPtr stream) {
             meter_.Wake();
             clients_.AcceptNode(std::move(stream));
           },
       .job_ended = [this] { turn_.ResumePaused(); },
       .has_subscribers =
           [this] {
             const PubSub& pubsub = dispatcher_.pubsub();
             return pubsub.HasListeners() || pubsub.Count(Topic::kShard) > 0;
           },
       .message = [this](std::string_view channel, std::string_view payload,
                         bool sharded) { dispatcher_.pubsub().Deliver(channel, payload, sharded); },
       .is_busy = [this] { return dispatcher_.busy(); },
       .failed = [this](const Error& error) { GiveUp(error); }});
}

void Server::JoinCluster(Forwarding::Open open, ClusterControl& control) {
  cluster_control_ = &control;
  forwarding_ = std::make_unique<Forwarding>(
      env_, turn_, dispatcher_, *this, settings(), std::move(open),
      [this](StreamPtr stream, const ClientGreeting& greeting) {
        clients_.AcceptForwarded(std::move(stream), greeting).also_writes_here = true;
      },
      [this](uint64_t epoch, uint64_t sequence) {
        return replication_ == nullptr || replication_->lineage().Keeps(epoch, sequence);
      });
}

void Server::PrimaryChanged(bool is_here) {
  turn_.SetIsPrimary(is_here);
  if (!is_here) {
    turn_.replies().CloseUnanswered();
    clients_.EndForwarded();
    // The next primary does not know what these clients watch.
    clients_.ForEach([](ClientState& client) {
      if (!client.watched.empty()) client.watch_dirty = true;
    });
  }
  forwarding_->PrimaryChanged(forwarding_->router().home(), is_here);
  turn_.ResumePaused();  // a waiting command may concern the other primary
}

void Server::TopologyChanged() {
  account_keeper_.FollowCluster();
  forwarding_->TopologyChanged();
  turn_.ResumePaused();
}

void Server::AcceptForwarded(StreamPtr stream, std::string_view greeting) {
  meter_.Wake();
  std::optional<ClientGreeting> client = DecodeGreeting(greeting);
  if (!client) {
    Log(LogLevel::kWarning, "Another node has forwarded a client in an unknown way. Closed.");
    return;
  }
  if (!forwarding_->Admit(*client) || stop_.began()) {
    static_cast<void>(stream->TryWrite({&kFarewell, 1}));
    return;
  }
  clients_.AcceptForwarded(std::move(stream), *client);
}

}  // namespace cloakroom
