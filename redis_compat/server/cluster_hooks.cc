#include "redis_compat/server/cluster_hooks.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "redis_compat/cluster/cluster_node.h"
#include "redis_compat/connections/client_greeting.h"
#include "redis_compat/dispatch/script_runner.h"
#include "redis_compat/dispatch/shard_forecast.h"
#include "redis_compat/jobs/saves.h"
#include "redis_compat/script/script_engine.h"
#include "redis_compat/tracking/tracking.h"
#include "store/base/log.h"
#include "store/cluster/rows/shard_rows.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

void ClusterHooks::Attach() {
  JoinCluster(*parts_.cluster, [this](ShardId shard, std::string_view greeting) {
    return parts_.cluster->OpenChannel(shard, greeting);
  });
  parts_.dispatcher.services().key_events().set_remote(&parts_.cluster->remote_listeners());
  parts_.iteration.replies().SetMayAnswer([this] { return parts_.cluster->may_answer(); });
  parts_.saves.backups()->JoinCluster(
      *parts_.cluster,
      [this] { return parts_.dispatcher.services().rows().claims().LogOpenClaims(); },
      [this](NodeId to, std::string_view payload) {
        parts_.cluster->Post(to, NodeMessageKind::kBackup, payload);
      });
  parts_.cluster->Attach(
      parts_.jobs, parts_.dispatcher.services().rpc(), parts_.dispatcher.services().rows(),
      parts_.dispatcher.services().pubsub(),
      {.primary_changed = [this](bool is_here) { PrimaryChanged(is_here); },
       .other_primary_changed =
           [this](ShardId shard) {
             parts_.forwarding->PrimaryChanged(shard, false);
             // A suspended command may be waiting for the shard whose primary has changed.
             parts_.iteration.waiters().WakeAll();
           },
       .topology_changed = [this] { TopologyChanged(); },
       .slots_released = [this] { parts_.iteration.waiters().Wake(await::Slot{}); },
       .answered =
           [this] {
             parts_.iteration.waiters().Wake(await::Event::kNodeAnswered);
             // Request an iteration, in which held replies check for the other node's answer.
             if (parts_.iteration.acks().waits()) parts_.env.scheduler.RequestIteration();
           },
       .link_is_up = [this] { parts_.forwarding->LinkIsUp(); },
       .client_accepted =
           [this](StreamPtr channel, std::string_view greeting) {
             AcceptForwarded(std::move(channel), greeting);
           },
       .replica_accepted =
           [this](StreamPtr stream) {
             parts_.meter.Wake();
             parts_.clients.AcceptNode(std::move(stream));
           },
       .compiled_script = [this](std::string_view sha) -> const std::string* {
         if (parts_.dispatcher.executor().script_figures().scripts == 0) return nullptr;
         const Script* const script = parts_.dispatcher.executor().scripts().engine().Find(sha);
         return script == nullptr ? nullptr : &script->text;
       },
       .scripts_flushed =
           [this] {
             if (parts_.dispatcher.executor().script_figures().scripts > 0)
               parts_.dispatcher.executor().scripts().engine().Flush();
           },
       .is_busy = [this] { return parts_.dispatcher.busy(); },
       .has_unfinished_commands =
           [this] {
             bool has_any = parts_.iteration.acks().HasPolledReplies();
             parts_.clients.ForEach([&](ClientState& each) { has_any |= each.wait.has_call(); });
             return has_any;
           },
       .forecast =
           std::bind_front(&ShardForecast::Receive, &parts_.dispatcher.executor().forecast()),
       .change =
           [this](Topology& next) {
             const bool copies = parts_.role.copy_out().Change(next, parts_.cluster->self());
             return parts_.dispatcher.executor().forecast().Change(next,
                                                                   parts_.env.clock.WallMs()) ||
                    copies;
           },
       .backup = std::bind_front(&Backups::OnMessage, parts_.saves.backups()),
       .superseded =
           [this](const std::string& refusal) {
             parts_.dispatcher.gate().SetDataRefusal(refusal);
             parts_.dispatcher.services().tracking().DropCaches();
             parts_.iteration.waiters().WakeAll();
           },
       .failed = parts_.give_up});
}

void ClusterHooks::JoinCluster(ClusterControl& cluster, Forwarding::Open open) {
  parts_.control.cluster = &cluster;
  parts_.forwarding = std::make_unique<Forwarding>(
      parts_.env, parts_.iteration, parts_.dispatcher, parts_.control, parts_.settings(),
      std::move(open),
      [this](StreamPtr stream, const ClientGreeting& greeting) {
        parts_.clients.AcceptForwarded(std::move(stream), greeting).origin.is_loopback = true;
      },
      [this](uint64_t epoch, uint64_t sequence) {
        return parts_.replication == nullptr ||
               parts_.replication->lineage().Keeps(epoch, sequence);
      });
}

void ClusterHooks::PrimaryChanged(bool is_here) {
  parts_.iteration.SetIsPrimary(is_here);
  parts_.dispatcher.services().rows().SetServing(is_here);
  if (!is_here) {
    parts_.iteration.replies().CloseUnanswered();
    parts_.clients.EndForwarded();
    parts_.clients.DirtyWatches();  // the new primary does not know the watched keys
  }
  // If this node's shard was removed, report the change for that shard. The node already has a new
  // local shard, whose primary is unchanged.
  const ShardId left = is_here ? kNoShard : parts_.forwarding->led_shard();
  parts_.forwarding->PrimaryChanged(
      left != kNoShard ? left : parts_.forwarding->router().local_shard(), is_here);
  parts_.dispatcher.services().tracking().DropCaches();
  parts_.iteration.waiters().WakeAll();  // suspended commands may need to go to the new primary
}

void ClusterHooks::TopologyChanged() {
  parts_.role.copy_out().Learn(*parts_.cluster->topology(), parts_.cluster->self());
  parts_.users.FollowCluster();
  if (parts_.options.FollowCluster()) parts_.ApplyOptions();
  parts_.forwarding->TopologyChanged();
  parts_.iteration.waiters().WakeAll();
}

void ClusterHooks::AcceptForwarded(StreamPtr stream, std::string_view greeting) {
  parts_.meter.Wake();
  std::optional<ClientGreeting> client = DecodeGreeting(greeting);
  if (!client) {
    Log(LogLevel::kWarning,
        "Another node has forwarded a client in an unknown format. Connection closed.");
    return;
  }
  if (!parts_.forwarding->Admit(*client) || parts_.stop.began()) {
    static_cast<void>(stream->TryWrite({&kFarewell, 1}));
    return;
  }
  parts_.clients.AcceptForwarded(std::move(stream), *client);
}

}  // namespace cloakroom
