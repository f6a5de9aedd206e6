#include "redis_compat/forwarding/forwarding.h"

#include <algorithm>
#include <utility>

#include "redis_compat/command/cluster_control.h"
#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {

Forwarding::Forwarding(const ServerEnv& env, Turn& turn, Dispatcher& dispatcher,
                       ServerControl& control, const Settings& settings, Open open, Accept accept,
                       Keeps keeps)
    : clock_(env.clock),
      scheduler_(env.scheduler),
      random_(env.random),
      turn_(turn),
      dispatcher_(dispatcher),
      control_(control),
      settings_(settings),
      open_(std::move(open)),
      accept_(std::move(accept)),
      keeps_(std::move(keeps)),
      loopback_(env.scheduler),
      retry_timer_(env.scheduler.MakeTimer([this] {
        retry_due_ = false;
        Retry();
      })) {
  PrimaryChanged(router_.home(), false);
}

void Forwarding::PrimaryChanged(ShardId shard, bool is_here) {
  if (shard == router_.home()) is_here_ = is_here;
  if (is_here) BeginLeading();
  ShardWay& way = shards_[shard];
  ++way.changes;
  way.changed_us = changed_us_ = clock_.MonotonicUs();
  TellTurn();
  for (const auto& [id, route] : routes_) {
    for (const auto& channel : route->channels()) {
      if (channel->shard() != shard) continue;
      channel->PrimaryChanged();
      way.any_late = true;
    }
  }
  retry_due_ = false;  // the next attempt is due sooner than before
  Retry();
}

/// Tells the turn which slots this node serves, and whether it must ask about requests at all.
void Forwarding::TellTurn() {
  const ClusterControl* const cluster = control_.cluster();
  held_ = is_here_ && cluster != nullptr ? cluster->held_slots() : nullptr;
  for (uint32_t slot = 0; held_ != nullptr && slot < kSlotCount; ++slot)
    owned_[slot] = router_.OwnerOf(slot) == router_.own();
  if (!is_here_ || router_.has_many() || !routes_.empty()) turn_.SetForwarder(this);
}

/// Finds the writes of this node's clients that the shard has lost since they were answered.
void Forwarding::BeginLeading() {
  const ShardId home = router_.home();
  control_.ForEachClient([&](ClientState& client) {
    if (client.written == 0 || client.is_forwarded) return;
    if (led_shard_ == home && keeps_(led_epoch_, client.written)) return;
    client.loss = WriteLoss::kUntold;
    client.written = 0;
  });
  for (const auto& [id, route] : routes_)
    for (const auto& channel : route->channels())
      if (channel->shard() == home) Judge(channel->last_write());
  led_shard_ = home;
  led_epoch_ = dispatcher_.shard().newest().epoch;
}

/// Notes in `write` if it is lost. This node is the primary of its shard.
void Forwarding::Judge(LastWrite& write) const {
  if (write.sequence == 0 || keeps_(write.epoch, write.sequence)) return;
  write = {.loss = InjectBug(Bug::kWaitsForLostWrite) ? WriteLoss::kNone : WriteLoss::kUntold};
}

/// Notes in `write` if it may be lost. It is sure to have moved with its slot only if the primary
/// that took it has also given away the shard's last slots.
void Forwarding::JudgeOfGone(ShardId shard, LastWrite& write) const {
  const bool is_kept = write.sequence == 0 || write.epoch == shards_.at(shard).emptied_epoch;
  write = {.loss = is_kept ? write.loss : WriteLoss::kUntold};
}

void Forwarding::JudgeLate(ShardId shard, LastWrite& write) const {
  if (shards_.at(shard).is_gone) return JudgeOfGone(shard, write);
  if (is_here_ && shard == router_.home() && !InjectBug(Bug::kTrustsLateReply)) Judge(write);
}

/// Judges the last writes to shards that have just gone.
void Forwarding::NoteShards(const Topology& topology) {
  for (const TopologyShard& shard : topology.shards) {
    ShardWay& way = shards_[shard.id];
    const bool has_slots = std::ranges::count(topology.slots, shard.id, &SlotRange::shard) != 0;
    way.is_gone = false;
    way.emptied_epoch = has_slots ? 0 : shard.epoch;
  }
  for (auto& each : shards_) {
    const ShardId shard = each.first;
    if (topology.FindShard(shard) != nullptr || std::exchange(each.second.is_gone, true)) continue;
    control_.ForEachClient([&](ClientState& client) {
      const bool has_written = client.written != 0 || client.loss != WriteLoss::kNone;
      if (shard != led_shard_ || !has_written || client.is_forwarded) return;
      TakeOwnWrites(client, shard, RouteOf(*client.connection).To(shard).last_write());
      client.written = 0;
    });
    for (const auto& [id, route] : routes_)
      for (const auto& channel : route->channels())
        if (channel->shard() == shard) JudgeOfGone(shard, channel->last_write());
  }
}

bool Forwarding::Admit(ClientGreeting& greeting) const {
  const bool is_for_another = greeting.shard != kNoShard && greeting.shard != router_.home();
  if (!is_here_ || (is_for_another && !InjectBug(Bug::kDetourHasNoTarget))) return false;
  Judge(greeting.last_write);
  return true;
}

void Forwarding::TakeOwnWrites(ClientState& client, ShardId shard, LastWrite& write) const {
  if (shard != led_shard_) return;
  write.loss = std::max(write.loss, client.LossNow());
  client.loss = WriteLoss::kNone;
  if (client.written != 0 && write.loss != WriteLoss::kTold &&
      std::pair(led_epoch_, client.written) > std::pair(write.epoch, write.sequence))
    write = {led_epoch_, client.written, write.loss};
  if (!is_here_) client.written = 0;
}

void Forwarding::TopologyChanged() {
  const ClusterControl* const cluster = control_.cluster();
  if (cluster == nullptr || cluster->topology() == nullptr) return;
  const ShardId home = router_.home();
  if (router_.Learn(*cluster->topology(), cluster->self())) changed_us_ = clock_.MonotonicUs();
  if (router_.home() != home) is_here_ = false;  // the node will say when it serves again
  NoteShards(*cluster->topology());
  TellTurn();
  retry_due_ = false;
  Retry();
}

void Forwarding::LinkIsUp() { Retry(); }

/// Opens the channels that wait for a primary. Gives up those that have waited for too long, and
/// the primary before this one if it has not taken its leave in time.
void Forwarding::Retry() {
  for (PrimaryChannel* const channel : std::exchange(waiting_, {})) {
    if (channel->WaitedUs() >= kWaitMs * 1000 || !has_cluster())
      channel->GiveUp();
    else if (!channel->Reopen())
      waiting_.push_back(channel);
  }
  bool any_late = false;
  for (auto& [shard, way] : shards_) {
    if (!way.any_late) continue;
    if (clock_.MonotonicUs() - way.changed_us < kFarewellMs * 1000) {
      any_late = true;
      continue;
    }
    way.any_late = false;
    for (const auto& [id, route] : routes_)
      for (const auto& channel : route->channels())
        if (channel->shard() == shard) channel->EndLate();
  }
  if (std::exchange(holds_paused_, false)) turn_.ResumePaused();
  if (!waiting_.empty() || any_late) RetrySoon();
  if (!flushing_.empty()) scheduler_.RequestTurn();
}

void Forwarding::RetrySoon() {
  if (std::exchange(retry_due_, true)) return;
  // The next primary refuses clients until it has its lease.
  const bool takes_over = clock_.MonotonicUs() - changed_us_ < kTakeOverMs * 1000;
  retry_timer_->Start(takes_over ? kRetrySoonMs : kRetryMs);
}

void Forwarding::AwaitPrimary(PrimaryChannel& channel) {
  waiting_.push_back(&channel);
  // The owner of a slot may have ended the channel because the slot has just moved.
  if (router_.has_many()) changed_us_ = clock_.MonotonicUs();
  RetrySoon();
}

StreamPtr Forwarding::OpenChannel(ShardId shard, ClientGreeting greeting) {
  const Topology* const topology = control_.cluster()->topology();
  const TopologyShard* const found = topology == nullptr ? nullptr : topology->FindShard(shard);
  const TopologyNode* const primary = found == nullptr ? nullptr : topology->Find(found->primary);
  if (primary != nullptr && primary->build >= 4) greeting.shard = shard;
  if (!is_here_ || shard != router_.home()) return open_(shard, EncodeGreeting(greeting));
  auto [near, far] = loopback_.MakeStream();
  accept_(std::move(far), greeting);
  return std::move(near);
}

ClientRoute& Forwarding::RouteOf(Connection& connection) {
  if (connection.route == nullptr) {
    auto route = std::make_unique<ClientRoute>(*this, connection);
    connection.route = route.get();
    routes_.emplace(connection.client.id, std::move(route));
  }
  return *connection.route;
}

void Forwarding::Leave(Connection& connection) {
  const ClientRoute* const route = std::exchange(connection.route, nullptr);
  const auto is_its = [route](const PrimaryChannel* channel) {
    return std::any_of(route->channels().begin(), route->channels().end(),
                       [channel](const auto& each) { return each.get() == channel; });
  };
  std::erase_if(flushing_, is_its);
  std::erase_if(waiting_, is_its);
  std::erase_if(held_up_, is_its);
  routes_.erase(connection.client.id);
}

Forwarding::Verdict Forwarding::Take(Connection& connection, const Command* command, Args words,
                                     const KeyRef& first_key, std::string_view bytes) {
  ClientState& client = connection.client;
  if (std::exchange(misroutes_, false)) [[unlikely]]
    dispatcher_.SetMisroute({});
  if (client.rights != nullptr && LacksRight(client, command, words)) [[unlikely]]
    return RunHere(connection, (command->spec->flags & kRunsQueue) != 0 ? command : nullptr, false);
  if (!is_here_ && command != nullptr) {
    const CommandSpec& spec = *command->spec;
    if (HasBegun(client, *command))
      return Refuse(connection, command,
                    "UNCERTAIN The primary was lost: the login may or may not have been made");
    const bool is_blind = router_.moves() == 0 && control_.cluster()->expects_topology() &&
                          !InjectBug(Bug::kAnswersBeforeTopology);
    if (is_blind && (NeedsPrimary(spec) || (spec.flags & (kRunsQueue | kShowsSlots)) != 0) &&
        (client.authenticated || !control_.PasswordRequired()))
      return AwaitTopology(connection, *command);
  }
  const bool is_bound =
      client.is_forwarded || (client.cluster_aware && !HasNoPlace(client, command, words));
  if (is_bound) return TakeBound(connection, command, words, first_key);
  if (client.in_multi) [[unlikely]] {
    if (command != nullptr && (command->spec->flags & kRunsQueue) != 0)
      return TakeExec(connection, *command, words);
    return RunHere(connection, command, router_.has_many() || !is_here_);
  }
  if (connection.route != nullptr && command != nullptr) {
    if (!IsRepeatable(*command->spec)) connection.route->NoteWrite();
    if ((command->spec->flags & kAwaitsWrites) != 0 && !connection.route->BeforeWait(is_here_))
      return Verdict::kWait;
  }
  if (!GoesToPrimary(connection, command)) return RunHere(connection, command, false);
  // The cluster may have got further shards, of which this node has not heard yet.
  const SlotRouter::Route to = router_.Find(*command->spec, words, first_key);
  const bool asks_all = to.kind == SlotRouter::Route::Kind::kAll && router_.moves() != 0 &&
                        (command->spec->flags & (kWrite | kReadonly)) != 0;
  if (router_.has_many() || asks_all) return TakeOfMany(connection, *command, words, to, bytes);
  const bool has_slot = to.kind == SlotRouter::Route::Kind::kSlot;
  return ForwardTo(connection, router_.home(), *command,
                   has_slot ? static_cast<int32_t>(to.slot) : -1, bytes);
}

/// Has a request wait until this node knows which shards there are. Every few seconds, those that
/// wait are refused.
Forwarding::Verdict Forwarding::AwaitTopology(Connection& connection, const Command& command) {
  const int64_t now_us = clock_.MonotonicUs();
  if (blind_us_ == 0 || now_us - blind_us_ > (kWaitMs + 3 * kRetryMs) * 1000) blind_us_ = now_us;
  if (now_us - blind_us_ >= kWaitMs * 1000)
    return Refuse(connection, &command,
                  std::string(has_cluster() ? "CLUSTERDOWN No other node has told this one the "
                                              "topology: the command was not executed"
                                            : kNoClusterError));
  holds_paused_ = true;
  RetrySoon();
  return Verdict::kPaused;
}

/// Whether the dispatcher will refuse a command for lack of a right. It must not leave this node.
bool Forwarding::LacksRight(const ClientState& client, const Command* command, Args words) const {
  return command != nullptr && !client.is_forwarded &&
         ArityFits(command->spec->arity, words.size()) &&
         control_.RightsRefusal(client, *command, words, CheckedAt::kTrial);
}

/// Whether a cluster-aware client has sent something that its library cannot know where to send:
/// messages and commands for all sessions, which concern all shards, and a new visitor's session,
/// which any shard with slots can make.
bool Forwarding::HasNoPlace(const ClientState& client, const Command* command, Args words) const {
  using Kind = SlotRouter::Route::Kind;
  if (command == nullptr || client.in_multi) return false;
  const CommandSpec& spec = *command->spec;
  const bool is_keyless = spec.keys.first == 0 && (spec.flags & kWrite) != 0;
  if ((spec.flags & (kAsksAllShards | kOfUserAnywhere)) == 0 && !is_keyless) return false;
  if ((spec.flags & kPubsub) == 0 && spec.group != "session") return false;
  const Kind kind = router_.Find(spec, words, {}).kind;
  if ((spec.flags & kPubsub) != 0) return kind == Kind::kAll && router_.has_many();
  return kind == Kind::kAll || kind == Kind::kHome;
}

/// Forwards a request to the primary of one shard.
Forwarding::Verdict Forwarding::ForwardTo(Connection& connection, ShardId shard,
                                          const Command& command, int32_t slot,
                                          std::string_view bytes) {
  const CommandSpec& spec = *command.spec;
  if (IsPaused(IsRepeatable(spec))) return Verdict::kPaused;
  ClientRoute& route = RouteOf(connection);
  if (route.gathering() != nullptr) {  // its reply comes first
    route.ContinueAt(0);
    return Verdict::kWait;
  }
  connection.client.awaited_job = 0;  // a job that was begun here, before the slot has moved
  PrimaryChannel& channel = route.To(shard);
  if (channel.full()) [[unlikely]] {
    route.ContinueAt(route.unanswered() / 2);
    return Verdict::kWait;
  }
  if ((spec.flags & kPrimaryOnly) != 0) channel.NoteWatch(spec);
  channel.Forward(
      bytes,
      {.silent = !WantsReply(connection.client), .repeatable = IsRepeatable(spec), .slot = slot});
  Count(connection.client, command);
  return Verdict::kForwarded;
}

/// Whether only the primary can execute a command outside MULTI.
bool Forwarding::GoesToPrimary(const Connection& connection, const Command* command) const {
  if (command == nullptr || !NeedsPrimary(*command->spec)) return false;
  if (is_here_ && !router_.has_many()) return false;
  const CommandSpec& spec = *command->spec;
  const ClientState& client = connection.client;
  if (!router_.has_many() && ReadsHere(connection, spec)) return false;
  // The watches were lost with a channel. EXEC will answer a null, and then WATCH begins anew.
  if (client.watch_dirty && (spec.flags & (kWatches | kUnwatches)) != 0) return false;
  const bool is_refused = (client.subscribed() && client.protocol == 2) ||
                          (!client.authenticated && control_.PasswordRequired());
  return !is_refused;
}

/// Whether the command reads, and may do so here. While the primary watches keys, it also answers
/// the reads: a key that this node shows may have changed there before it was watched.
bool Forwarding::ReadsHere(const Connection& connection, const CommandSpec& spec) const {
  if ((spec.flags & kReadonly) == 0) return false;
  if (!connection.client.reads_here && !settings_.replica_reads) return false;
  if (!control_.cluster()->has_fresh_copy()) return false;
  return connection.route == nullptr || connection.route->watching() == nullptr;
}

/// Decides about a request that is executed here, if its time has come.
///   for_primary  whether it belongs to a transaction that the primary will execute, or that nobody
///                will execute
Forwarding::Verdict Forwarding::RunHere(Connection& connection, const Command* command,
                                        bool for_primary) {
  if (ClientRoute* const route = connection.route) {
    if (!route->idle()) {
      route->ContinueAt(0);
      return Verdict::kWait;
    }
    for (const auto& channel : route->channels()) channel->BeforeHere(command);
  }
  connection.client.queues_for_primary = for_primary;
  return Verdict::kHere;
}

/// Whether CLIENT PAUSE on this node holds up a request, which could change something unless it is
/// repeatable.
bool Forwarding::IsPaused(bool repeatable) const {
  const PauseMode mode = control_.paused();
  return mode == PauseMode::kAll || (mode == PauseMode::kWrite && !repeatable);
}

bool Forwarding::has_cluster() const {
  const ClusterControl* const cluster = control_.cluster();
  return cluster == nullptr || cluster->topology() != nullptr;
}

/// Whether the client gets the reply to its next request: see CLIENT REPLY.
bool Forwarding::WantsReply(ClientState& client) {
  if (client.reply_mode == ReplyMode::kOn) [[likely]]
    return true;
  if (client.reply_mode != ReplyMode::kOff) client.reply_mode = ReplyMode::kOn;
  return false;
}

void Forwarding::Count(ClientState& client, const Command& command) {
  ++counters_.forwarded;
  ++client.commands;
  client.last_active_ms = dispatcher_.shard().steady();
  client.last_command = command.full_name;
}

bool Forwarding::EndTurn() {
  // A channel may hand requests on to others.
  for (size_t i = 0; i < flushing_.size(); ++i) flushing_[i]->Flush();
  flushing_.clear();
  if (!held_up_.empty())
    std::erase_if(held_up_, [](PrimaryChannel* channel) { return channel->ReadOn(); });
  if (is_here_ && !router_.has_many() && turn_.forwards()) [[unlikely]]
    LeaveIdle();
  return loopback_.due();
}

/// Called on the primary of a single shard until it has answered all requests that were forwarded
/// before.
void Forwarding::LeaveIdle() {
  std::erase_if(routes_, [](const auto& each) {
    const bool ends = std::all_of(each.second->channels().begin(), each.second->channels().end(),
                                  [](const auto& channel) { return channel->EndIfIdle(); });
    if (ends) each.second->Detach();
    return ends;
  });
  if (!routes_.empty()) return;
  turn_.SetForwarder(nullptr);
  if (std::exchange(misroutes_, false)) dispatcher_.SetMisroute({});
  control_.ForEachClient([](ClientState& client) { client.queues_for_primary = false; });
}

}  // namespace cloakroom
