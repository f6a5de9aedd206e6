#include "tests/sim/cluster/standby_region.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/cluster_health.h"
#include "store/cluster/topology/recovery_settings.h"
#include "tests/sim/cluster/resp_client.h"
#include "tests/sim/cluster/world.h"

namespace cloakroom {
namespace {

constexpr int64_t kBetweenRegionsUs = 75'000;
constexpr size_t kRegionKeys = 8;
constexpr int64_t kInexactMs = 150;  // a reported lag is rounded, and leaves out the one-way delay

class Regions {
 public:
  Regions(World& world, size_t shards) : world_(world), shards_(shards) {}

  void Run() {
    Form();
    if (!world_.good()) return;
    world_.Spawn([this] { WatchStandbys(); });
    ExpectUncounted();
    if (world_.Chance(50)) CutPowerOfRegion();
    SetKeys("kept");
    world_.Spawn([this] { LogInAndOut(); });
    for (int round = 0; round < 3; ++round) Disturb();
    AwaitCaughtUp();
    if (const RespValue reply = Promote("OLD-REGION-STOPPED"); !Mentions(reply, "is running"))
      world_.Problem("a promotion beside the old region gets {}", reply.Shown());
    const int64_t complete_ms = LoseRegion(AnyMoment());
    world_.closes = true;
    PromoteAndReturn();
    Verify(complete_ms);
    if (!rehearses_ && world_.Chance(50)) RejectPromotion();
  }

 private:
  /// When the region is lost.
  enum class Moment : uint8_t {
    kCalm,
    kMigration,    // while one standby is cut off, and slots migrate
    kLongSilence,  // likewise, after the migration has stopped waiting for that standby
    kResync,       // while one standby needs a full resync
  };
  struct Login {
    std::string token;
    int64_t began_ms = 0;             // when the login was confirmed
    int64_t ended_ms = Host::kNever;  // when the logout was
    bool may_have_ended = false;
  };

  static bool Mentions(const RespValue& reply, std::string_view text) {
    return reply.text.find(text) != std::string::npos;
  }

  /// Repeats a command at one host, because any other may belong to the other cluster.
  RespValue InsistAt(const Host& host, const Words& words) {
    RespValue reply;
    RespClient client(world_);
    const auto succeeds = [&] {
      client.GoTo(host);
      return (reply = client.Ask(words)).ok();
    };
    if (!world_.Await(20'000, succeeds))
      world_.Problem("{} does not succeed at host {}: {}", words[0], host.number, reply.text);
    return reply;
  }

  Moment AnyMoment() {
    if (world_.Chance(30)) return Moment::kResync;
    if (shards_ == 1 || world_.Chance(15)) return Moment::kCalm;
    return world_.Chance(35) ? Moment::kLongSilence : Moment::kMigration;
  }

  RespValue Promote(const std::string& mode) {
    RespClient client(world_);
    client.patience_ms = 12'000;
    client.GoTo(*world_.Any(standbys_));
    return client.Ask({"CLUSTER", "PROMOTE", mode});
  }

  void Form() {
    // A standby measures its lag with its own clock, and expects no more drift than NTP allows.
    for (Host* const host : world_.Hosts([](Host&) { return true; })) host->drift = 0;
    Bootstrap(world_, std::max<size_t>(3, shards_ * (world_.replicas + 1)));
    region_ = world_.Members();
    while (standbys_.size() < shards_) {
      Host& host = *standbys_.emplace_back(world_.Unused());
      host.use = Host::Use::kNode;
      host.more_options = {{"cluster-standby", "yes"}};
      host.starts_ms = 0;
      for (const Host* const other : region_) {
        world_.network().direction(host.number, other->number).delay_us = kBetweenRegionsUs;
        world_.network().direction(other->number, host.number).delay_us = kBetweenRegionsUs;
      }
    }
    AwaitCaughtUp();
  }

  void AwaitCaughtUp() {
    const auto follows = [](Host* host) {
      ClusterControl& cluster = *host->server().control().cluster;
      return cluster.Health().standby_lag_ms.value_or(INT64_MAX) < 500 &&
             host->server().control().replication.status().link ==
                 ReplicationStatus::Link::kConnected;
    };
    if (!world_.Await(40'000, [&] {
          return world_.IsWhole() && world_.topology().shards.size() == shards_ &&
                 region_.front()->server().control().cluster->moves().slots == 0 &&
                 std::ranges::all_of(standbys_, follows);
        }))
      world_.Problem("the standbys do not catch up");
  }

  void WatchStandbys() {
    for (; world_.is_open(); world_.Sleep(10)) {
      const Topology& topology = world_.topology();
      for (const NodeId voter : topology.voters)
        if (IsStandby(topology, voter)) world_.Problem("a standby votes");
      for (const TopologyShard& shard : topology.shards)
        for (const ShardReplica& replica : shard.replicas)
          if (replica.in_sync && IsStandby(topology, replica.node))
            world_.Problem("a standby is in sync, or the primary");
    }
  }

  void SetKeys(const std::string& value) {
    for (size_t key = 0; key < kRegionKeys; ++key)
      InsistAt(*region_.front(), {"SET", fmt::format("region-{}", key), value});
  }

  void ExpectUncounted() {
    const size_t nodes = region_.size() / shards_;
    RespClient client(world_);
    client.GoTo(*region_.front());
    const RespValue counted =
        client.AskAll({{"SET", "counted", "1"}, {"WAIT", std::to_string(nodes), "400"}}).back();
    if (counted.number() >= static_cast<int64_t>(nodes)) world_.Problem("WAIT counts a standby");
  }

  /// Leaves a standby with a record that all other nodes have lost.
  void CutPowerOfRegion() {
    InsistAt(*region_.front(), {"SET", "unsynced", "1"});
    world_.Sleep(100);
    int64_t starts_ms = world_.now_ms();
    for (Host* const host : region_) {
      host->CutPower();
      host->starts_ms = starts_ms += 1500;
    }
    AwaitCaughtUp();
  }

  void LogInAndOut() {
    RespClient client(world_);
    for (size_t user = 0; world_.is_open(); world_.SleepUpTo(100), ++user) {
      const Host& host = *world_.Any(region_);
      if (!host.runs()) continue;
      client.GoTo(host);
      if (logins_.empty() || world_.Chance(60)) {
        const RespValue reply = client.Ask({"SESSION.CREATE", "safe", std::to_string(user)});
        if (reply.ok()) logins_.push_back({reply.At(1).text, world_.now_ms()});
      } else if (Login& login = world_.Any(logins_); !std::exchange(login.may_have_ended, true)) {
        if (client.Ask({"SESSION.DESTROY", login.token}).ok()) login.ended_ms = world_.now_ms();
      }
    }
  }

  void CutOff(const Host& standby, int64_t span_ms) {
    for (const Host* const host : region_) {
      world_.Cut(*host, standby, span_ms);
      world_.Cut(standby, *host, span_ms);
    }
  }

  void MoveSlots() {
    const TopologyShard shard = world_.Any(world_.topology().shards);
    InsistAt(*region_.front(), {"CLUSTER", "REWEIGH", std::to_string(shard.id),
                                shard.weight == kWeightOne ? "2" : "1"});
  }

  /// The lag keeps growing at the next primary, also if all nodes of the region restart.
  void LagThroughRestart(const Host& standby) {
    world_.Sleep(1500);  // The primary notices that an earlier lag is over.
    CutOff(standby, 16'000);
    const int64_t cut_ms = world_.now_ms();
    const ShardId shard = world_.topology().ShardWith(standby.id)->id;
    const auto primary = [&] { return world_.HostOf(world_.topology().FindShard(shard)->primary); };
    world_.Sleep(6000);
    for (Host* const host : world_.Chance(50) ? region_ : std::vector{primary()}) {
      if (host == nullptr) continue;
      host->Kill();
      host->starts_ms = world_.now_ms() + 700;
    }
    world_.Sleep(8000);
    if (primary() == nullptr || !primary()->serves())
      return world_.Problem("a shard waits for its standby");
    const TimeMs lag_ms =
        primary()->server().control().cluster->Health().standby_lag_ms.value_or(0);
    if (std::abs(lag_ms - (world_.now_ms() - cut_ms)) > 1500)
      world_.Problem("the lag is {} ms, {} ms after the cut", lag_ms, world_.now_ms() - cut_ms);
    if (!Mentions(InsistAt(*primary(), {"CLUSTER", "STATUS"}), "s behind"))
      world_.Problem("a standby lags without a warning");
  }

  void Disturb() {
    const uint64_t kind = world_.random().Below(6);
    Host* const primary = world_.PrimaryOf(std::to_string(world_.random().Below(100)));
    if (primary == nullptr) return;
    if (kind <= 2) {
      Host& host = kind == 0 ? *world_.Any(standbys_) : *primary;
      kind == 2 ? host.server().SaveAndStop() : host.Kill();
      world_.Await(10'000, [&host] { return !host.runs(); });
      if (kind == 0 && world_.Chance(50)) {  // its former entry must go, or no cluster is whole
        host.ReplaceDirectory({});
        host.id = kNoNode;
        world_.Count("wiped standbys");
      }
      host.starts_ms = world_.now_ms() + 1500;
    } else if (kind == 3) {
      LagThroughRestart(*world_.Any(standbys_));
    } else {
      MoveSlots();
    }
    world_.SleepUpTo(1000);
    AwaitCaughtUp();
  }

  void StartRegion() {
    for (Host* const host : region_) {
      host->hangs_until_ms = 0;
      if (!host->runs()) host->starts_ms = 0;  // A running one would restart at its next kill.
    }
  }

  /// Keeps a standby away until the log has moved on. Returns during its full resync, or when it
  /// has just loaded the snapshot.
  void BeginResync(Host& standby) {
    world_.Sleep(1500);  // Its log is synced.
    standby.Kill();
    for (Host* const host : region_) {
      host->Configure("image-keep", "1");
      host->Configure("repl-backlog-size", "16384");
    }
    for (size_t round = 0; round < 2; ++round) {
      for (int key = 0; key < 40; ++key) {
        std::string value(10'000, '\0');
        for (char& each : value) each = static_cast<char>(world_.random().Next());
        InsistAt(*region_.front(), {"SET", fmt::format("filler-{}", key), value});
      }
      for (const Host* const host : region_) InsistAt(*host, {"SAVE"});
    }
    world_.Sleep(500);
    standby.starts_ms = 0;
    const auto syncs = [&standby] {
      return standby.runs() &&
             standby.server().control().replication.status().link == ReplicationStatus::Link::kSync;
    };
    if (!world_.Await(5000, syncs)) return;
    world_.Count("resyncs of a standby");
    if (world_.Chance(40))
      for (int left_ms = 3000; left_ms > 0 && syncs(); --left_ms) world_.Sleep(1);
  }

  /// Returns the time up to which the standbys claim to have all writes.
  int64_t LoseRegion(Moment moment) {
    const int64_t began_ms = world_.now_ms();
    Host& standby = *world_.Any(standbys_);
    const bool is_long = moment == Moment::kLongSilence;
    if (moment == Moment::kMigration || is_long) {
      CutOff(standby, is_long ? 64'500 : 2500);
      InsistAt(*region_.front(),
               {"CLUSTER", "REWEIGH", std::to_string(world_.topology().ShardWith(standby.id)->id),
                world_.Chance(70) ? "8" : "0.2"});
      world_.Sleep(is_long ? 62'500 : 300);
    }
    if (moment == Moment::kResync)
      BeginResync(standby);
    else
      world_.SleepUpTo(moment == Moment::kMigration ? 3500 : 1500);
    const int64_t lost_ms = world_.now_ms();
    const bool is_suspended = world_.Chance(40);
    for (Host* const host : region_) {
      if (is_suspended)
        host->hangs_until_ms = Host::kNever;
      else
        host->Kill();
    }
    if (moment == Moment::kResync && world_.Chance(50)) {
      standby.CutPower();
      standby.starts_ms = 0;
    }
    // A suspended process's messages still arrive, as soon as a cut link has healed.
    world_.Sleep(is_suspended && moment != Moment::kCalm ? 9000 : 3500);
    const int64_t asked_ms = world_.now_ms();
    const RespValue losses = Promote("CHECK");
    if (is_long && Mentions(losses, "--recover-until") && world_.good()) {
      world_.Count("promotions without a complete copy");
      StartRegion();
      AwaitCaughtUp();
      return LoseRegion(Moment::kCalm);
    }
    if (!losses.ok()) world_.Problem("the standbys cannot be promoted: {}", losses.text);
    double lag_s = 0;
    constexpr std::string_view kBeforeLag = "which was ";
    for (size_t at = 0; (at = losses.text.find(kBeforeLag, at + 1)) != std::string::npos;)
      lag_s = std::max(lag_s, std::strtod(&losses.text[at + kBeforeLag.size()], nullptr));
    const int64_t complete_ms = asked_ms - static_cast<int64_t>(lag_s * 1000) - kInexactMs;
    if (complete_ms < (moment == Moment::kCalm ? lost_ms : began_ms) - 4000)
      world_.Problem("the standbys report too great a loss: {}", losses.text);
    return complete_ms;
  }

  static bool IsPromoted(Host* host) {
    return host->topology() != nullptr && PromotedFrom(*host->topology()) != kNoCluster;
  }

  /// No node of the old region answers a command on data, from its first moment on.
  void ExpectRefusals() {
    for (Host* const host : region_) {
      world_.Await(1000, [host] { return host->runs(); });
      RespClient client(world_);
      RespValue reply;
      const auto is_final = [&] {
        client.GoTo(*host);
        reply = client.Ask({"GET", "region-0"});
        // A node may forward its primary's refusal before it has learned of the promotion itself.
        return reply.ok() || (Mentions(reply, "is the old one") &&
                              !host->server().control().cluster->Health().why_not_ready.empty());
      };
      if (!world_.Await(15'000, is_final) || reply.ok())
        return world_.Problem("host {} of the superseded cluster answers {}", host->number,
                              reply.Shown());
    }
  }

  /// The old region remembers its supersession even if it restarts and reaches no promoted node.
  void ExpectSuperseded() {
    // Slow links make the answers arrive after the old region could have elected its primaries.
    for (const Host* const standby : standbys_) CutOff(*standby, world_.Chance(50) ? 1500 : 1);
    ExpectRefusals();
    for (const Host* const standby : standbys_) CutOff(*standby, 6000);
    for (Host* const host : region_) host->Kill();
    StartRegion();
    ExpectRefusals();
    world_.Sleep(6000);
    world_.Count("supersessions");
  }

  void RejectPromotion() {
    InsistAt(*world_.Any(region_), {"CLUSTER", "PROMOTE", "REJECT"});
    for (Host* const host : region_) host->Kill();
    StartRegion();
    world_.Sleep(4000);
    SetKeys("overwritten");
  }

  /// One standby may miss the end of the promotion, and meet the old region first.
  void PromoteAndReturn() {
    if (!world_.good()) return;
    const bool is_interrupted = shards_ > 1 && world_.Chance(50);
    // A slow link leaves the time to kill one standby before it has heard of the new cluster.
    if (is_interrupted) {
      world_.network().direction(standbys_[0]->number, standbys_[1]->number).delay_us = 40'000;
      world_.network().direction(standbys_[1]->number, standbys_[0]->number).delay_us = 40'000;
    }
    world_.Spawn([this, is_interrupted] {
      if (const RespValue reply = Promote(rehearses_ ? "REHEARSAL" : "OLD-REGION-STOPPED");
          !reply.ok() && !is_interrupted)
        world_.Problem("the promotion fails: {}", reply.text);
    });
    if (!world_.Await(10'000, [this] { return std::ranges::any_of(standbys_, IsPromoted); }))
      return world_.Problem("no standby is promoted");
    Host& late = *standbys_[IsPromoted(standbys_.front()) ? shards_ - 1 : 0];
    if (is_interrupted) {
      world_.Cut(*standbys_[0], *standbys_[1], 9000);
      world_.Cut(*standbys_[1], *standbys_[0], 9000);
      late.Kill();
      late.starts_ms = world_.now_ms() + 500;
    }
    StartRegion();
    if (rehearses_)
      SetKeys("overwritten");
    else
      ExpectSuperseded();
    world_.Sleep(2000);
    if (!world_.Await(20'000, [this] { return std::ranges::all_of(standbys_, &Host::serves); }))
      world_.Problem("a promoted standby does not serve");
  }

  void Verify(int64_t complete_ms) {
    const Host& host = *world_.Any(standbys_);
    for (size_t key = 0; key < kRegionKeys; ++key)
      if (const RespValue value = InsistAt(host, {"GET", fmt::format("region-{}", key)});
          value.text != "kept")
        world_.Problem("the promoted cluster has a key with {}", value.Shown());
    for (const Login& login : std::vector(logins_)) {
      const bool is_live = !InsistAt(host, {"SESSION.GET", login.token})["user"].text.empty();
      if (is_live && login.ended_ms < complete_ms) world_.Problem("a logout is lost");
      if (!is_live && login.began_ms < complete_ms && !login.may_have_ended)
        world_.Problem("a login is lost");
      world_.Count(is_live ? "logins kept" : "logouts kept");
    }
    if (world_.topology().nodes.size() != shards_ || world_.topology().shards.size() != shards_)
      world_.Problem("the promoted cluster has other nodes or shards than the standbys");
  }

  World& world_;
  const size_t shards_;
  const bool rehearses_ = world_.Chance(35);
  std::vector<Host*> region_;
  std::vector<Host*> standbys_;
  std::vector<Login> logins_;
};

}  // namespace

ClusterSimulation SimulateStandbyRegion(uint64_t seed, bool trace) {
  World world(seed, World::Weather::kFaults, World::Outages::kSyncEverySecond, trace);
  Regions regions(world, seed % 4 == 3 ? 1 : 2);
  return world.Run([&] { regions.Run(); });
}

}  // namespace cloakroom
