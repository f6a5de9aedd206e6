#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/check.h"
#include "store/op/write_batch.h"
#include "store/persistence/persistence.h"
#include "store/shard/shard.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_machine.h"

namespace cloakroom {

/// A shard with one database, which successive processes keep in /data of a simulated machine.
class PersistentShard {
 public:
  PersistentShard() {
    CHECK(machine.disk.MakeDirectoryNow("/data") && machine.disk.SyncDirectoryNow("/"));
    options.directory = "/data";
    options.log_name = "log";
    options.sync = SyncPolicy::kAlways;
  }

  /// Begins a process, which has not read the disk yet.
  void Begin() {
    End();
    shard = std::make_unique<Shard>(machine.clock, random_, Shard::Options{.databases = databases});
    persistence = std::make_unique<Persistence>(machine.clock, random_, machine.loop, machine.disk,
                                                *shard, options);
    persistence->SetEvents({.changed = [] {},
                            .job_done = [this] { ++jobs_done; },
                            .failed = [this](const Error& error) { failure = error.message; }});
  }
  [[nodiscard]] Result<void> Start() {
    Begin();
    TRY_VOID(persistence->LoadNow());
    shard->clock().Lead();
    return {};
  }
  /// Kills the process.
  void End() {
    persistence.reset();
    shard.reset();
    machine.disk.KillProcess();
  }

  /// Sets a key by a record of its own, and waits until that is on disk. Returns the record's
  /// number.
  uint64_t Put(std::string_view key, std::string_view value = "value") {
    shard->BeginIteration();
    batch_.PutString(0, shard->keys().Ref(key), value, kNoDeadline);
    const uint64_t sequence = shard->Commit(batch_);
    shard->EndIteration();
    machine.Settle();
    return sequence;
  }
  [[nodiscard]] bool Has(std::string_view key) const {
    return shard->keys().Find(0, shard->keys().Ref(key), shard->now()) != nullptr;
  }

  /// Advances time by `span_ms`, with the turns and the housekeeping of a server.
  void Pass(TimeMs span_ms) {
    for (; span_ms >= 0; span_ms -= 10) {
      shard->BeginIteration();
      persistence->Housekeep();
      persistence->Step();
      shard->EndIteration();
      machine.Settle();
      machine.clock.Advance(10);
    }
  }
  /// Saves an image. Returns the result of the job, or nullopt if it has not ended.
  std::optional<Result<void>> Save() {
    const Result<uint64_t> job = persistence->BeginSnapshot();
    if (!job) return tl::unexpected(job.error());
    Pass(200);
    return persistence->JobResult(*job);
  }

  /// The files in /data without `clock` and `newest-state`.
  [[nodiscard]] std::vector<std::string> Files() {
    std::vector<std::string> files = *machine.disk.ListNow("/data");
    std::erase(files, "clock");
    std::erase(files, "newest-state");
    return files;
  }
  [[nodiscard]] std::vector<std::string> Segments() { return *machine.disk.ListNow("/data/log"); }

  SimMachine machine{1};
  uint32_t databases = 1;
  Persistence::Options options;
  std::unique_ptr<Shard> shard;
  std::unique_ptr<Persistence> persistence;
  std::string failure;
  int jobs_done = 0;

 private:
  SeededRandom random_{2};
  WriteBatch batch_;
};

}  // namespace cloakroom
