#include "redis_compat/forwarding/client_routes.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "store/base/check.h"

namespace cloakroom {

ClientRoutes::ClientRoutes(const ServerEnv& env, Iteration& iteration, Dispatcher& dispatcher,
                           ServerControl& control, const SlotRouter& router, Primaries& primaries)
    : scheduler_(env.scheduler),
      control_(control),
      primaries_(primaries),
      retry_timer_(env.scheduler.MakeTimer([this] { Retry(); })),
      gatherer_(env.clock, env.random, dispatcher.shard(), dispatcher.registry(), control, router,
                primaries_),
      context_{.clock = env.clock,
               .shard = dispatcher.shard(),
               .iteration = iteration,
               .meter = dispatcher.meter(),
               .router = router,
               .primaries = primaries_,
               .tracking = dispatcher.services().tracking(),
               .await_primary = std::bind_front(&ClientRoutes::AwaitPrimary, this),
               .channel_to = [](Connection& connection, ShardId shard) -> PrimaryChannel& {
                 return connection.route->To(shard);
               },
               .conclude =
                   [this](Connection& connection, const Gathering& last) {
                     return gatherer_.Conclude(*connection.route, last);
                   }} {
  context_.tracking.invalidations().set_routes(this);
}

bool ClientRoutes::SyncTracking(ClientState& client) {
  if (const ClientRoute* const route = client.connection->route)
    for (const auto& channel : route->channels()) channel->SyncTracking();
  return ListenToAll(client);
}

/// Keeps a channel open to every other primary for a BCAST client. Returns whether all channels are
/// open.
bool ClientRoutes::ListenToAll(const ClientState& client) {
  const Tracker* const tracker = ClusterTrackerOf(client);
  if (tracker == nullptr || !tracker->bcast ||
      client.connection->queue >= Connection::Queue::kClosing)
    return true;
  const SlotRouter& router = context_.router;
  bool reaches_all = true;
  for (const ShardId shard : router.shards())
    if (router.HasSlots(shard) && (shard != router.local_shard() || !primaries_.is_here()))
      reaches_all &= Of(*client.connection).To(shard).Listen();
  context_.lacks_broadcasts |= !reaches_all;
  return reaches_all;
}

bool ClientRoutes::HoldsPushes(ClientState& client) {
  ClientRoute* const route = client.connection->route;
  return route != nullptr && route->order().HoldsPushes(std::ranges::any_of(
                                 route->channels(), &PrimaryChannel::has_partial_reply));
}

void ClientRoutes::OnPrimaryChanged(ShardId shard, bool is_here) {
  if (is_here)
    ForEachChannelTo(context_.router.local_shard(), [this](PrimaryChannel& channel) {
      primaries_.CheckOwnWrite(channel.last_write());
    });
  changed_us_ = context_.clock.MonotonicUs();
  ForEachChannelTo(shard, [this, shard](PrimaryChannel& channel) {
    channel.PrimaryChanged();
    late_shards_.insert(shard);
  });
  context_.lacks_broadcasts = true;
  Retry();
}

void ClientRoutes::OnTopologyChanged(const Topology& topology, bool slots_moved) {
  if (slots_moved) {
    changed_us_ = context_.clock.MonotonicUs();
    // Invalidate client caches, because the slots' new owners do not know who has read their keys.
    context_.tracking.DropCaches();
    context_.lacks_broadcasts = true;
  }
  for (const ShardId shard : primaries_.OnTopologyChanged(topology)) CheckWritesToGone(shard);
  Retry();
}

void ClientRoutes::ForEachChannelTo(ShardId shard, FunctionRef<void(PrimaryChannel&)> visit) {
  for (const auto& [id, route] : routes_)
    if (PrimaryChannel* const channel = route->Find(shard)) visit(*channel);
}

/// Marks the clients that may have lost their last write to a shard that was just removed.
void ClientRoutes::CheckWritesToGone(ShardId shard) {
  control_.clients.ForEach([&](ClientState& client) {
    const bool has_written = client.reply.written != 0 || client.reply.loss != WriteLoss::kNone;
    if (shard != primaries_.led_shard() || !has_written || client.origin.is_forwarded) return;
    primaries_.TakeOwnWrites(client, shard, Of(*client.connection).To(shard).last_write());
    client.reply.written = 0;
  });
  ForEachChannelTo(shard, [this, shard](PrimaryChannel& channel) {
    primaries_.CheckWriteToGone(shard, channel.last_write());
  });
}

void ClientRoutes::Retry() {
  retry_due_ = false;
  for (PrimaryChannel* const channel : std::exchange(waiting_, {})) {
    if (channel->IsOverdue() || !primaries_.has_cluster())
      channel->GiveUp();
    else if (!channel->Reopen())
      waiting_.push_back(channel);
  }
  std::erase_if(late_shards_, [this](ShardId shard) {
    if (primaries_.SinceChangeUs(shard) < kFarewellMs * 1000) return false;
    ForEachChannelTo(shard, [](PrimaryChannel& channel) { channel.EndLate(); });
    return true;
  });
  if (std::exchange(context_.lacks_broadcasts, false))
    for (const auto& [id, tracker] : context_.tracking.trackers()) ListenToAll(*tracker.client);
  if (std::exchange(holds_paused_, false)) context_.iteration.waiters().Wake(await::Slot{});
  if (!waiting_.empty() || !late_shards_.empty() || context_.lacks_broadcasts) RetrySoon();
  if (!context_.flushing.empty() || !context_.large_reads.empty()) scheduler_.RequestIteration();
}

void ClientRoutes::RetrySoon() {
  if (std::exchange(retry_due_, true)) return;
  // The next primary refuses clients until it has its lease.
  const bool takes_over = context_.clock.MonotonicUs() - changed_us_ < kTakeOverMs * 1000;
  retry_timer_->Start(takes_over ? kRetrySoonMs : kRetryMs);
}

void ClientRoutes::AwaitPrimary(PrimaryChannel& channel) {
  waiting_.push_back(&channel);
  // The owner of a slot may have ended the channel because the slot has just moved.
  if (context_.router.has_many()) changed_us_ = context_.clock.MonotonicUs();
  RetrySoon();
  if (channel.IsOverdue()) retry_timer_->Start(0);
}

ClientRoute& ClientRoutes::Of(Connection& connection) {
  if (connection.route == nullptr) {
    DCHECK(!routes_.contains(connection.client.id));
    auto route = std::make_unique<ClientRoute>(context_, connection);
    connection.route = route.get();
    routes_.emplace(connection.client.id, std::move(route));
  }
  return *connection.route;
}

void ClientRoutes::Leave(Connection& connection) {
  DCHECK(routes_.contains(connection.client.id));
  for (const auto& channel : std::exchange(connection.route, nullptr)->channels())
    for (auto* const list : {&context_.flushing, &context_.held_up, &waiting_})
      std::erase(*list, channel.get());
  std::erase(context_.large_reads, &connection);
  routes_.erase(connection.client.id);
}

void ClientRoutes::RepeatReads() {
  for (Connection* const connection : std::vector(context_.large_reads)) {
    ClientRoute& route = *connection->route;
    route.order().RepeatRead([&](const Command& command, Args args, bool muted) {
      gatherer_.Ask(route, command, args, muted);
    });
  }
  RetrySoon();
}

void ClientRoutes::Flush() {
  if (!context_.large_reads.empty()) RepeatReads();
  if (context_.lacks_broadcasts) RetrySoon();
  // The list can grow during the loop, because a channel may reroute requests to other channels.
  for (size_t i = 0; i < context_.flushing.size(); ++i) context_.flushing[i]->Flush();
  context_.flushing.clear();
  if (!context_.held_up.empty())
    std::erase_if(context_.held_up,
                  [](PrimaryChannel* channel) { return channel->ResumeReading(); });
}

bool ClientRoutes::EndIdle() {
  constexpr size_t kFewRoutes = 16;
  // Scans are rate-limited, because blocked clients can keep many routes for a long time.
  constexpr int64_t kUsARoute = 20;
  const int64_t now_us = context_.clock.MonotonicUs();
  if (routes_.size() > kFewRoutes && now_us < leave_us_) return false;
  std::erase_if(routes_, [](const auto& each) {
    const bool ends = each.second->order().idle() &&
                      std::all_of(each.second->channels().begin(), each.second->channels().end(),
                                  [](const auto& channel) { return channel->EndIfIdle(); });
    if (ends) each.second->Detach();
    return ends;
  });
  leave_us_ = now_us + kUsARoute * static_cast<int64_t>(routes_.size());
  return routes_.empty();
}

}  // namespace cloakroom
