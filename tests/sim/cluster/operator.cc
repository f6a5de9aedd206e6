#include "tests/sim/cluster/operator.h"

#include <algorithm>
#include <string>
#include <vector>

#include "redis_compat/command/cluster/cluster_names.h"
#include "store/snapshot/snapshot_loader.h"
#include "tests/sim/cluster/resp_client.h"

namespace cloakroom {
namespace {

constexpr size_t kNodesMin = 3;
constexpr size_t kNodesMax = 8;

class Operator {
 public:
  explicit Operator(World& world) : world_(world), client_(world) { client_.patience_ms = 1500; }

  void Run() {
    using Act = void (Operator::*)();
    const std::vector<Act> acts = {&Operator::FailOver, &Operator::FailOver, &Operator::FailOver,
                                   &Operator::Reweigh,  &Operator::Reweigh,  &Operator::Reweigh,
                                   &Operator::Add,      &Operator::Add,      &Operator::Remove,
                                   &Operator::Set,      &Operator::Limit,    &Operator::Save,
                                   &Operator::BackUp,   &Operator::GiveUp};
    const uint64_t pause_ms = world_.weather == World::Weather::kFaults ? 1200 : 300;
    for (world_.SleepUpTo(pause_ms); world_.storms(); world_.SleepUpTo(pause_ms)) {
      client_.GoTo(AnyNode());
      (this->*world_.Any(acts))();
    }
    client_.patience_ms = 7000;
    if (has_stopped_) static_cast<void>(client_.Insist({"CLUSTER", "SET", "MOVES", "YES"}));
    for (const Host* const host : world_.Members()) {
      client_.GoTo(*host);
      static_cast<void>(client_.Ask({"CONFIG", "SET", "migration-bandwidth", "0"}));
    }
  }

 private:
  [[nodiscard]] Host& AnyNode() {
    const std::vector<Host*> members = world_.Members();
    return *world_.Any(members);
  }
  [[nodiscard]] std::string AnyShard() {
    return std::to_string(world_.Any(world_.topology().shards).id);
  }
  /// Any of these commands may be refused.
  bool Try(const std::string& what, const Words& words) {
    const bool is_done = client_.Ask(words).ok();
    if (is_done) world_.Count(what);
    return is_done;
  }

  void FailOver() {
    Try("planned failover", {"CLUSTER", "FAILOVER", "TO", NodeIdText(AnyNode().id)});
  }

  void Reweigh() {
    const Words weights = {"0", "0.3", "1", "3"};
    const std::string& weight = world_.Any(weights);
    Try(weight == "0" ? "drain" : "reweigh", {"CLUSTER", "REWEIGH", AnyShard(), weight});
  }

  void Add() {
    Host* const host = world_.Unused();
    if (host == nullptr || world_.Members().size() >= kNodesMax) return;
    world_.Count("add");
    host->use = Host::Use::kNode;
    host->starts_ms = 0;
  }

  void Remove() {
    const std::vector<Host*> stay = world_.Hosts([this](Host& host) {
      return host.use == Host::Use::kNode && world_.topology().Find(host.id) != nullptr;
    });
    // Who removes the only copy that is intact accepts the loss.
    if (stay.size() <= kNodesMin || world_.now_ms() < world_.forgot_ms + 1000) return;
    Host& host = *world_.Any(stay);
    host.use = Host::Use::kLeaves;
    static_cast<void>(client_.Ask({"CLUSTER", "FORGET", NodeIdText(host.id)}));
  }

  void Set() {
    if (world_.Chance(50) || has_stopped_) {
      has_stopped_ = true;
      Try("moves stopped or resumed",
          {"CLUSTER", "SET", "MOVES", world_.Chance(30) ? "NO" : "YES"});
    }
    if (world_.Chance(30))
      Try("replicas set", {"CLUSTER", "SET", "REPLICAS", world_.Chance(70) ? "1" : "2"});
    if (world_.Chance(30))
      Try("shards set", {"CLUSTER", "SET", "SHARDS", std::to_string(world_.random().Below(4))});
    if (world_.Chance(30))
      Try("placement set", {"CLUSTER", "SET", "PLACEMENT", world_.Chance(50) ? "RING" : "RANGES"});
  }

  void Limit() {
    const std::string bandwidth = std::to_string(uint64_t{20'000} << world_.random().Below(4));
    for (const Host* const host : world_.Members()) {
      if (!host->runs() || !world_.storms()) continue;
      client_.GoTo(*host);
      Try("bandwidth set", {"CONFIG", "SET", "migration-bandwidth", bandwidth});
    }
  }

  /// Now and then this begins as `redis-cli --cluster backup` does, which has all slots rest.
  void Save() {
    if (!world_.Chance(15))
      Try("image", {"SAVE"});
    else if (Try("rest of slots", {"CLUSTER", "NODES"}))
      client_.Listen({"SYNC"}, 100);
  }

  /// A backup that was confirmed can be loaded.
  void BackUp() {
    Host& host = AnyNode();
    client_.GoTo(host);
    const std::string name = fmt::format("at-{}.img", world_.now_ms());
    if (!Try("backup", {"BACKUP", name}) || client_.node() != host.address || !host.runs()) return;
    Keyspace keys(3, 1);
    Result<SnapshotLoader> loader = SnapshotLoader::Open(host.disk, "/backups/" + name);
    Result<bool> more = loader ? Result<bool>(true) : tl::unexpected(loader.error());
    while (more && *more) more = loader->Step(keys, size_t{1} << 20);
    if (!more) world_.Problem("a backup does not load: {}", more.error().message);
  }

  /// The commands that give up data are refused while all is there.
  void GiveUp() {
    if (world_.weather == World::Weather::kFaults || !world_.IsWhole()) return;
    const Words words =
        world_.Chance(50) ? Words{"CLUSTER", "RECOVER"} : Words{"CLUSTER", "ABANDON", AnyShard()};
    if (client_.Ask(words).ok()) world_.Problem("{} gives up a cluster that is whole", words[1]);
    world_.Count("refusal to give up");
  }

  World& world_;
  RespClient client_;
  bool has_stopped_ = false;  // the moves may be stopped
};

}  // namespace

void Operate(World& world) { Operator(world).Run(); }

void TidyNodes(World& world) {
  RespClient client(world);
  client.patience_ms = 500;
  for (; world.is_open(); world.Sleep(200)) {
    for (Host* const host : world.Members()) {
      if (host->use != Host::Use::kLeaves || world.topology().Find(host->id) != nullptr) continue;
      // The last version must be chosen before a former voter may go.
      world.Sleep(200);
      if (world.topology().Find(host->id) != nullptr) continue;
      world.Trace("host {} was removed, and is switched off", host->number);
      world.Count("remove");
      host->Kill();
      host->ReplaceDirectory({});
      host->use = Host::Use::kNone;
      host->id = kNoNode;
    }
    const std::vector<TopologyNode>& nodes = world.topology().nodes;
    const auto lost = std::ranges::find_if(nodes, [&world](const TopologyNode& node) {
      return world.HostOf(node.id) == nullptr && !node.leaves;
    });
    if (lost == nodes.end()) continue;
    if (client.Ask({"CLUSTER", "FORGET", NodeIdText(lost->id)}).ok()) world.Count("forget");
  }
}

}  // namespace cloakroom
