#include "tests/sim/cluster/world.h"

#include <openssl/crypto.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "store/base/check.h"
#include "store/base/hash.h"
#include "store/cluster/topology/recovery_settings.h"
#include "store/shard/shard.h"

namespace cloakroom {
namespace {

constexpr size_t kBufferBytes = size_t{256} << 10;
constexpr int kPassesMax = 4;  // of a loop, in one millisecond
constexpr uint64_t kVersionsMax = 3000;

// The simulated nodes use OpenSSL's own defaults, so that a run does not depend on the machine's
// configuration. One that prefers P-384 would double the time of the whole simulation.
[[maybe_unused]] const int kOpenSslStarted =
    OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);

/// The path of a file with a secret, which nodes with names need. It lasts as long as the process.
const std::string& SecretFile() {
  static const std::string path = [] {
    std::FILE* const file = std::tmpfile();
    CHECK(file != nullptr && std::fputs(std::string(64, 's').c_str(), file) >= 0);
    CHECK(std::fflush(file) == 0);
    return fmt::format("/proc/self/fd/{}", fileno(file));
  }();
  return path;
}

/// A promoted cluster is later than the old one, even if that goes on.
bool IsLater(const Topology& a, const Topology& b) {
  if (a.cluster == b.cluster || b.cluster == kNoCluster) return a.version > b.version;
  return PromotedFrom(a) == b.cluster || (PromotedFrom(b) != a.cluster && a.version > b.version);
}

/// Whether a replica that has left its shard would still answer reads from that data.
bool ReadsFormerShard(Host& host) {
  const Topology* const known = host.topology();
  if (known == nullptr || !host.server().control().cluster->has_fresh_copy()) return false;
  const TopologyShard* const own = known->ShardWith(host.id);
  const RecordHeader newest = host.shard().newest();
  return own == nullptr ||
         (own->primary != host.id && newest.sequence > 0 && ShardOfEpoch(newest.epoch) != own->id);
}

}  // namespace

World::World(uint64_t seed, Weather its_weather, Outages its_outages, bool trace,
             WorldLayout layout)
    : SimRun(seed * 7919 + 1, trace),
      weather(its_weather),
      outages(its_outages),
      has_log(Chance(75) || outages != Outages::kNone),
      replicas(Chance(80) ? 1 : 2),
      network_(random_.Next(), layout.hosts + 1, kBufferBytes),
      cut_until_ms_(layout.hosts * layout.hosts),
      has_names_(Chance(3) && layout.hosts == WorldLayout().hosts),
      zones_(layout.zones == 0 && Chance(25) ? 2 + random_.Below(2) : layout.zones) {
  network_.all_loopback = true;
  for (size_t i = 0; i < layout.hosts; ++i) {
    Host& host =
        *hosts_.emplace_back(std::make_unique<Host>(network_.machine(i), i, random_.Next()));
    GiveAddress(host);
    // The store times of two shards have nothing in common. But after an outage only the wall
    // clocks tell how long it has lasted, so they must agree.
    if (outages == Outages::kNone)
      host.machine.clock.JumpWall(static_cast<TimeMs>(random_.Below(100'000'000)));
    host.disk.reserves = Chance(10);  // megabytes of zeros take most of the time of a run
    if (Chance(50)) host.drift = (Chance(50) ? 1 : -1) * static_cast<int>(13 + random_.Below(50));
    if (weather == Weather::kFaults && Chance(30)) host.disk.faults.slow = 30;
  }
  Trace("weather {}, outages {}, log {}, names {}, zones {}, replicas {}",
        static_cast<int>(weather), static_cast<int>(outages), has_log, has_names_, zones_,
        replicas);
}

World::~World() {
  for (const auto& host : hosts_) host->Kill();
}

std::vector<Words> World::OptionsOf(const Host& host) {
  std::vector<Words> options = {
      {"bind", fmt::format("127.0.0.{}", host.number % 255 + 1)},
      {"databases", "3"},
      {"appendonly", has_log ? "yes" : "no"},
      {"appendfsync", outages == Outages::kSyncAlways ? "always" : "everysec"},
      {"save", "3600 1"},
      {"enable-debug-command", "yes"},
      {"cluster-enabled", "yes"},
      {"audit-log", has_audit_log ? "audit.log" : ""},
      {"replica-reads", has_replica_reads ? "yes" : "no"},
      {"cluster-replicas", std::to_string(replicas)},
      {"cluster-shards", "1000"},  // it splits whichever commands the clients send
      {has_names_ ? "cluster-announce-hostname" : "cluster-announce-ip", host.address},
  };
  options.insert(options.end(), host.more_options.begin(), host.more_options.end());
  if (has_names_) options.push_back({"cluster-secret-file", SecretFile()});
  if (zones_ > 0) options.push_back({"cluster-zone", std::to_string(host.number % zones_)});
  std::vector<Host*> members = Members();
  std::stable_partition(members.begin(), members.end(), [this](const Host* each) {
    return each->use == Host::Use::kNode && topology_.Find(each->id) != nullptr;
  });
  Words& join = options.emplace_back(Words{"cluster-join"});
  for (size_t i = 0; i < 2; ++i) join.push_back(members.at(i)->address + ":16379");
  return options;
}

// Actors

ClusterSimulation World::Run(std::function<void()> script) {
  Spawn(std::move(script));
  for (RunActors(); !actors_.empty(); RunActors())
    if (good()) Step();
  counts_["virtual s"] = static_cast<uint64_t>(now_ms_ / 1000);
  return {problem_, counts_, network_.hash()};
}

bool World::Passes(std::string_view check, bool holds, bool is_excused) {
  counts_[fmt::format("{}{}", kChecked, check)] = 1;
  if (!holds && is_excused) counts_[fmt::format("{}{}", kExcused, check)] = 1;
  return holds || is_excused;
}

void World::RunActors() {
  for (auto each = actors_.begin(); each != actors_.end();) {
    actor_ = &*each;
    const auto run = [](void* actor) { static_cast<Actor*>(actor)->script(); };
    const bool is_due = each->wakes_ms <= now_ms_ || !good();
    const bool has_ended =
        is_due && (each->fiber.paused() ? each->fiber.Resume() : each->fiber.Run(run, actor_));
    each = has_ended ? actors_.erase(each) : std::next(each);
  }
}

void World::Sleep(int64_t span_ms) {
  if (!good()) return;
  actor_->wakes_ms = now_ms_ + span_ms;
  actor_->fiber.Pause();
}

bool World::Await(int64_t span_ms, const std::function<bool()>& holds) {
  for (const int64_t until_ms = now_ms_ + span_ms; good() && now_ms_ < until_ms; Sleep(20))
    if (holds()) return true;
  return false;
}

// The machines

void World::Step() {
  NextMillisecond();
  network_.Advance(1);
  for (size_t i = 0; cuts_ > 0 && i < cut_until_ms_.size(); ++i) {
    if (cut_until_ms_[i] == 0 || cut_until_ms_[i] > now_ms_) continue;
    cut_until_ms_[i] = 0;
    --cuts_;
    network_.direction(i / hosts_.size(), i % hosts_.size()).blocked = false;
  }
  for (const auto& host : hosts_) StepHost(*host);
  if (outside().IsDue()) outside().Poll();
}

void World::StepHost(Host& host) {
  if (host.drift != 0 && now_ms_ % host.drift == 0)
    host.machine.clock.Advance(host.drift > 0 ? 1 : -1);
  if (host.use == Host::Use::kNone) return;
  TraceAs(host.number);
  if (!host.runs() && host.starts_ms <= now_ms_ && host.disk.capacity_bytes == UINT64_MAX) {
    host.starts_ms = Host::kNever;
    const bool rolls_back = host.until.sequence.has_value();
    const Result<void> started = host.Start(OptionsOf(host));
    if (!started && rolls_back && started.error().code == Code::kOutOfRange)
      return Count("rollback refused");
    if (!started)
      return Problem("host {} does not start: {}", host.number, started.error().message);
    Trace("host {} starts as node {:016x} at {}", host.number, host.id, host.address);
  }
  if (host.hangs_until_ms > now_ms_) return;
  for (int pass = 0; pass < kPassesMax && host.runs() && host.Poll(); ++pass) {
    const Topology* const known = host.topology();
    if (known != nullptr && IsLater(*known, topology_)) Watch(*known);
    if (!host.failure.empty() && host.disk.faults.sync_fails == 0)
      Problem("host {} gives up: {}", host.number, host.failure);
  }
  if (has_replica_reads && ReadsFormerShard(host))
    Problem("host {} reads the data of its former shard", host.number);
}

/// Counts what has changed.
void World::Watch(const Topology& newest) {
  if (newest.version > kVersionsMax) Problem("the topology changes again and again");
  std::string text;
  for (const TopologyShard& shard : newest.shards) {
    const TopologyShard* const before = topology_.FindShard(shard.id);
    if (before == nullptr && shard.id != 0) Count("shard made");
    if (before != nullptr && before->epoch != shard.epoch) Count("failover");
    if (before != nullptr && (before->epoch != shard.epoch || before->run != shard.run))
      ++primary_changes_;
    text += fmt::format(", shard {} epoch {}", shard.id, EpochNumber(shard.epoch));
    for (const ShardReplica& copy : shard.replicas) {
      has_dropped_sessions |= outages != Outages::kNone && copy.LacksLogouts(shard.epoch - 1);
      const Host* const host = HostOf(copy.node);
      text += fmt::format(" {}{}", host == nullptr ? "lost" : std::to_string(host->number),
                          copy.node == shard.primary ? "*" : (copy.in_sync ? "" : "-"));
    }
    if (shard.transfer.to != kNoShard) text += fmt::format(" sends to {}", shard.transfer.to);
    if (shard.leaves) text += " leaves";
  }
  if (topology_.version != 0 && newest.slots != topology_.slots) Count("slots moved");
  if (newest.shards.size() < topology_.shards.size()) Count("shard gone");
  Trace("version {}: {} nodes, {} voters{}", newest.version, newest.nodes.size(),
        newest.voters.size(), text);
  topology_ = newest;
}

std::vector<Host*> World::Hosts(const std::function<bool(Host&)>& matches) {
  std::vector<Host*> found;
  for (const auto& host : hosts_)
    if (matches(*host)) found.push_back(host.get());
  return found;
}

std::vector<Host*> World::Members() { return Hosts(&Host::is_member); }

Host* World::Unused() {
  const std::vector<Host*> found = Hosts([](Host& host) { return host.use == Host::Use::kNone; });
  return found.empty() ? nullptr : found.front();
}

Host* World::HostOf(NodeId node) {
  for (const auto& host : hosts_)
    if (host->is_member() && host->id == node) return host.get();
  return nullptr;
}

Host* World::PrimaryOf(std::string_view name) {
  const TopologyShard* const shard = topology_.OwnerOf(SlotOf(name));
  return shard == nullptr || shard->primary == kNoNode ? nullptr : HostOf(shard->primary);
}

bool World::IsMoving(std::string_view name) const {
  const uint16_t slot = SlotOf(name);
  const TopologyShard* const shard = topology_.OwnerOf(slot);
  return shard != nullptr && std::ranges::any_of(shard->transfer.slots, [slot](SlotSpan span) {
           return span.first <= slot && slot <= span.last;
         });
}

void World::GiveAddress(Host& host) {
  if (!host.address.empty()) network_.names[host.address] = {.machine = hosts_.size()};
  ++addresses_;
  host.address = has_names_ ? fmt::format("pod-{}.set-{}", addresses_, host.number + 1)
                            : fmt::format("127.{}.{}.{}", addresses_ / 256, addresses_ % 256,
                                          host.number % 255 + 1);
  network_.names[host.address] = {.machine = host.number};
  // A node that has not joined yet may know only the old address. The operator tells it the new
  // one.
  for (Host* const other : Members()) {
    if (other->use != Host::Use::kNode || !other->runs() || topology_.Find(other->id)) continue;
    other->Kill();
    other->starts_ms = 0;
  }
}

void World::Cut(const Host& from, const Host& to, int64_t span_ms) {
  if (&from == &to) return;
  int64_t& until_ms = cut_until_ms_[from.number * hosts_.size() + to.number];
  if (until_ms == 0) ++cuts_;
  until_ms = std::max(until_ms, now_ms_ + span_ms);
  network_.direction(from.number, to.number).blocked = true;
}

void World::EndCut(const Host& from, const Host& to) {
  int64_t& until_ms = cut_until_ms_[from.number * hosts_.size() + to.number];
  until_ms = std::min(until_ms, now_ms_);
}

void World::Heal() {
  is_healed_ = true;
  network_.Heal();
  std::ranges::fill(cut_until_ms_, 0);
  cuts_ = 0;
  for (auto& [name, answer] : network_.names) answer.lookup_us = 0;
  for (Host* const host : Members()) {
    host->hangs_until_ms = host->starts_ms = 0;
    host->disk.capacity_bytes = UINT64_MAX;
    host->Configure("migration-bandwidth", "0");
  }
  Trace("healed");
}

bool World::IsWhole() {
  const std::vector<Host*> members = Members();
  const auto is_there = [this](Host* host) {
    const Topology* const known = host->topology();
    return known != nullptr && known->version == topology_.version &&
           known->Find(host->id) != nullptr && host->hangs_until_ms <= now_ms_ && !host->is_busy &&
           host->disk.capacity_bytes == UINT64_MAX;
  };
  const auto is_safe = [this](const TopologyShard& shard) {
    Host* const primary = HostOf(shard.primary);
    return primary != nullptr && primary->serves() &&
           std::ranges::all_of(shard.replicas, [this](const ShardReplica& copy) {
             return copy.in_sync || IsStandby(topology_, copy.node);
           });
  };
  return cuts_ == 0 && members.size() == topology_.nodes.size() && topology_.IsSettled() &&
         std::ranges::all_of(members, is_there) && std::ranges::all_of(topology_.shards, is_safe);
}

}  // namespace cloakroom
