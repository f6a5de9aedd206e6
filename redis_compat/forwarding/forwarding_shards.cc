// Requests in a cluster of several shards.

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "redis_compat/command/cluster_control.h"
#include "redis_compat/dispatch/redirection.h"
#include "redis_compat/forwarding/forwarding.h"
#include "redis_compat/migrate/command_text.h"
#include "store/base/check.h"

namespace cloakroom {
namespace {

using Kind = SlotRouter::Route::Kind;

constexpr std::string_view kCrossSlot = "CROSSSLOT Keys in request don't hash to the same slot";
constexpr std::string_view kOwners = "*2\r\n$7\r\nCLUSTER\r\n$6\r\nOWNERS\r\n";

bool Writes(const CommandSpec& spec) { return (spec.flags & kWrite) != 0; }

}  // namespace

bool Forwarding::IsHeld(uint32_t slot) const {
  const SlotSet* const held = control_.cluster()->held_slots();
  return held != nullptr && (*held)[slot];
}

bool Forwarding::AnyHeld() const {
  const SlotSet* const held = control_.cluster()->held_slots();
  return held != nullptr && held->any();
}

/// Has the next command answer an error.
void Forwarding::Misroute(std::string error) {
  dispatcher_.SetMisroute(std::move(error));
  misroutes_ = true;
}

/// Has a command answer an error, after the replies to the requests before it.
Forwarding::Verdict Forwarding::Refuse(Connection& connection, const Command* command,
                                       std::string error) {
  const Verdict verdict = RunHere(connection, command, false);
  if (verdict == Verdict::kHere) Misroute(std::move(error));
  return verdict;
}

Forwarding::Verdict Forwarding::TakeOfMany(Connection& connection, const Command& command,
                                           Args words, SlotRouter::Route to,
                                           std::string_view bytes) {
  const CommandSpec& spec = *command.spec;
  if (HasBegun(connection.client, command)) return Verdict::kHere;
  ClientRoute* const route = connection.route;
  const bool is_idle = route == nullptr || route->idle();
  if (to.kind == Kind::kSlot || to.kind == Kind::kHome) {
    const bool has_slot = to.kind == Kind::kSlot;
    ShardId shard = has_slot ? router_.OwnerOf(to.slot) : router_.keyless();
    if ((spec.flags & kPrimaryOnly) != 0) {  // WATCH and UNWATCH
      const PrimaryChannel* const watching = route == nullptr ? nullptr : route->watching();
      const bool elsewhere = watching != nullptr && has_slot && watching->shard() != shard;
      const bool here = !connection.client.watched.empty() && shard != router_.own();
      if (elsewhere || (here && has_slot))
        return Refuse(connection, &command, std::string(kCrossSlot));
      if (!has_slot && watching != nullptr) shard = watching->shard();
    }
    if (shard == kNoShard) shard = router_.home();
    if (has_slot && shard == router_.own() && !is_here_ && ReadsHere(connection, spec))
      return RunHere(connection, &command, false);
    // A later request must not overtake one that goes after a slot that has moved.
    if (!is_idle && route->moves() != router_.moves()) {
      route->ContinueAt(0);
      return Verdict::kWait;
    }
    if (is_idle && is_here_ && shard == router_.own()) {
      if (has_slot && IsHeld(to.slot)) return Verdict::kPaused;
      connection.client.queues_for_primary = false;
      return Verdict::kHere;
    }
    RouteOf(connection).NoteMoves(router_.moves());
    return ForwardTo(connection, shard, command, has_slot ? static_cast<int32_t>(to.slot) : -1,
                     bytes);
  }
  if (to.kind == Kind::kCrossed) return Refuse(connection, &command, std::string(kCrossSlot));
  if (!is_idle) {
    route->ContinueAt(0);
    return Verdict::kWait;
  }
  if (IsPaused(IsRepeatable(spec))) return Verdict::kPaused;
  if (to.kind == Kind::kAll)
    GatherAll(connection, command, words, !WantsReply(connection.client));
  else
    GatherKeys(connection, command, words);
  Count(connection.client, command);
  return Verdict::kForwarded;
}

/// Sends each slot the part of a command that concerns its keys.
void Forwarding::GatherKeys(Connection& connection, const Command& command, Args words) {
  ClientRoute& route = RouteOf(connection);
  route.NoteMoves(router_.moves());
  route.Gather(std::make_unique<Gathering>(command.spec->merge, 0, !WantsReply(connection.client)));
  std::string bytes;
  for (SlotRouter::Part& part : SlotRouter::Split(*command.spec, words)) {
    bytes.clear();
    AppendCommand(bytes, part.words);
    const ShardId owner = router_.OwnerOf(part.slot);
    const size_t number = route.gathering()->Expect(owner, std::move(part.keys));
    route.To(owner == kNoShard ? router_.home() : owner)
        .Forward(bytes, {.repeatable = IsRepeatable(*command.spec),
                         .slot = static_cast<int32_t>(part.slot),
                         .part = static_cast<uint32_t>(number) + 1});
  }
}

/// Whether any node of a shard was heard a moment ago.
bool Forwarding::IsThere(ShardId shard) const {
  constexpr TimeMs kSilentMsMax = 2000;
  const ClusterControl& cluster = *control_.cluster();
  const TopologyShard* const found = cluster.topology()->FindShard(shard);
  if (found == nullptr) return false;
  // This node may have just started.
  const auto way = shards_.find(shard);
  const TimeMs known_ms =
      way == shards_.end() ? kSilentMsMax : (clock_.MonotonicUs() - way->second.changed_us) / 1000;
  return std::ranges::any_of(found->replicas, [&](const ShardReplica& copy) {
    const TimeMs silent_ms = cluster.HeardOf(copy.node).silent_ms;
    return (silent_ms < 0 ? known_ms : silent_ms) < kSilentMsMax;
  });
}

/// Sends a command to all shards. Before and after it, each tells who owns which slot for it.
void Forwarding::GatherAll(Connection& connection, const Command& command, Args words,
                           bool silent) {
  ClientRoute& route = RouteOf(connection);
  route.NoteMoves(router_.moves());
  auto gathering = std::make_unique<Gathering>(command.spec->merge, random_.Draw(), silent);
  const bool of_data = (command.spec->flags & (kWrite | kReadonly)) != 0;
  if (of_data) gathering->words.assign(words.words().begin(), words.words().end());
  gathering->until_us = clock_.MonotonicUs() + kWaitMs * 1000;
  route.Gather(std::move(gathering));
  Gathering& all = *route.gathering();
  const bool repeatable = IsRepeatable(*command.spec);
  // This node must agree, too: it leaves out the shards that it believes to have no slots.
  if (of_data)
    all.Settle(all.ExpectOwners(), fmt::format("$16\r\n{:016x}\r\n", router_.owners_number()));
  std::string bytes;
  for (const ShardId shard : router_.shards()) {
    // A shard without slots may have been drained, so that its nodes can be stopped.
    if (!router_.HasSlots(shard) && (of_data || !IsThere(shard))) continue;
    // Messages are many, and must not each wait for a shard that is dead.
    if ((command.spec->flags & kPubsub) != 0 && shard != router_.home() && !IsThere(shard)) {
      all.Settle(all.Expect(shard), "-CLUSTERDOWN None of its nodes can be heard\r\n");
      continue;
    }
    PrimaryChannel& channel = route.To(shard);
    const auto ask = [&](std::string_view what, size_t part, bool its_repeatable) {
      channel.Forward(what,
                      {.repeatable = its_repeatable, .part = static_cast<uint32_t>(part) + 1});
    };
    if (of_data) ask(kOwners, all.ExpectOwners(), true);
    bytes.clear();
    AppendCommand(bytes, Gathering::WordsFor(shard, command.spec->merge, words));
    // To flush or to revoke twice does no harm.
    ask(bytes, all.Expect(shard), repeatable || of_data);
    if (of_data) ask(kOwners, all.ExpectOwners(), true);
  }
}

bool Forwarding::GatherAgain(Connection& connection, const Gathering& last) {
  if (last.words.empty() || !last.needs_another() || clock_.MonotonicUs() >= last.until_us)
    return false;
  const std::vector<std::string_view> words(last.words.begin(), last.words.end());
  const Command* const command = dispatcher_.registry().Resolve(Args(words));
  CHECK(command != nullptr);
  GatherAll(connection, *command, Args(words), last.silent());
  connection.route->gathering()->Continue(last);
  return true;
}

/// Whether a cluster-aware client can soon be told which node is the primary. Most libraries give
/// up when they are told that there is none.
bool Forwarding::AwaitsPrimary(const ClientState& client, const CommandSpec& spec, Args words,
                               const KeyRef& first_key) {
  const Topology* const topology = control_.cluster()->topology();
  const bool reads_here = client.reads_here && (spec.flags & kReadonly) != 0;
  if (topology == nullptr || reads_here || !NeedsPrimary(spec)) return false;
  const SlotRouter::Route to = router_.Find(spec, words, first_key);
  if (to.kind != Kind::kSlot) return false;
  const TopologyShard* const owner = topology->OwnerOf(to.slot);
  if (owner == nullptr) return false;
  const bool is_due = owner->primary == control_.cluster()->self() && !is_here_;
  if (owner->primary != kNoNode && !is_due) return false;
  if (clock_.MonotonicUs() - shards_[owner->id].changed_us >= kAwareWaitMs * 1000) return false;
  holds_paused_ = true;
  RetrySoon();
  return true;
}

/// Decides about a request that cannot go elsewhere: its client has connected to the shard's own
/// node, or another node has sent it here.
Forwarding::Verdict Forwarding::TakeBound(Connection& connection, const Command* command,
                                          Args words, const KeyRef& first_key) {
  ClientState& client = connection.client;
  if (client.cluster_aware) {
    const Verdict verdict = RunHere(connection, command, false);
    if (verdict != Verdict::kHere) return verdict;
    if (command != nullptr && AwaitsPrimary(client, *command->spec, words, first_key))
      return Verdict::kPaused;
  }
  if (!router_.has_many() || command == nullptr || HasBegun(client, *command))
    return Verdict::kHere;
  const CommandSpec& spec = *command->spec;
  SlotRouter::Route to;
  if ((spec.flags & kRunsQueue) != 0 && client.in_multi) {
    const Transaction transaction = Examine(connection);
    if (!transaction.error.empty()) {
      Misroute(transaction.error);
      return Verdict::kHere;
    }
    if (transaction.slot < 0) return Verdict::kHere;
    to = {Kind::kSlot, static_cast<uint32_t>(transaction.slot)};
  } else {
    if (!NeedsPrimary(spec) || (client.in_multi && client.is_forwarded)) return Verdict::kHere;
    to = router_.Find(spec, words, first_key);
  }
  // A node that asks all shards first asks each for the owners. This one has asked only here.
  const bool misses_shards = to.kind == Kind::kAll && (spec.flags & kOfUserAnywhere) != 0 &&
                             client.takes_write_marks && client.last_command != "cluster|owners";
  if (misses_shards) {
    Misroute(std::string(Gathering::kAskAll));
    return Verdict::kHere;
  }
  if (to.kind == Kind::kAll && Writes(spec) && AnyHeld()) return Verdict::kPaused;
  if ((spec.flags & kHasCursor) != 0 && client.cluster_aware) return Verdict::kHere;
  if (to.kind == Kind::kHome || to.kind == Kind::kAll) return Verdict::kHere;
  if (to.kind != Kind::kSlot) {
    // A node sends such a command whole only if it has not heard of the second shard yet.
    if (to.kind != Kind::kSplit || !client.is_forwarded)
      Misroute(std::string(kCrossSlot));
    else if (!router_.HasAllSlots(router_.own()) || AnyHeld())
      Misroute("TRYAGAIN The cluster has just got another shard: the command was not executed");
    return Verdict::kHere;
  }
  if (router_.OwnerOf(to.slot) == router_.own()) {
    if (is_here_ && IsHeld(to.slot)) return Verdict::kPaused;
    return Verdict::kHere;  // on a replica the dispatcher decides
  }
  if (client.is_forwarded) return Verdict::kElsewhere;
  Misroute(MovedTo(client, to.slot, *control_.cluster()).message);
  return Verdict::kHere;
}

Forwarding::Verdict Forwarding::TakeExec(Connection& connection, const Command& command,
                                         Args words) {
  ClientState& client = connection.client;
  const bool is_local = is_here_ && !router_.has_many();
  if (is_local || words.size() != 1 || client.multi_broken || client.watch_dirty)
    return RunHere(connection, &command, !is_local);
  const Transaction transaction = Examine(connection);
  const PrimaryChannel* const watching =
      connection.route == nullptr ? nullptr : connection.route->watching();
  if (!transaction.needs_primary && watching == nullptr && client.watched.empty())
    return RunHere(connection, &command, false);
  if (transaction.is_mixed) {
    client.multi_broken = client.multi_mixed = true;  // EXEC answers EXECABORT
    return RunHere(connection, &command, true);
  }
  if (connection.route != nullptr && !transaction.repeatable) connection.route->NoteWrite();
  if (!transaction.error.empty()) return Refuse(connection, &command, transaction.error);
  ShardId shard = router_.keyless();
  if (watching != nullptr) shard = watching->shard();
  if (transaction.slot >= 0) shard = router_.OwnerOf(static_cast<uint32_t>(transaction.slot));
  // What was watched in another shard has moved away from there.
  const bool is_own = is_here_ && shard == router_.own();
  if ((watching != nullptr && watching->shard() != shard) || (!client.watched.empty() && !is_own)) {
    client.watch_dirty = true;
    return RunHere(connection, &command, true);
  }
  if (is_own) {
    if (transaction.slot >= 0 && IsHeld(static_cast<uint32_t>(transaction.slot)))
      return Verdict::kPaused;
    return RunHere(connection, &command, false);
  }
  if (IsPaused(transaction.repeatable)) return Verdict::kPaused;
  ClientRoute& route = RouteOf(connection);
  if (!route.idle()) {
    route.ContinueAt(0);
    return Verdict::kWait;
  }
  route.NoteMoves(router_.moves());
  route.To(shard).ForwardQueue({.db = transaction.db,
                                .silent = !WantsReply(client),
                                .repeatable = transaction.repeatable,
                                .slot = transaction.slot});
  Count(client, command);
  dispatcher_.Forget(client);
  return Verdict::kForwarded;
}

Forwarding::Transaction Forwarding::Examine(const Connection& connection) const {
  Transaction transaction;
  for (const std::vector<std::string>& queued : connection.client.queued) {
    const std::vector<std::string_view> words(queued.begin(), queued.end());
    const Command* const command = dispatcher_.registry().Resolve(Args(words));
    CHECK(command != nullptr);  // it was found when it was queued
    const CommandSpec& spec = *command->spec;
    if (NeedsPrimary(spec)) {
      if (router_.has_many() || !ReadsHere(connection, spec)) transaction.needs_primary = true;
      if (!IsRepeatable(spec)) transaction.repeatable = false;
      if (router_.has_many()) ExamineSlot(*command, Args(words), transaction);
    } else if ((spec.flags & kNoScript) != 0) {
      transaction.is_mixed = true;  // it changes the connection, or administers the node
    } else if ((spec.flags & kSelectsDb) != 0) {
      int64_t db = 0;
      if (ParseInteger(words[1], db) && db >= 0 && db < int64_t{settings_.databases})
        transaction.db = static_cast<int32_t>(db);
    }
  }
  return transaction;
}

/// Notes in which slot a queued command has its keys.
void Forwarding::ExamineSlot(const Command& command, Args words, Transaction& transaction) const {
  const SlotRouter::Route to = router_.Find(*command.spec, words, {});
  const bool publishes = (command.spec->flags & kPubsub) != 0;  // see EventRelay::Publish
  if (to.kind == Kind::kHome || publishes) return;
  if (to.kind == Kind::kAll || (command.spec->flags & kHasCursor) != 0) {
    transaction.error = "CROSSSLOT " + command.full_name +
                        " asks several shards, so it cannot be part of a transaction";
    return;
  }
  const auto slot = static_cast<int32_t>(to.slot);
  if (to.kind != Kind::kSlot || (transaction.slot >= 0 && transaction.slot != slot))
    transaction.error = kCrossSlot;
  transaction.slot = slot;
}

bool Forwarding::IsRepeatable(const CommandSpec& spec) {
  return (spec.flags & (kWrite | kMayReplicate)) == 0;
}

}  // namespace cloakroom
