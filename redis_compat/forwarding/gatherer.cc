#include "redis_compat/forwarding/gatherer.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/shared_scripts.h"
#include "redis_compat/resp/command_text.h"
#include "redis_compat/routing/split.h"
#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/cluster/logins/session_transits.h"

namespace cloakroom {
namespace {

constexpr std::string_view kOwners = "*2\r\n$7\r\nCLUSTER\r\n$6\r\nOWNERS\r\n";
constexpr std::string_view kNoOp = "CLUSTER MYID\r\n";
constexpr std::string_view kShardUnreachable = "-CLUSTERDOWN The shard is unreachable\r\n";

/// Encodes the CLUSTER TRANSITS request that follows a command to all shards. Returns an empty
/// string if none is needed.
std::string TransitsRequest(const CommandSpec& spec, Args args, TimeMs delay_ms) {
  std::string bytes;
  std::vector<size_t> users;
  (void)FindKeys(spec, args, users);
  std::string user(users.size() == 1 ? args[users[0]] : "");
  if (spec.routing.user_in_key != nullptr) user = spec.routing.user_in_key(user);
  if (spec.routing.on_transit != Routing::OnTransit::kNever)
    AppendCommand(
        bytes, {"CLUSTER", "TRANSITS", args.size() > 1 && UsesNamespace(spec) ? args[1] : "", user,
                std::to_string(delay_ms)});
  return bytes;
}

/// Shares a transaction's scripts with all nodes if it calls an unknown script by hash. The parts
/// with the EVAL and the EVALSHA may run concurrently.
void ShareScripts(SharedScripts* scripts, const MultiQueue& queue) {
  if (!queue.AnyHas(kRunsScripts)) return;
  bool lacks_any = false;
  queue.ForEach([&](const Command& command, Args args) {
    lacks_any = lacks_any || MayLackScript(scripts, *command.spec, args);
  });
  if (!lacks_any) return;
  queue.ForEach([scripts](const Command& command, Args args) {
    if ((command.spec->flags & kRunsScripts) != 0 && !CallsByHash(*command.spec))
      scripts->Share(args[1], false);
  });
}

}  // namespace

void Gatherer::Ask(ClientRoute& route, const Command& command, Args args, bool muted) {
  DCHECK(route.order().split() == nullptr);  // or Conclude would take the replies for its own
  const bool is_split = command.spec->routing.split != nullptr &&
                        router_.Find(*command.spec, args, {}).kind != KeyPlace::Kind::kAll;
  if (is_split) return AskByKeys(route, command, args, muted);
  AskAll(route, command, args, muted, 0);
}

/// Splits a command by slot, and sends each part to the slot's owner.
void Gatherer::AskByKeys(ClientRoute& route, const Command& command, Args args, bool muted) {
  DCHECK(route.order().idle());
  const Routing& routing = command.spec->routing;
  route.order().Gather(std::make_unique<Gathering>(routing, 0, muted));
  Gathering& all = *route.order().gathering();
  all.allows_partial = routing.AllowsPartial(args);
  std::set<ShardId> dead;
  if (all.allows_partial)
    for (const ShardId shard : router_.shards())
      if (!IsReachable(shard)) dead.insert(shard);
  std::vector<CommandPart> parts = routing.split(*command.spec, args);
  const auto is_dead = [&](const auto& part) { return dead.contains(router_.OwnerOf(part.slot)); };
  // Send at least one part of the command even if all shards are dead, because only a reply
  // completes the request.
  if (std::ranges::all_of(parts, is_dead)) dead.clear();
  std::string bytes;
  for (CommandPart& part : parts) {
    bytes.clear();
    AppendCommand(bytes, part.args);
    const ShardId owner = router_.OwnerOf(part.slot);
    const size_t number = all.Expect(owner, std::move(part.keys));
    if (is_dead(part)) {
      all.Settle(number, kShardUnreachable);
      continue;
    }
    route.To(owner == kNoShard ? router_.local_shard() : owner)
        .Forward(bytes, {.repeatable = IsRepeatable(*command.spec),
                         .slot = static_cast<int32_t>(part.slot),
                         .part = static_cast<uint32_t>(number) + 1});
  }
}

/// Whether there was recent contact with any node of a shard.
bool Gatherer::IsReachable(ShardId shard) {
  constexpr TimeMs kUnreachableMsMax = 2000;
  const ClusterControl& cluster = *control_.cluster;
  const TopologyShard* const found = cluster.topology()->FindShard(shard);
  if (found == nullptr) return false;
  // A node that has just started has had no contact yet, so count from when it learned of the
  // shard.
  const TimeMs known_ms =
      primaries_.Knows(shard) ? primaries_.SinceChangeUs(shard) / 1000 : kUnreachableMsMax;
  return std::ranges::any_of(found->replicas, [&](const ShardReplica& copy) {
    if (IsStandby(*cluster.topology(), copy.node)) return false;
    const TimeMs since_contact_ms = cluster.LastContact(copy.node).since_contact_ms;
    return (since_contact_ms < 0 ? known_ms : since_contact_ms) < kUnreachableMsMax;
  });
}

/// Sends a command to all shards. Before and after it, each reports its view of the slot owners.
///   delay_ms  for how long the shards then keep the command's sessions from changing shards
void Gatherer::AskAll(ClientRoute& route, const Command& command, Args args, bool muted,
                      TimeMs delay_ms) {
  const Routing& routing = command.spec->routing;
  auto gathering = std::make_unique<Gathering>(routing, random_.Next(), muted);
  const bool of_data = (command.spec->flags & (kWrite | kReadonly)) != 0;
  if (of_data) gathering->args.assign(args.all().begin(), args.all().end());
  gathering->began_us = clock_.MonotonicUs();
  TimeMs waited_ms = 0;
  for (const ShardId shard : router_.shards())
    if (router_.HasSlots(shard))
      waited_ms = std::max(waited_ms, route.order().WaitedBehindMs(shard));
  gathering->until_us = gathering->began_us + (kPrimaryWaitMs - waited_ms) * 1000;
  route.order().Gather(std::move(gathering));
  Gathering& all = *route.order().gathering();
  all.allows_partial = routing.AllowsPartial(args);
  const bool repeatable = IsRepeatable(*command.spec);
  // This node's view of the slot owners must match too, because it skips shards that it believes to
  // be empty.
  if (of_data)
    all.Settle(all.ExpectOwners(), fmt::format("$16\r\n{:016x}\r\n", router_.owners_number()));
  const std::string transits = TransitsRequest(*command.spec, args, delay_ms);
  std::string bytes;
  for (const ShardId shard : router_.shards()) {
    if (routing.asks_dedicated && !router_.HasSlots(shard) && !SeemsDead(shard)) {
      bytes.clear();
      AppendCommand(bytes, args.all());
      route.To(shard).Forward(
          bytes, {.repeatable = true, .part = static_cast<uint32_t>(all.ExpectOptional()) + 1});
    }
    // A shard without slots may have been drained, so that its nodes can be stopped.
    if (!router_.HasSlots(shard) && (of_data || !IsReachable(shard))) continue;
    // PUBLISH and SESSION.CHECK are frequent, so they must not wait for a dead shard.
    const bool may_skip =
        all.allows_partial ? shard != router_.keyless()
                           : (command.spec->flags & kPubsub) != 0 && shard != router_.local_shard();
    if (may_skip && !IsReachable(shard)) {
      all.Settle(all.Expect(shard), kShardUnreachable);
      continue;
    }
    PrimaryChannel& channel = route.To(shard);
    const auto ask = [&](std::string_view what, size_t part, bool its_repeatable) {
      channel.Forward(what,
                      {.repeatable = its_repeatable, .part = static_cast<uint32_t>(part) + 1});
    };
    if (of_data) ask(kOwners, all.ExpectOwners(), true);
    bytes.clear();
    if (routing.args_for != nullptr) {
      const std::vector<std::string> its = routing.args_for(shard, args);
      AppendCommand(bytes, std::vector<std::string_view>(its.begin(), its.end()));
    } else {
      AppendCommand(bytes, args.all());
    }
    // Repeating a flush or a revocation is harmless.
    ask(bytes, all.Expect(shard), repeatable || of_data);
    if (!of_data) continue;
    ask(kOwners, all.ExpectOwners(), true);
    // Always send one more request, or the shard would mistake the client's next command for part
    // of this multi-shard command.
    if (transits.empty())
      ask(kNoOp, all.ExpectIgnored(), true);
    else
      ask(transits, all.ExpectTransits(), true);
  }
}

/// Returns the client's reply, or sends the command again because slots or sessions have moved.
std::optional<std::string> Gatherer::ReplyOrRepeat(ClientRoute& route, const Gathering& last) {
  constexpr int kTransitAttempts = 8;  // the minimum number of attempts, even past the deadline
  if (last.args.empty()) return last.Reply();
  const std::vector<std::string_view> args(last.args.begin(), last.args.end());
  const Command* const command = registry_.Resolve(Args(args));
  CHECK(command != nullptr);
  const int64_t now_us = clock_.MonotonicUs();
  const int64_t round_us = now_us - last.began_us;
  const bool is_late = now_us >= last.until_us;
  TimeMs delay_ms = 0;
  if (last.needs_another()) {
    if (is_late) return last.Reply();
  } else {
    if (!last.OverlapsTransit(round_us) || InjectBug(Bug::kMissesSessionInTransit))
      return last.Reply();
    if (last.attempts() >= kTransitAttempts) {
      if (command->spec->routing.on_transit == Routing::OnTransit::kFewTimes) return last.Reply();
      if (is_late) return "-PARTIAL Sessions keep moving between shards: repeat the command\r\n";
    }
    // Ignore the first attempt's duration, which may be long only because a shard was paused.
    delay_ms = SessionTransits::DelayAfter(last.attempts() == 1 ? 0 : round_us);
  }
  const CommandSpec& spec = *command->spec;
  if ((spec.flags & kWrite) != 0 && UsesNamespace(spec) && route.order().IsAbandoned() &&
      !InjectBug(Bug::kRepeatsAbandonedCommand))
    return "-PARTIAL The connection has ended, so the command was not completed: repeat it\r\n";
  AskAll(route, *command, Args(args), last.muted(), delay_ms);
  route.order().gathering()->Continue(last);
  return std::nullopt;
}

/// Whether a shard has no primary, or its primary has missed a heartbeat.
bool Gatherer::SeemsDead(ShardId shard) const {
  constexpr TimeMs kUnreachableMsMax = 1250;  // an idle primary sends a message every second
  const ClusterControl& cluster = *control_.cluster;
  const TopologyShard* const found = cluster.topology()->FindShard(shard);
  if (found == nullptr || found->primary == kNoNode) return true;
  const TimeMs since_contact_ms = cluster.LastContact(found->primary).since_contact_ms;
  return since_contact_ms < 0 || since_contact_ms > kUnreachableMsMax;
}

void Gatherer::AskByShards(ClientRoute& route, ClientState& client, uint32_t databases,
                           const FootprintContext& context, bool muted) {
  DCHECK(route.order().idle());
  client.multi.queue.Close();
  ShareScripts(control_.cluster->scripts(), client.multi.queue);
  route.order().SetSplit(std::make_unique<SplitTransaction>(
      std::move(client.multi.queue), client.db, databases, router_, context));
  const bool is_sent = SendRound(route, muted);
  CHECK(is_sent);
}

/// Sends the next parts of a split transaction. Returns false if the transaction is finished.
bool Gatherer::SendRound(ClientRoute& route, bool muted) {
  const std::vector<SplitTransaction::Part> parts = route.order().split()->NextRound(
      shard_.steady(), [this](ShardId shard) { return SeemsDead(shard); });
  if (parts.empty()) return false;
  static constexpr Routing kUnmerged;  // SplitTransaction reads each reply
  route.order().Gather(std::make_unique<Gathering>(kUnmerged, 0, muted));
  for (const SplitTransaction::Part& part : parts) {
    const size_t number = route.order().gathering()->Expect(part.shard);
    route.To(part.shard)
        .ForwardWithSpans(part.bytes,
                          {.hidden = part.commands + 1,  // skip MULTI's OK and each QUEUED
                           .repeatable = part.repeatable,
                           .part = static_cast<uint32_t>(number) + 1,
                           .spans = part.spans});
  }
  return true;
}

std::optional<std::string> Gatherer::Conclude(ClientRoute& route, const Gathering& last) {
  SplitTransaction* const split = route.order().split();
  if (split == nullptr) {
    std::optional<std::string> reply = ReplyOrRepeat(route, last);
    if (reply && last.on_reply) last.on_reply(*reply);
    return reply;
  }
  split->EndRound(last);
  if (SendRound(route, last.muted())) return std::nullopt;
  std::string reply = split->Reply();
  route.Select(split->db());
  route.order().SetSplit(nullptr);
  return reply;
}

}  // namespace cloakroom
