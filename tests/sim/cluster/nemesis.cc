#include "tests/sim/cluster/nemesis.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/disk_faults.h"
#include "tests/sim/cluster/pressure.h"

namespace cloakroom {
namespace {

void Sever(World& world, const Host& host, int64_t span_ms) {
  for (const Host* const other : world.Members()) {
    world.Cut(host, *other, span_ms);
    world.Cut(*other, host, span_ms);
  }
}

class Nemesis {
 public:
  explicit Nemesis(World& world) : world_(world) {}

  void Run(std::string_view only) {
    using Act = void (Nemesis::*)(Host & host);
    constexpr std::pair<std::string_view, Act> kKinds[] = {
        {"kill", &Nemesis::Kill},        {"kill", &Nemesis::Kill},
        {"kill all", &Nemesis::KillAll}, {"doom", &Nemesis::Doom},
        {"hang", &Nemesis::Hang},        {"busy", &Nemesis::KeepBusy},
        {"isolate", &Nemesis::Isolate},  {"isolate", &Nemesis::Isolate},
        {"split", &Nemesis::Split},      {"cut", &Nemesis::CutPair},
        {"cut", &Nemesis::CutPair},      {"disturb", &Nemesis::Disturb},
        {"fill", &Nemesis::FillDisk},    {"power", &Nemesis::CutPower},
        {"sync", &Nemesis::FailSync},    {"tail", &Nemesis::LoseTail},
        {"wipe", &Nemesis::Wipe},        {"put back", &Nemesis::PutBack},
        {"clone", &Nemesis::Clone},      {"mute", &Nemesis::Mute},
        {"pause", &Nemesis::Pause},      {"stall", &Nemesis::StallDisk},
        {"kill all", &Nemesis::KillAll}};
    std::vector<Act> acts;
    if (only.empty()) acts.push_back(&Nemesis::Stop);
    // A run has some kinds, so that each of them is met often and by itself.
    for (const auto& [name, act] : kKinds)
      if (world_.weather == World::Weather::kFaults &&
          (only.empty() ? world_.Chance(45) : name == only))
        acts.push_back(act);
    if (world_.outages != World::Outages::kNone) {
      // An outage is survived by the disks, so these must be intact.
      for (const Act act : {&Nemesis::LoseTail, &Nemesis::Wipe, &Nemesis::PutBack})
        std::erase(acts, act);
      acts.insert(acts.end(), 1 + acts.size() / 2, &Nemesis::Outage);
    }
    for (world_.SleepUpTo(900); world_.storms(); world_.SleepUpTo(900)) {
      Host& host = Victim();
      if (host.runs()) (this->*world_.Any(acts))(host);
    }
  }

 private:
  /// Most often a primary.
  [[nodiscard]] Host& Victim() {
    Host* const primary = world_.HostOf(world_.Any(world_.topology().shards).primary);
    return primary != nullptr && world_.Chance(60) ? *primary : AnyNode();
  }
  [[nodiscard]] Host& AnyNode() {
    const std::vector<Host*> members = world_.Members();
    return *world_.Any(members);
  }
  /// Less than a lease, or more than a failover takes.
  [[nodiscard]] int64_t Span() {
    return 1 + static_cast<int64_t>(world_.random().Below(world_.Chance(50) ? 400 : 2500));
  }
  void Note(const std::string& what, const Host& host) {
    world_.Count(what);
    world_.Trace("FAULT {}: host {}", what, host.number);
  }
  void CutAround(const Host& host, int64_t span_ms) { Sever(world_, host, span_ms); }

  /// Has a server that has ended start again. A client asks it in its first moment.
  void Restart(Host& host, int64_t span_ms) {
    host.starts_ms = world_.now_ms() + (world_.storms() ? span_ms : 0);
    if (world_.weather == World::Weather::kFaults && world_.storms() && world_.Chance(30)) {
      world_.Count("slow name");
      world_.network().names[host.address].lookup_us = Span() * 1000;
    }
    world_.Spawn([&world = world_, &host, id = host.id] {
      while (world.is_open() && !host.runs() && host.is_member()) world.Sleep(1);
      world.network().names[host.address].lookup_us = 0;
      if (!ServesAll(world, host) && world.weather != World::Weather::kFaults &&
          world.memory == World::Memory::kAmple && host.use == Host::Use::kNode && host.id == id)
        world.Problem("host {} has just started, and does not serve", host.number);
    });
  }

  // Faults that lose nothing, if there is a log.

  void Stop(Host& host) {
    const bool is_careful = world_.weather != World::Weather::kFaults || !world_.has_log;
    if (is_careful && !MayLose(host)) return;
    Note("stop", host);
    host.server().SaveAndStop();
    if (!world_.Await(15'000, [&host] { return !host.runs(); })) host.Kill();
    if (is_careful) world_.forgot_ms = world_.now_ms();
    if (world_.Chance(20)) world_.GiveAddress(host);
    Restart(host, Span());
  }

  void Kill(Host& host) {
    if (!world_.has_log) return Forget("restart without a log", host, [] {});
    Note("kill", host);
    host.Kill();
    Restart(host, Span());
  }

  void KillAll(Host& host) {
    if (!world_.has_log || !world_.IsWhole()) return;
    const bool moves = world_.Chance(50);
    Note(moves ? "new addresses for all" : "kill all", host);
    for (Host* const each : world_.Members()) {
      each->Kill();
      if (moves) world_.GiveAddress(*each);
      Restart(*each, Span() / 4);
    }
  }

  /// Keeps a primary's records from its copies and kills it, so that a failover loses what clients
  /// and other shards have heard of.
  void Doom(Host& host) {
    const TopologyShard* const shard = world_.topology().ShardWith(host.id);
    if (!world_.has_log || shard == nullptr) return;
    Note("kill after a cut", host);
    const std::string id = std::to_string(shard->id);
    for (const ShardReplica& copy : shard->replicas)
      if (const Host* const other = world_.HostOf(copy.node)) world_.Cut(host, *other, 1200);
    if (world_.Chance(50)) {  // slots come or go meanwhile
      RespClient client(world_);
      client.patience_ms = 50;
      client.GoTo(host);
      static_cast<void>(client.Ask({"CLUSTER", "REWEIGH", id, world_.Chance(70) ? "5" : "0.2"}));
    }
    world_.SleepUpTo(300);
    host.Kill();
    Restart(host, 1000);
  }

  void Hang(Host& host) {
    Note("hang", host);
    host.hangs_until_ms = world_.now_ms() + Span();
  }

  void KeepBusy(Host& host) {
    Note("busy loop", host);
    host.is_busy = true;
    world_.Spawn([&world = world_, &host, span_ms = 2 * Span()] {
      world.Await(span_ms, [&world] { return !world.storms(); });
      host.is_busy = false;
    });
  }

  void Pause(Host& host) {
    Note("pause", host);
    PauseClients(world_, host, Span());
  }

  void Isolate(Host& host) {
    if (world_.Chance(15)) return static_cast<void>(Exile(world_, host));
    const int64_t span_ms = Span();
    if (world_.Chance(60)) {
      Note("isolation", host);
      return CutAround(host, span_ms);
    }
    Note("one-way cut", host);
    const bool is_deaf = world_.Chance(50);
    for (const Host* const other : world_.Members())
      if (world_.Chance(80)) world_.Cut(is_deaf ? *other : host, is_deaf ? host : *other, span_ms);
  }

  /// What a primary sends arrives only when another one has just begun to serve.
  void Mute(Host& host) {
    const TopologyShard* const shard = world_.topology().ShardWith(host.id);
    if (shard == nullptr || shard->primary != host.id) return;
    Note("late replies", host);
    const std::vector<Host*> others = world_.Members();
    for (const Host* const other : others) world_.Cut(host, *other, 2000);
    world_.Await(2000, [this, &host, id = shard->id] {
      const TopologyShard* const now = world_.topology().FindShard(id);
      Host* const next = now == nullptr ? nullptr : world_.HostOf(now->primary);
      return next != nullptr && next != &host && next->serves();
    });
    for (const Host* const other : others) world_.EndCut(host, *other);
  }

  void Split(Host& host) {
    Note("split", host);
    const int64_t span_ms = Span();
    const uint64_t sides = world_.random().Next();
    for (const Host* const from : world_.Members())
      for (const Host* const to : world_.Members())
        if ((sides >> from->number & 1) != (sides >> to->number & 1))
          world_.Cut(*from, *to, span_ms);
  }

  void CutPair(Host& host) {
    const Host& other = AnyNode();
    Note("partial cut", host);
    world_.Trace("from host {}", other.number);
    const int64_t span_ms = 600 + Span();
    world_.Cut(host, other, span_ms);
    world_.Cut(other, host, span_ms);
  }

  /// Breaks connections, slows a cable and sets a wall clock.
  void Disturb(Host& host) {
    Note("broken connections", host);
    for (int i = 0; i < 8; ++i) world_.network().CutAny(false);
    world_.network().direction(host.number, AnyNode().number).delay_us = 40'000;
    if (world_.outages == World::Outages::kNone)
      host.machine.clock.JumpWall(static_cast<TimeMs>(world_.random().Below(3'600'000)));
  }

  void FillDisk(Host& host) {
    Note("full disk", host);
    host.disk.capacity_bytes = host.disk.UsedBytes();
    world_.Sleep(Span());
    host.disk.capacity_bytes = UINT64_MAX;
  }

  /// Sometimes for long enough that a primary hands over.
  void StallDisk(Host& host) {
    HangDisk(world_, host);
    world_.Sleep(Span() + (world_.Chance(30) ? 4000 : 0));
    host.disk.stalled = 0;
  }

  // Faults after which a node lacks what it had confirmed.

  /// Waits a while for a moment in which other nodes have all that `host` has promised.
  [[nodiscard]] bool MayLose(Host& host) {
    constexpr int64_t kCatchUpMs = 1500;  // by then a copy that is late is struck out
    int64_t since_ms = 0;
    uint64_t version = 0;
    const auto is_steady = [&] {
      const bool is_new = std::exchange(version, world_.topology().version) != version;
      if (is_new || !world_.IsWhole()) since_ms = world_.now_ms();
      if (!host.runs()) world_.forgot_ms = world_.now_ms();
      return !world_.storms() || (world_.now_ms() >= since_ms + 100 &&
                                  world_.now_ms() >= world_.forgot_ms + kCatchUpMs);
    };
    if (!world_.Await(3000, is_steady) || !world_.storms() || host.use != Host::Use::kNode)
      return false;
    const Topology& topology = world_.topology();
    const TopologyShard* const shard = topology.ShardWith(host.id);
    const auto stays = [&](const ShardReplica& copy) {
      const TopologyNode& node = *topology.Find(copy.node);
      return copy.node != host.id && world_.HostOf(node.id)->use == Host::Use::kNode &&
             (node.shard == kNoShard || node.shard == shard->id);
    };
    return topology.voters.size() >= 3 &&
           (shard == nullptr || std::ranges::any_of(shard->replicas, stays));
  }

  /// Kills a server, has `damage` done to its machine, and starts it again. The other copies may be
  /// cut off for up to `cut_ms` meanwhile, so that the one which has forgotten is heard first.
  template <typename Damage>
  void Forget(const std::string& what, Host& host, Damage damage, int64_t cut_ms = 3500) {
    if (!MayLose(host)) return;
    Note(what, host);
    const int64_t span_ms = Span();
    const TopologyShard* const shard = world_.topology().ShardWith(host.id);
    if (shard != nullptr && world_.Chance(60)) {
      const int64_t others_ms = world_.Chance(70) ? cut_ms : cut_ms / 4;
      for (const ShardReplica& copy : shard->replicas)
        if (copy.node != host.id) CutAround(*world_.HostOf(copy.node), others_ms);
      world_.forgot_ms = world_.now_ms() + cut_ms;
    }
    host.Kill();
    damage();
    Restart(host, span_ms);
    world_.forgot_ms = std::max(world_.forgot_ms, world_.now_ms() + span_ms);
  }

  void CutPower(Host& host) {
    Forget("power cut", host, [&] {
      host.CutPower();
      CutAround(host, 300);  // nobody is told that its connections have ended
    });
  }

  /// Moves slots away from `host`. Returns a shard at the moment when it gains some, or kNoShard.
  [[nodiscard]] ShardId AwaitNewOwner(Host& host) {
    world_.Spawn([&world = world_, &host] { MoveSlotsAway(world, host); });
    const std::vector<SlotRange> before = world_.topology().slots;
    for (int left_ms = 1000; left_ms > 0 && world_.topology().slots == before; --left_ms)
      world_.Sleep(1);
    for (const TopologyShard& shard : world_.topology().shards)
      if (CountSlots(world_.topology().slots, shard.id) > CountSlots(before, shard.id))
        return shard.id;
    return kNoShard;
  }

  /// Cuts the power of a whole shard or of all nodes, often just when slots change their owner.
  void Outage(Host& host) {
    const ShardId receiver = world_.Chance(60) ? AwaitNewOwner(host) : kNoShard;
    if (world_.Chance(50)) world_.SleepUpTo(50);
    const Topology& topology = world_.topology();
    const TopologyShard* const shard =
        receiver == kNoShard ? topology.ShardWith(host.id) : topology.FindShard(receiver);
    // An election does not wait for a node that is being removed, whatever its disk has.
    const auto leaves = [](const Host& each) { return each.use == Host::Use::kLeaves; };
    if (!world_.storms() || !world_.Hosts(leaves).empty()) return;
    if (receiver != kNoShard) world_.Count("outage of a new owner");
    const bool hits_all = shard == nullptr || world_.Chance(35);
    for (Host* const each : world_.Members()) {
      if (!hits_all && topology.ShardWith(each->id) != shard) continue;
      Note(hits_all ? "outage of all nodes" : "outage of a shard", *each);
      each->CutPower();
      CutAround(*each, 100);
      Restart(*each, Span() / 4);
    }
    world_.forgot_ms = world_.now_ms() + 5000;
    if (world_.Chance(70)) world_.Await(2000, [this] { return world_.IsWhole(); });
  }

  /// The server must stop by itself. What it had not synced may be gone after the next reboot.
  void FailSync(Host& host) {
    if (!MayLose(host)) return;
    Note("failed sync", host);
    host.disk.faults.sync_fails = 1000;
    const bool has_stopped = world_.Await(1500, [&host] { return !host.runs(); });
    const bool was_failure = !host.failure.empty();
    host.Kill();
    host.disk.faults.sync_fails = 0;
    if (has_stopped && was_failure) world_.Count("stop after a failed sync");
    host.CutPower();
    Restart(host, Span());
    world_.forgot_ms = host.starts_ms;
  }

  void Wipe(Host& host) {
    Forget("wiped disk", host, [&] {
      host.ReplaceDirectory({});
      host.id = kNoNode;
    });
  }

  void PutBack(Host& host) {
    const NodeId id = host.id;
    const SimDisk::Files files = host.disk.Copy();
    world_.SleepUpTo(1500);
    if (host.id != id || world_.topology().Find(id) == nullptr) return;
    Forget("old directory", host, [&] { host.ReplaceDirectory(files); });
  }

  /// The log is as it was a moment ago, and nothing tells the server so. It is found out only if
  /// another copy is heard soon.
  void LoseTail(Host& host) {
    if (!world_.has_log || !MayLose(host)) return;
    const SimDisk::Files before = host.disk.Copy();
    world_.SleepUpTo(300);
    bool is_lost = false;
    Forget(
        "lost tail", host,
        [&] {
          SimDisk::Files files = host.disk.Copy();
          const auto name = &SimDisk::Files::value_type::first;
          is_lost = std::ranges::equal(files, before, {}, name, name);
          for (auto& [path, bytes] : files)
            if (is_lost && path.find("appendonlydir") != std::string::npos) bytes = before.at(path);
          host.disk.Replace(files);
        },
        1500);
    if (is_lost)
      world_.Await(6000, [this] { return world_.now_ms() > world_.forgot_ms && world_.IsWhole(); });
  }

  /// A second process with the id of a live node must be kept out, and named.
  void Clone(Host& host) {
    const NodeId id = host.id;
    const SimDisk::Files files = host.disk.Copy();
    const TopologyNode* const entry = world_.topology().Find(id);
    const bool knows_home = entry != nullptr && entry->host == host.address;
    if (entry == nullptr || !MayLose(host) || host.id != id) return;
    Host* const clone = world_.Unused();
    if (clone == nullptr) return;
    Note("clone", host);
    clone->ReplaceDirectory(files);
    clone->use = Host::Use::kClone;
    clone->starts_ms = 0;
    world_.Sleep(2000);
    if (const TopologyNode* const node = world_.topology().Find(id);
        node != nullptr && node->host != host.address)
      world_.Problem("a clone has taken the place of host {}", host.number);
    RespClient client(world_);
    const auto names_it = [&](const Host* asked) {
      client.GoTo(*asked);
      return client.Ask({"CLUSTER", "STATUS"}).text.find(clone->address) != std::string::npos;
    };
    // A clone whose files have old addresses reaches only the nodes of its cluster-join.
    const bool is_named =
        knows_home ? names_it(&host) : std::ranges::any_of(world_.Members(), names_it);
    if (!is_named && host.id == id && host.use == Host::Use::kNode)
      world_.Problem("CLUSTER STATUS does not name the clone at {}", clone->address);
    clone->Kill();
    clone->ReplaceDirectory({});
    clone->use = Host::Use::kNone;
    clone->id = kNoNode;
  }

  World& world_;
};

}  // namespace

bool Exile(World& world, Host& host) {
  constexpr int64_t kCutMs = 10'000;
  const bool freezes = world.Chance(35);
  world.Count("long isolation");
  world.Trace("FAULT long isolation{}: host {}", freezes ? " after a hang" : "", host.number);
  if (!freezes) {
    Sever(world, host, kCutMs);
    return false;
  }
  host.hangs_until_ms = world.now_ms() + 3600;
  world.Spawn([&world, &host] {
    world.Sleep(250);
    if (!world.storms()) return;
    Sever(world, host, kCutMs);
    for (const Host* const other : world.Members())
      world.network().direction(other->number, host.number).passed_us = world.network().now_us();
  });
  return true;
}

void DoHarm(World& world, std::string_view only) {
  if (world.weather != World::Weather::kCalm) Nemesis(world).Run(only);
}

}  // namespace cloakroom
