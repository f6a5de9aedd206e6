#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/modules/all_modules.h"
#include "store/persistence/persistence.h"
#include "store/shard/shard.h"
#include "tests/sim/node_oracle.h"
#include "tests/support/fake_server_control.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_machine.h"

namespace cloakroom {

/// One process: a shard with all commands, a disk and one client. Its turns do what a server's do,
/// but some parts only at random. The process ends when it is destroyed. Then call
/// SimDisk::KillProcess or Crash.
class SimProcess {
 public:
  using Words = std::vector<std::string>;

  SimProcess(SimMachine& machine, SeededRandom& random, NodeOracle& oracle, uint32_t databases,
             const Persistence::Options& options)
      : shard(machine.clock, random,
              Shard::Options{.databases = databases, .backlog_bytes_max = kBacklogBytes}),
        persistence(machine.clock, random, machine.loop, machine.disk, shard, options),
        machine_(machine),
        random_(random),
        oracle_(oracle),
        dispatcher_(Registered(), shard, server_.control, machine.clock, random) {
    client_.auth.logged_in = true;
    persistence.SetEvents({.changed = [this] { machine_.loop.RequestIteration(); },
                           .job_done = [] {},
                           .failed = [this](const Error& error) { failure = error.message; }});
    machine_.loop.SetIteration([this] { return Turn(); });
  }
  ~SimProcess() {
    machine_.loop.SetIteration({});
    dispatcher_.executor().Forget(client_);
  }
  SimProcess(const SimProcess&) = delete;
  SimProcess& operator=(const SimProcess&) = delete;

  /// Executes a command in a turn of its own. Release reports its promise to the oracle when the
  /// reply can leave.
  std::string Run(const Words& words) {
    const std::vector<std::string_view> views(words.begin(), words.end());
    const Args args(views);
    std::string out;
    Dispatcher::Outcome outcome;
    do {
      shard.BeginIteration();
      const Dispatcher::Prepared prepared = dispatcher_.Prepare(client_, args);
      dispatcher_.PrefetchEntry(prepared);
      outcome = dispatcher_.Execute(client_, args, prepared, out);
      if (outcome.postponed && client_.wait.capacity() == nullptr) {  // it waits for replicas
        client_.wait.End();
        oracle_.Tap(shard);
        return "-NOREPLICAS\r\n";
      }
      if (!outcome.postponed || client_.wait.capacity()->log_bytes == 0) continue;
      shard.EndIteration();
      machine_.clock.Advance(1);
      machine_.disk.Poll();
    } while (outcome.postponed && failure.empty());
    held_.push_back({outcome.level, outcome.depends_on});
    oracle_.Tap(shard);
    return out;
  }

  /// Lets the replies leave whose records have reached their level.
  void Release() {
    std::erase_if(held_, [this](const Held& held) {
      if (!shard.HasReached(held.level, held.sequence)) return false;
      // If the log has ended, replies leave without a promise.
      if (shard.Reached(held.level) >= held.sequence) oracle_.Promise(held.level, held.sequence);
      return true;
    });
  }
  [[nodiscard]] size_t held() const { return held_.size(); }

  /// Runs a turn without commands.
  bool Turn() {
    if (!persistence.started() || !failure.empty()) return false;
    shard.BeginIteration();
    if (random_.Below(3) == 0) static_cast<void>(shard.Sweep(1 + random_.Below(20)));
    if (random_.Below(3) == 0) persistence.Step();
    shard.EndIteration();
    oracle_.Tap(shard);
    Release();
    return false;
  }

  Shard shard;
  Persistence persistence;
  std::string failure;  // not empty: a sync has failed, and the process must stop

 private:
  struct Held {
    AckLevel level;
    uint64_t sequence;
  };
  static constexpr uint64_t kBacklogBytes = uint64_t{64} << 20;

  static const Registry& Registered() {
    static const Registry* const registry = [] {
      auto* const made = new Registry;
      RegisterAllModules(*made);
      return made;
    }();
    return *registry;
  }

  SimMachine& machine_;
  SeededRandom& random_;
  NodeOracle& oracle_;
  FakeServerControl server_;
  Dispatcher dispatcher_;
  ClientState client_;
  std::vector<Held> held_;
};

}  // namespace cloakroom
