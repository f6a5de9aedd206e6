#include "redis_compat/forwarding/forwarding.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "redis_compat/command/blocking.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/shared_scripts.h"
#include "redis_compat/dispatch/command_gate.h"
#include "redis_compat/dispatch/redirection.h"
#include "redis_compat/dispatch/replica_read.h"
#include "redis_compat/dispatch/sessions/late_revocation.h"
#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/cluster/rows/shard_rows.h"

namespace cloakroom {
namespace {

using Kind = SlotRouter::Route::Kind;

/// Suspends the client until at most `unanswered` of its requests are in flight.
Forwarder::Verdict AwaitReplies(Connection& connection, size_t unanswered = 0) {
  connection.route->order().ContinueAt(unanswered);
  return Forwarder::Verdict::kWait;
}

/// Whether the command goes to the owner of `to.slot`.
bool HasSlot(SlotRouter::Route to) { return to.kind == Kind::kSlot || to.kind == Kind::kSends; }

}  // namespace

Forwarding::Forwarding(const ServerEnv& env, Iteration& iteration, Dispatcher& dispatcher,
                       ServerControl& control, const Settings& settings, Open open,
                       Primaries::Accept accept, Primaries::Keeps keeps)
    : clock_(env.clock),
      iteration_(iteration),
      dispatcher_(dispatcher),
      control_(control),
      settings_(settings),
      primaries_(env.clock, env.scheduler, dispatcher.shard(), control, router_, std::move(open),
                 std::move(accept), std::move(keeps)),
      routes_(env, iteration, dispatcher, control, router_, primaries_) {
  PrimaryChanged(router_.local_shard(), false);
}

void Forwarding::PrimaryChanged(ShardId shard, bool is_here) {
  primaries_.OnPrimaryChanged(shard, is_here);
  UpdateIteration();
  routes_.OnPrimaryChanged(shard, is_here);
}

/// Updates the inputs of IsLocalFastPath, and installs this forwarder if any request may need it.
void Forwarding::UpdateIteration() {
  const ClusterControl* const cluster = control_.cluster;
  held_ = is_here() && cluster != nullptr ? cluster->held_slots() : nullptr;
  if (held_ != nullptr) owned_ = router_.own_slots();
  if (!is_here() || router_.has_many() || !routes_.empty()) iteration_.SetForwarder(this);
}

bool Forwarding::Admit(ClientGreeting& greeting) const {
  const bool is_for_another = greeting.shard != kNoShard && greeting.shard != router_.local_shard();
  if (!is_here() || (is_for_another && !InjectBug(Bug::kDetourHasNoTarget))) return false;
  primaries_.CheckOwnWrite(greeting.last_write);
  return true;
}

void Forwarding::TopologyChanged() {
  const ClusterControl* const cluster = control_.cluster;
  if (cluster == nullptr || cluster->topology() == nullptr) return;
  const ShardId local_shard = router_.local_shard();
  const bool slots_moved = router_.Learn(*cluster->topology(), cluster->self());
  if (router_.local_shard() != local_shard) primaries_.OnLocalShardChanged();
  routes_.OnTopologyChanged(*cluster->topology(), slots_moved);
  UpdateIteration();
}

Forwarding::Verdict Forwarding::Take(Connection& connection, const Command* command, Args args,
                                     const KeyRef& first_key, std::string_view bytes) {
  ClientState& client = connection.client;
  if (std::exchange(misroutes_, false)) [[unlikely]]
    dispatcher_.gate().SetMisroute({});
  if (client.wait.pop_stage() >= Wait::Pop::kForwarded) [[unlikely]]
    return AwaitReplies(connection);
  if (client.reply.polled != 0) [[unlikely]]
    return Verdict::kWait;
  if (client.auth.rights != nullptr && LacksRight(client, command, args)) [[unlikely]]
    return RunHere(connection, (command->spec->flags & kRunsQueue) != 0 ? command : nullptr, false);
  const bool of_rows = command != nullptr && (command->spec->flags & kTableCommand) != 0;
  if (of_rows && client.multi.is_open) [[unlikely]]
    return RunHere(connection, command, false);  // the dispatcher rejects the command
  if (command != nullptr && dispatcher_.gate().RefusesData(client, args, *command)) [[unlikely]]
    return RunHere(connection, command, false);
  if (!is_here() && command != nullptr) {
    const CommandSpec& spec = *command->spec;
    if (HasBegun(client, *command)) {
      if (router_.ClosesIfUncertain(*command)) client.CloseInsteadOfReply();
      return Refuse(connection, command, std::string(spec.routing.lost_job_error));
    }
    const bool is_blind = router_.moves() == 0 && control_.cluster->expects_topology() &&
                          !InjectBug(Bug::kAnswersBeforeTopology);
    if (is_blind &&
        (NeedsPrimary(spec) || (spec.flags & kRunsQueue) != 0 || spec.routing.shows_topology) &&
        (client.auth.logged_in || !control_.users.PasswordRequired()))
      return AwaitTopology(connection, *command);
  }
  const bool is_bound = client.origin.is_forwarded ||
                        (client.origin.cluster_aware && !ClientCannotRoute(client, command, args));
  if (is_bound) return TakeUnforwardable(connection, command, args, first_key);
  if (client.multi.is_open) [[unlikely]] {
    if (command != nullptr && (command->spec->flags & kRunsQueue) != 0)
      return TakeExec(connection, *command, args);
    return RunHere(connection, command, router_.has_many() || !is_here());
  }
  if (connection.route != nullptr && command != nullptr) {
    if (!IsRepeatable(*command->spec)) connection.route->RecordWrite();
    if (command->spec->routing.awaits_writes && !connection.route->BeforeWait(is_here()))
      return Verdict::kWait;
  }
  if (!GoesToPrimary(connection, command, args)) return RunHere(connection, command, false);
  if (settings_.replica_reads && !is_here())
    return TakeAtReader(connection, *command, args, first_key, bytes);
  return TakeForPrimary(connection, *command, args, first_key, bytes);
}

/// Answers a session read under the read lease, and routes all other requests as usual. A read that
/// has to wait for earlier replies is probed again afterwards.
Forwarding::Verdict Forwarding::TakeAtReader(Connection& connection, const Command& command,
                                             Args args, const KeyRef& first_key,
                                             std::string_view bytes) {
  const CommandSpec& spec = *command.spec;
  ClientRoute* const route = connection.route;
  ReplicaRead read = ProbeReplicaRead(spec, args, dispatcher_.shard(), *control_.cluster);
  if (read == ReplicaRead::kLocal) {
    if (dispatcher_.busy() || dispatcher_.gate().RoleRefusal(connection.client, args, command))
      read = ReplicaRead::kNoLease;
    else if (route != nullptr && !route->is_mostly_local() && !route->order().idle())
      read = ReplicaRead::kPipeline;
  }
  const Verdict verdict = read == ReplicaRead::kLocal
                              ? RunHere(connection, &command, false)
                              : TakeForPrimary(connection, command, args, first_key, bytes);
  if (verdict != Verdict::kHere && verdict != Verdict::kForwarded) return verdict;
  if (route != nullptr)
    route->RecordLocality(verdict == Verdict::kHere || read == ReplicaRead::kPipeline);
  if ((spec.flags & kReadonly) != 0 && UsesSessions(spec))
    dispatcher_.meter().CountReplicaRead(read);
  return verdict;
}

Forwarding::Verdict Forwarding::TakeForPrimary(Connection& connection, const Command& command,
                                               Args args, const KeyRef& first_key,
                                               std::string_view bytes) {
  // The cluster may have new shards that this node does not know yet.
  const SlotRouter::Route to = router_.Find(*command.spec, args, first_key);
  const bool asks_all = to.kind == Kind::kAll && router_.moves() != 0 &&
                        (command.spec->flags & (kWrite | kReadonly)) != 0;
  if (router_.has_many() || asks_all) return TakeMultiShard(connection, command, args, to, bytes);
  return ForwardTo(connection, router_.local_shard(), command, args, to, bytes);
}

/// Suspends a request until this node has received the topology. Waiting requests are rejected
/// every few seconds.
Forwarding::Verdict Forwarding::AwaitTopology(Connection& connection, const Command& command) {
  const int64_t now_us = clock_.MonotonicUs();
  if (no_topology_us_ == 0 ||
      now_us - no_topology_us_ > (kPrimaryWaitMs + 3 * ClientRoutes::kRetryMs) * 1000)
    no_topology_us_ = now_us;
  if (now_us - no_topology_us_ >= kPrimaryWaitMs * 1000)
    return Refuse(
        connection, &command,
        std::string(primaries_.has_cluster() ? "CLUSTERDOWN This node has not received the "
                                               "topology yet: the command was not executed"
                                             : Primaries::kNoClusterError));
  routes_.WakePausedSoon();
  return Verdict::kPaused;
}

/// Whether the client lacks permission for a command. Such a command must not be forwarded.
bool Forwarding::LacksRight(const ClientState& client, const Command* command, Args args) const {
  return command != nullptr && !client.origin.is_forwarded &&
         ArityFits(command->spec->arity, args.size()) &&
         control_.users.RightsRefusal(client, *command, args, CheckedAt::kTrial);
}

/// Whether a cluster-aware client has sent a command that its library cannot route: messages and
/// commands for all sessions, which concern all shards; a new anonymous session, which any shard
/// with slots can create; and rows whose slot does not follow from any argument.
bool Forwarding::ClientCannotRoute(const ClientState& client, const Command* command,
                                   Args args) const {
  if (command == nullptr || client.multi.is_open) return false;
  const CommandSpec& spec = *command->spec;
  const Routing& routing = spec.routing;
  if (routing.IsNeverRedirected(args) || (!is_here() && UsesSessions(spec))) return true;
  if (routing.has_cursor()) return false;
  const bool is_keyless = spec.keys.first == 0 && (spec.flags & kWrite) != 0;
  if (!routing.asks_all() && !routing.may_scatter() && !is_keyless) return false;
  if ((spec.flags & kPubsub) == 0 && !UsesNamespace(spec)) return false;
  const Kind kind = router_.Find(spec, args, {}).kind;
  if ((spec.flags & kPubsub) != 0) return kind == Kind::kAll && router_.has_many();
  return kind == Kind::kAll || kind == Kind::kLocal;
}

/// Forwards a request to the primary of one shard.
Forwarding::Verdict Forwarding::ForwardTo(Connection& connection, ShardId shard,
                                          const Command& command, Args args, SlotRouter::Route to,
                                          std::string_view bytes) {
  const CommandSpec& spec = *command.spec;
  // A request for one shard is forwarded only once, and a queued one only with its EXEC.
  DCHECK(!connection.client.origin.is_forwarded && !connection.client.multi.is_open);
  if (IsPaused(IsRepeatable(spec))) return Verdict::kPaused;
  ClientRoute& route = routes_.Of(connection);
  const bool blocks = MayBlock(spec, args);
  if (!route.order().Admit(/*alone=*/blocks || to.kind == Kind::kSends)) return Verdict::kWait;
  PrimaryChannel& channel = route.To(shard);
  if (channel.full()) [[unlikely]]
    return AwaitReplies(connection, route.order().unanswered() / 2);
  if ((spec.flags & (kWatches | kUnwatches)) != 0) channel.RecordWatch(spec);
  ForwardedRequests::Request request{.muted = Count(connection.client, command),
                                     .repeatable = IsRepeatable(spec),
                                     .slot = HasSlot(to) ? static_cast<int32_t>(to.slot) : -1,
                                     .closes_if_uncertain = router_.ClosesIfUncertain(command)};
  if (blocks) [[unlikely]] {
    channel.ForwardBlocking(spec, args, std::move(request));
  } else if (spec.login != nullptr) {
    std::string aged;
    ForwardedRequests::AppendAged(aged, spec, args, connection.client.received_ms,
                                  dispatcher_.shard().steady(), request.spans);
    channel.ForwardWithSpans(aged, std::move(request));
  } else {
    channel.Forward(bytes, request);
  }
  return Verdict::kForwarded;
}

void Forwarding::Unblock(Connection& connection) {
  for (const auto& channel : connection.route->channels()) channel->Unblock();
}

/// Whether only the primary can execute a command outside MULTI.
bool Forwarding::GoesToPrimary(const Connection& connection, const Command* command,
                               Args args) const {
  if (command == nullptr || !NeedsPrimary(*command->spec)) return false;
  if (is_here() && !router_.has_many()) return false;
  const CommandSpec& spec = *command->spec;
  const ClientState& client = connection.client;
  if (!router_.has_many() && ReadsHere(connection, spec, args)) return false;
  // The client's watches were lost with a channel, so WATCH has no effect until EXEC has returned
  // null.
  if (client.multi.watch_dirty && (spec.flags & (kWatches | kUnwatches)) != 0) return false;
  const bool is_refused = (client.subscribed() && client.protocol == 2) ||
                          (!client.auth.logged_in && control_.users.PasswordRequired());
  return !is_refused;
}

/// Whether this replica may answer a read. While the primary watches keys for the client, the
/// primary must also answer its reads, because the replica's value may predate the WATCH.
bool Forwarding::ReadsHere(const Connection& connection, const CommandSpec& spec, Args args) const {
  if (!connection.client.options.reads_here &&
      (!settings_.replica_reads || settings_.apply_delay_s > 0))
    return false;
  // Leave cross-shard session reads to the primary, because a replica may not know yet that the
  // namespace is scattered.
  if ((spec.routing.asks_other_shard || spec.routing.may_scatter()) && router_.has_many())
    return false;
  // BCAST and NOLOOP clients read from the primary. Only the primary knows which client wrote a
  // key, and its invalidations may be ahead of this replica.
  const TrackingMode* const tracking = connection.client.tracking;
  if (tracking != nullptr && (tracking->bcast || tracking->noloop)) return false;
  if (!AllowsStaleRead(spec, args, dispatcher_.registry(), *control_.cluster)) return false;
  return connection.route == nullptr || connection.route->watching() == nullptr;
}

/// Lets a request run on this node once all earlier requests are answered. `for_primary` marks a
/// command in a transaction that this node will not execute itself.
Forwarding::Verdict Forwarding::RunHere(Connection& connection, const Command* command,
                                        bool for_primary) {
  if (ClientRoute* const route = connection.route) {
    if (!route->order().idle()) return AwaitReplies(connection);
    for (const auto& channel : route->channels()) channel->BeforeHere(command);
  }
  connection.client.route.queues_for_primary = for_primary;
  return Verdict::kHere;
}

/// Whether CLIENT PAUSE on this node blocks a request. A request that is not repeatable counts as a
/// write.
bool Forwarding::IsPaused(bool repeatable) const {
  const PauseMode mode = control_.clients.paused();
  return mode == PauseMode::kAll || (mode == PauseMode::kWrite && !repeatable);
}

/// Accounts for a request that is forwarded. Returns whether CLIENT REPLY suppresses its reply.
bool Forwarding::Count(ClientState& client, const Command& command) {
  ++routes_.counters().forwarded;
  if (client.tracking != nullptr) [[unlikely]]
    Tracking::RecordForwarded(client, *command.spec);
  ++client.usage.commands;
  client.usage.last_active_ms = dispatcher_.shard().steady();
  client.RecordCommand(command.full_name);
  return client.options.reply_mode == ReplyMode::kOff ||
         std::exchange(client.options.reply_mode, ReplyMode::kOn) != ReplyMode::kOn;
}

bool Forwarding::EndIteration() {
  routes_.Flush();
  if (is_here() && !router_.has_many() && iteration_.forwards() && routes_.EndIdle()) [[unlikely]] {
    iteration_.SetForwarder(nullptr);
    if (std::exchange(misroutes_, false)) dispatcher_.gate().SetMisroute({});
    control_.clients.ForEach([](ClientState& client) { client.route.queues_for_primary = false; });
  }
  return primaries_.loopback().due();
}

/// Makes the next command fail with `error`.
Forwarding::Verdict Forwarding::Misroute(std::string error) {
  DCHECK(!misroutes_);  // Take has cleared the error of the previous request
  dispatcher_.gate().SetMisroute(std::move(error));
  misroutes_ = true;
  return Verdict::kHere;
}

/// Makes a command fail with `error` once all earlier requests are answered.
Forwarding::Verdict Forwarding::Refuse(Connection& connection, const Command* command,
                                       std::string error) {
  const Verdict verdict = RunHere(connection, command, false);
  return verdict == Verdict::kHere ? Misroute(std::move(error)) : verdict;
}

Forwarding::Verdict Forwarding::TakeMultiShard(Connection& connection, const Command& command,
                                               Args args, SlotRouter::Route to,
                                               std::string_view bytes) {
  const CommandSpec& spec = *command.spec;
  if (HasBegun(connection.client, command)) return Verdict::kHere;
  ClientRoute* const route = connection.route;
  const bool is_idle = route == nullptr || route->order().idle();
  if (const bool has_slot = HasSlot(to); has_slot || to.kind == Kind::kLocal) {
    ShardId shard = has_slot ? router_.OwnerOf(to.slot) : router_.keyless();
    if ((spec.flags & (kWatches | kUnwatches)) != 0) {
      // EXEC for this node's shard runs locally, so WATCH must not use the loopback channel.
      if (!is_idle && is_here() && shard == router_.own()) return AwaitReplies(connection);
      const PrimaryChannel* const watching = route == nullptr ? nullptr : route->watching();
      const bool elsewhere = watching != nullptr && has_slot && watching->shard() != shard;
      const bool here = !connection.client.multi.watched.empty() && shard != router_.own();
      if (elsewhere || (here && has_slot))
        return Refuse(connection, &command, std::string(kCrossSlot));
      if (!has_slot && watching != nullptr) shard = watching->shard();
      if (has_slot) connection.client.route.watched_at_moves = router_.moves();
    }
    if (shard == kNoShard) shard = router_.local_shard();
    if (has_slot && shard == router_.own() && !is_here() && ReadsHere(connection, spec, args))
      return RunHere(connection, &command, false);
    // A command with a delayed reply uses the loopback channel, because only requests on a channel
    // count as in flight.
    if (is_idle && is_here() && shard == router_.own() && !spec.routing.delivers_later) {
      if (has_slot && IsHeld(to.slot)) return Verdict::kPaused;
      connection.client.route.queues_for_primary = false;
      return Verdict::kHere;
    }
    Footprint footprint = FootprintOf(spec, args, footprint_context());
    // The only shard runs the commands of all slots in order, so logouts can share its fsync.
    if (has_slot && (spec.flags & kTableCommand) == 0)
      footprint.slot = router_.has_many() ? to.slot : 0;
    if (!is_idle && MayLackScript(control_.cluster->scripts(), spec, args))
      return AwaitReplies(connection);
    if (!is_idle && !route->MayOverlap(footprint)) {
      route->order().ContinueWhenExecuted();
      return Verdict::kWait;
    }
    routes_.Of(connection).RecordRequest(footprint);
    return ForwardTo(connection, shard, command, args, to, bytes);
  }
  if (to.ObstacleFor(false) != Obstacle::kNone)
    return Refuse(connection, &command, std::string(kCrossSlot));
  if (!is_idle) return AwaitReplies(connection);
  if (IsPaused(IsRepeatable(spec))) return Verdict::kPaused;
  const bool muted = Count(connection.client, command);
  if ((spec.flags & kReadonly) != 0) routes_.Of(connection).order().KeepRead(command, args);
  routes_.Of(connection).order().set_closes_if_uncertain(router_.ClosesIfUncertain(command));
  routes_.gatherer().Ask(routes_.Of(connection), command, args, muted);
  if ((spec.flags & kAudited) != 0) {
    AuditLog& audit = dispatcher_.services().audit();
    audit.BeginCommand(connection.client, command, args);
    routes_.Of(connection).order().gathering()->on_reply =
        std::bind_front(&AuditLog::EndCommand, &audit, connection.client.id);
  }
  return Verdict::kForwarded;
}

/// Whether a cluster-aware client can soon be told which node is the primary. Most libraries give
/// up when they are told that there is none.
bool Forwarding::AwaitsPrimary(const ClientState& client, const CommandSpec& spec, Args args,
                               const KeyRef& first_key) {
  const Topology* const topology = control_.cluster->topology();
  const bool reads_here = client.options.reads_here &&
                          AllowsStaleRead(spec, args, dispatcher_.registry(), *control_.cluster);
  if (topology == nullptr || reads_here || !NeedsPrimary(spec)) return false;
  const SlotRouter::Route to = router_.Find(spec, args, first_key);
  if (to.kind != Kind::kSlot) return false;
  const TopologyShard* const owner = topology->OwnerOf(to.slot);
  if (owner == nullptr) return false;
  const bool is_due = owner->primary == control_.cluster->self() && !is_here();
  if (owner->primary != kNoNode && !is_due) return false;
  if (primaries_.SinceChangeUs(owner->id) >= kAwareWaitMs * 1000) return false;
  routes_.WakePausedSoon();
  return true;
}

/// Whether this replica must redirect the EXEC of a cluster-aware client. Commands without a key
/// were not redirected when they were queued, and the role may have changed since.
bool Forwarding::QueueNeedsPrimary(const ClientState& client) const {
  if (is_here() || !client.origin.cluster_aware || client.multi.is_broken) return false;
  return std::ranges::any_of(
      client.multi.queue.commands(), [&client](const MultiQueue::Queued& each) {
        const CommandSpec& spec = *each.command->spec;
        return UsesSessions(spec) ||
               (!client.options.reads_here && UsesNamespace(spec) && NeedsPrimary(spec));
      });
}

/// Routes a request that cannot be forwarded, because it comes from a cluster-aware client or from
/// another node.
Forwarding::Verdict Forwarding::TakeUnforwardable(Connection& connection, const Command* command,
                                                  Args args, const KeyRef& first_key) {
  ClientState& client = connection.client;
  if (const Verdict verdict = RunHere(connection, command, false); verdict != Verdict::kHere)
    return verdict;
  if (client.origin.cluster_aware && command != nullptr &&
      AwaitsPrimary(client, *command->spec, args, first_key))
    return Verdict::kPaused;
  if (command == nullptr || HasBegun(client, *command)) return Verdict::kHere;
  const CommandSpec& spec = *command->spec;
  if ((spec.flags & kRunsQueue) != 0 && QueueNeedsPrimary(client)) {
    const auto slot = static_cast<uint32_t>(std::max(PlanOf(connection).slot(), 0));
    return Misroute(MovedTo(client, slot, *control_.cluster).message);
  }
  if (!router_.has_many()) return Verdict::kHere;
  if ((spec.flags & kRunsQueue) != 0 && client.multi.is_open) {
    const TransactionPlan plan = PlanOf(connection);
    std::string error = plan.BoundError();
    return error.empty() ? TakeIfOwned(client, plan.slots()) : Misroute(std::move(error));
  }
  if (!NeedsPrimary(spec) || (client.multi.is_open && client.origin.is_forwarded))
    return Verdict::kHere;
  SlotRouter::Route to = router_.Find(spec, args, first_key);
  if (spec.routing.may_scatter() && client.origin.takes_write_marks) {
    const bool is_part = client.IsPartOfFanOut(command->full_name);
    // This node and the forwarding node may disagree on whether the namespace is scattered. The
    // node that considers it scattered asks all shards.
    if (to.kind == Kind::kAll && !is_part) {
      // If a revocation may have been delayed, ask its sender to confirm it first, because the
      // other shards will accept it from this node unchecked.
      if ((spec.flags & kWrite) != 0 && args.size() > 2 &&
          AsksToConfirm(client, dispatcher_.shard(), args[1], args[2],
                        connection.output.Writer(iteration_.replies().pool())))
        return Verdict::kElsewhere;
      return TakeMultiShard(connection, *command, args, to, {});
    }
    if (is_part) to.kind = Kind::kAll;
  }
  if (to.kind == Kind::kAll && (spec.flags & kWrite) != 0 && AnyHeld()) return Verdict::kPaused;
  if (spec.routing.has_cursor() && client.origin.cluster_aware) return Verdict::kHere;
  if (to.kind == Kind::kLocal || to.kind == Kind::kAll) return Verdict::kHere;
  if (to.ObstacleFor(!client.origin.is_forwarded) != Obstacle::kNone)
    return Misroute(std::string(kCrossSlot));
  if (to.kind != Kind::kSplit) return TakeIfOwned(client, {&to.slot, 1});
  // A node forwards a cross-slot command unsplit only if it has not yet learned of the second
  // shard.
  if (router_.HasAllSlots(router_.own()) && !AnyHeld()) return Verdict::kHere;
  return Misroute("TRYAGAIN A shard was just added to the cluster: the command was not executed");
}

/// Runs an unforwardable request if this shard owns all of `slots`, and otherwise delays or
/// redirects it.
Forwarding::Verdict Forwarding::TakeIfOwned(ClientState& client, std::span<const uint32_t> slots) {
  for (const uint32_t slot : slots) {
    if (router_.OwnerOf(slot) == router_.own()) continue;
    if (client.origin.is_forwarded) return Verdict::kElsewhere;
    // The slot's old owner learns of a migration first, and would redirect the client straight
    // back.
    if (control_.cluster->IsAboutToOwn(slot)) {
      routes_.WakePausedSoon();
      return Verdict::kPaused;
    }
    return Misroute(MovedTo(client, slot, *control_.cluster).message);
  }
  const bool waits = std::ranges::any_of(slots, std::bind_front(&Forwarding::IsHeld, this));
  return waits ? Verdict::kPaused : Verdict::kHere;
}

FootprintContext Forwarding::footprint_context() const {
  const bool has_policies = is_here() && router_.HasSlots(router_.own());
  return {dispatcher_.registry(), router_.settings(),
          has_policies ? &dispatcher_.shard().keys().sessions() : nullptr,
          control_.cluster->scripts()};
}

TransactionPlan Forwarding::PlanOf(const Connection& connection) const {
  return {connection.client, router_, footprint_context(), settings_.databases,
          [&](const CommandSpec& spec, Args args) { return ReadsHere(connection, spec, args); }};
}

Forwarding::Verdict Forwarding::TakeExec(Connection& connection, const Command& command,
                                         Args args) {
  using Way = TransactionPlan::Way;
  ClientState& client = connection.client;
  const PrimaryChannel* const watching =
      connection.route == nullptr ? nullptr : connection.route->watching();
  // Abort EXEC if its WATCH went to the previous primary, because this node does not know the keys.
  if (watching != nullptr && is_here() && watching->shard() == router_.own())
    client.multi.watch_dirty = true;
  const bool is_local = is_here() && !router_.has_many();
  if (is_local || args.size() != 1 || client.multi.is_broken || client.multi.watch_dirty)
    return RunHere(connection, &command, !is_local);
  const TransactionPlan plan = PlanOf(connection);
  const auto [way, shard, error] =
      plan.Decide(watching == nullptr ? kNoShard : watching->shard(), is_here());
  if (way == Way::kRefused) return Refuse(connection, &command, error);
  if (way == Way::kMixed)
    client.multi.is_broken = client.multi.is_mixed = true;  // EXEC will reply EXECABORT
  if (way == Way::kUnwatched) client.multi.watch_dirty = true;
  if (way != Way::kWhole && way != Way::kSplit)
    return RunHere(connection, &command, way != Way::kHere);
  if (connection.route != nullptr && !plan.repeatable()) connection.route->RecordWrite();
  if (way == Way::kWhole && is_here() && shard == router_.own()) {
    if (plan.slot() >= 0 && IsHeld(plan.slots().front())) return Verdict::kPaused;
    return RunHere(connection, &command, false);
  }
  if (IsPaused(plan.repeatable())) return Verdict::kPaused;
  ClientRoute& route = routes_.Of(connection);
  if (!route.order().idle() || !route.order().Admit(/*alone=*/plan.db() >= 0))
    return AwaitReplies(connection);
  route.RecordRequest(plan.footprint());
  const bool muted = Count(client, command);
  const bool closes = router_.ClosesIfUncertain(command) &&
                      std::ranges::all_of(client.multi.queue.commands(), [this](const auto& each) {
                        return router_.ClosesIfUncertain(*each.command);
                      });
  route.order().set_closes_if_uncertain(closes);
  if (way == Way::kSplit)
    routes_.gatherer().AskByShards(route, client, settings_.databases, footprint_context(), muted);
  else
    route.To(shard).ForwardQueue({.db = plan.db(),
                                  .muted = muted,
                                  .repeatable = plan.repeatable(),
                                  .slot = plan.slot(),
                                  .closes_if_uncertain = closes});
  dispatcher_.executor().Forget(client);
  return Verdict::kForwarded;
}

}  // namespace cloakroom
