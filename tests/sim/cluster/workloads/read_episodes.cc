#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "redis_compat/command/cluster/cluster_names.h"
#include "store/base/hash.h"
#include "tests/sim/cluster/episode.h"
#include "tests/sim/cluster/pressure.h"

namespace cloakroom {
namespace {

/// Returns the replicas of the shard that owns `id`, excluding the primary.
std::vector<Host*> ReplicasOf(World& world, const std::string& id) {
  const TopologyShard* const shard = world.topology().OwnerOf(SlotOf(id));
  return world.Hosts([&](const Host& host) {
    return shard != nullptr && host.is_member() && host.id != shard->primary &&
           world.topology().ShardWith(host.id) == shard;
  });
}

/// Races one writer against three readers of a counter in a session.
class ReadRace {
 public:
  explicit ReadRace(Episode& episode) : episode_(episode) {}

  void Run() {
    episode_.ns = "reuse";
    if (!episode_.Prepare({{"SESSION.PUT", episode_.ns, old_id_, episode_.user},
                           {"SESSION.ROTATE", old_id_, "TO", id_}}))
      return;
    const std::vector<Host*> replicas = ReplicasOf(world_, id_);
    if (replicas.empty()) return;
    victim_ = world_.Any(replicas);
    const std::vector<Host*> members = world_.Members();
    episode_.Race({}, {[this](RespClient& client) { Write(client); },
                       [&](RespClient& /*client*/) { Read(*victim_); },
                       [&](RespClient& /*client*/) { Read(*world_.Any(replicas)); },
                       [&](RespClient& /*client*/) { Read(*world_.Any(members)); }});
  }

 private:
  /// The session state that the server has acknowledged to the writer.
  struct Confirmed {
    int64_t count = 0;
    bool has_ended = false;
    /// The number of primary changes before the last write. Unset if the write must survive any
    /// failover.
    std::optional<uint64_t> primary_changes;
  };

  void Read(const Host& host) {
    RespClient client(world_, world_.Chance(25));
    client.GoTo(host);
    if (world_.Chance(50)) static_cast<void>(client.Ask({"READONLY"}));
    for (; world_.good() && !is_over_; world_.SleepUpTo(25)) {
      const Confirmed before = confirmed_;
      const RespValue reply = episode_.Send(client, {"SESSION.GET", id_},
                                            world_.Chance(95) ? Form::kPlain : Form::kMulti);
      const bool may_be_lost = has_faults_ && before.primary_changes &&
                               before.primary_changes != world_.primary_changes();
      if (!reply.ok()) continue;
      const bool is_right =
          reply["user"].text.empty()
              ? may_have_ended_
              : !before.has_ended && reply["fields"]["n"].number() >= before.count;
      episode_.ExpectUnless(may_be_lost, is_right, "after count {}{}, {} shows {}", before.count,
                            before.has_ended ? " and the end" : "", client.node(), reply.Shown());
    }
  }

  void Write(RespClient& client) {
    Increment(client);
    world_.SleepUpTo(100);
    if (Host* const primary = world_.PrimaryOf(id_); primary != nullptr && world_.storms()) {
      if (world_.Chance(35))
        MissMove(*primary);
      else if (world_.Chance(40))
        MissHandOver(*primary);
      else if (world_.Chance(50))
        CutOffVictim();
    }
    if (const Host* const primary = world_.PrimaryOf(id_)) client.GoTo(*primary);
    if (world_.Chance(60)) Increment(client);
    world_.SleepUpTo(30);
    End(client);
    world_.Sleep(60);
    is_over_ = true;
  }

  void Increment(RespClient& client) {
    const uint64_t changes = world_.primary_changes();
    const RespValue reply =
        episode_.Send(client, {"SESSION.INCR", id_, "n", "1"}, episode_.AnyForm());
    if (reply.ok()) confirmed_ = {.count = reply.number(), .primary_changes = changes};
  }

  void End(RespClient& client) {
    const std::vector<Words> logouts = {{"SESSION.DESTROY", id_},
                                        {"SESSION.SET", id_, "LOGOUT"},
                                        {"SESSION.REVOKE", episode_.ns, episode_.user, "ALL"},
                                        {"USER.DELETE", episode_.ns, episode_.user}};
    const uint64_t changes = world_.primary_changes();
    may_have_ended_ = true;
    if (world_.Chance(40)) {
      if (episode_.Send(client, world_.Any(logouts)).ok())
        confirmed_ = {.has_ended = true, .primary_changes = {}};
      return;
    }
    // A failover may undo a logout seen by reusing an old id or by reading after another client's
    // logout, because those replies wait only for the replicas that serve reads.
    const bool reuses = world_.Chance(50);
    if (!reuses) RespClient(world_).Listen(logouts.front(), 5);
    if (episode_.Send(client, {"SESSION.TOUCH", reuses ? old_id_ : id_}).Says("NOSESSION"))
      confirmed_ = {.has_ended = true, .primary_changes = changes};
  }

  /// Blocks all traffic to the chosen replica for longer than its read lease.
  void CutOffVictim() {
    if (!has_faults_ || !world_.storms()) return;
    world_.Trace("FAULT deaf reader: host {}", victim_->number);
    for (const Host* const other : world_.Members()) world_.Cut(*other, *victim_, 250);
  }

  template <typename Condition>
  bool Poll(int64_t span_ms, Condition holds) {
    for (; span_ms > 0 && world_.good() && !holds(); --span_ms) world_.Sleep(1);
    return span_ms > 0;
  }

  void AwaitSuccessorOf(const Host& primary) {
    Poll(400, [&] {
      Host* const next = world_.PrimaryOf(id_);
      return next != nullptr && next != &primary && next->serves();
    });
  }

  void MissMove(Host& primary) {
    MoveSlotsAway(world_, primary);
    const auto is_held = [&] {
      const SlotSet* const held =
          primary.runs() ? primary.server().control().cluster->held_slots() : nullptr;
      return held != nullptr && (*held)[SlotOf(id_)];
    };
    if (!Poll(500, is_held)) return;
    CutOffVictim();
    AwaitSuccessorOf(primary);
  }

  void MissHandOver(Host& primary) {
    std::vector<Host*> successors = ReplicasOf(world_, id_);
    std::erase(successors, victim_);
    RespClient client(world_);
    client.GoTo(primary);
    client.Listen({"CLUSTER", "FAILOVER", "TO",
                   NodeIdText((successors.empty() ? victim_ : successors.front())->id)},
                  2);
    if (Poll(100, [&] { return !primary.serves(); }) && !successors.empty()) CutOffVictim();
    AwaitSuccessorOf(primary);
  }

  Episode& episode_;
  World& world_ = episode_.world;
  const bool has_faults_ = world_.weather == World::Weather::kFaults;
  const std::string old_id_ = episode_.NewId();
  const std::string id_ = episode_.NewId(old_id_);
  Host* victim_ = nullptr;  // the replica that may be cut off
  Confirmed confirmed_;
  bool may_have_ended_ = false;
  bool is_over_ = false;
};

}  // namespace

void ReadEverywhere(Episode& episode) { ReadRace(episode).Run(); }

void ExtendAtReplica(Episode& episode) {
  World& world = episode.world;
  const std::string id = episode.NewId();
  const auto owner = [&] { return world.topology().OwnerOf(SlotOf(id))->id; };
  const ShardId first_owner = owner();
  // Skip runs with faults, because a primary that is paused or has a full disk extends no sessions.
  if (world.weather == World::Weather::kFaults ||
      !episode.Prepare({{"SESSION.PUT", episode.ns, id, episode.user, "IDLE", "6"}}))
    return;
  // Wait until a read would extend the session, which happens at most every 300 ms.
  world.Sleep(500);
  for (const Host* const replica : ReplicasOf(world, id)) episode.client.GoTo(*replica);
  const RespValue reply = episode.Send(episode.client, {"SESSION.GET", id});
  // A slot migration that waits for a new primary shifts the session's times by that delay.
  episode.ExpectUnless(
      episode.failovers() > 0 && owner() != first_owner,
      reply.elements.empty() || reply["seen"].number() - reply["created"].number() >= 300,
      "a read at {} does not extend the session", episode.client.node());
}

void ReadFirstAtReplica(Episode& episode) {
  World& world = episode.world;
  if (world.weather == World::Weather::kFaults) return;  // as in ExtendAtReplica
  episode.UseFreshNamespace();
  const std::string visitor = episode.NewId();
  const std::string first = episode.NewId();
  const std::string crawler = episode.NewId();
  if (!episode.Prepare({{"SESSION.POLICY", episode.ns, "SET", "anon-unread", "3"},
                        {"SESSION.PUT", episode.ns, first, "", "IDLE", "600"},
                        {"SESSION.ROTATE", first, "TO", crawler},
                        {"SESSION.PUT", episode.ns, visitor, "", "IDLE", "600"}}))
    return;
  for (const Host* const replica : ReplicasOf(world, visitor)) episode.client.GoTo(*replica);
  if (episode.Send(episode.client, {"SESSION.GET", visitor}).elements.empty()) return;
  world.Sleep(3500);
  const auto lives = [&episode](const std::string& id) {
    return !episode.client.Insist({"SESSION.GET", id, "NODATA", "NOTOUCH"}).elements.empty();
  };
  episode.Expect(lives(visitor), "an anonymous session has ended although it was read");
  episode.Expect(!lives(crawler), "an unread session outlives anon-unread");
}

}  // namespace cloakroom
