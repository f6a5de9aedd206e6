#include "tests/sim/replication/cluster_node.h"

#include <utility>
#include <vector>

#include "redis_compat/connections/server_env.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/server/server_setup.h"
#include "store/base/check.h"
#include "store/keyspace/idle_compressor.h"
#include "tests/sim/eager_compression.h"

namespace cloakroom {
namespace {

constexpr uint64_t kLargeBacklog = uint64_t{1} << 20;  // keeps all records of a turn

const Registry& Registered() {
  static const Registry* const registry = [] {
    auto* const made = new Registry;
    RegisterAllModules(*made);
    return made;
  }();
  return *registry;
}

/// The options of a machine in the network. Others are set directly, without the configuration.
Config ConfigFor(const PeerAddress& own, const std::optional<PeerAddress>& primary) {
  std::vector<std::vector<std::string>> lines = {
      {"bind", own.host},
      {"port", std::to_string(own.port)},
      {"protected-mode", "no"},
      {"databases", std::to_string(ClusterProcess::kDatabases)},
  };
  if (primary) lines.push_back({"replicaof", primary->host, std::to_string(primary->port)});
  Config config;
  for (const std::vector<std::string>& line : lines) CHECK(config.Direct(line).has_value());
  return config;
}

}  // namespace

/// The loop of the machine. It calls `turned` after each turn.
class ClusterProcess::Loop final : public Scheduler {
 public:
  explicit Loop(ClusterProcess& process) : process_(process) {}

  [[nodiscard]] std::unique_ptr<Timer> MakeTimer(std::function<void()> fire) override {
    return process_.machine_.MakeTimer(std::move(fire));
  }
  void SetIteration(std::function<bool()> turn) override {
    if (!turn) return process_.machine_.SetIteration({});
    process_.machine_.SetIteration([this, turn = std::move(turn)] {
      if (!process_.failure.empty()) return false;
      OpLog& log = process_.shard.log();
      const uint64_t backlog_bytes = process_.options_.backlog_bytes;
      if (backlog_bytes < kLargeBacklog) log.set_backlog_bytes_max(kLargeBacklog);
      const bool more = turn();
      process_.turned_();
      if (backlog_bytes < kLargeBacklog) log.set_backlog_bytes_max(backlog_bytes);
      return more;
    });
  }
  void RequestIteration() override { process_.machine_.RequestIteration(); }
  void SetPollPause(uint32_t /*pause_us*/) override {}

 private:
  ClusterProcess& process_;
};

ClusterProcess::ClusterProcess(SimCluster::Machine& machine, SimDisk& disk, SeededRandom& random,
                               const ClusterNodeOptions& options, std::function<void()> turned)
    : shard(machine.clock, random,
            Shard::Options{.databases = kDatabases, .backlog_bytes_max = kLargeBacklog}),
      persistence(machine.clock, random, machine, disk, shard, options.persistence),
      replication({machine.clock, random, machine, machine, &disk}, shard, &persistence,
                  options.replication),
      machine_(machine),
      disk_(disk),
      random_(random),
      options_(options),
      turned_(std::move(turned)),
      loop_(std::make_unique<Loop>(*this)) {
  machine.clock.Tick(options.tick_us);
}

ClusterProcess::~ClusterProcess() { machine_.clock.Tick(0); }

Result<void> ClusterProcess::Begin(const std::optional<PeerAddress>& primary) {
  Config config = ConfigFor(SimCluster::AddressOf(options_.node), primary);
  server_ = Server::Make(ServerEnv{machine_.clock, random_, *loop_, machine_, process_, &disk_},
                         ServerSetup{std::move(config), "", "/bin/server", "/"}, Registered(),
                         shard, &persistence, &replication);
  server_->OnFailed([this](const Error& error) { failure = error.message; });
  // The configuration lacks some of these options, and refuses values as small as these.
  persistence.SetOptions(options_.persistence);
  replication.SetOptions(options_.replication);
  TRY_VOID(server_->Start());
  replication.SetOptions(options_.replication);  // the start has applied the configuration again
  // The other nodes show that the state is the same without compression.
  if (options_.node % 2 == 0)
    shard.keys().compressor().set_options(EagerCompression(options_.node == 0));
  return {};
}

}  // namespace cloakroom
