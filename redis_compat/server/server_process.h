#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/acl/denial_log.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/config/settings.h"
#include "redis_compat/connections/clients.h"
#include "redis_compat/connections/iteration.h"
#include "redis_compat/connections/loop_meter.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/jobs/memory_meter.h"
#include "redis_compat/jobs/saves.h"
#include "redis_compat/server/graceful_shutdown.h"
#include "redis_compat/server/metrics.h"
#include "store/base/result.h"
#include "store/persistence/persistence.h"
#include "store/replication/replication.h"

namespace cloakroom {

class ClusterNode;

/// Process-level functions of the server: INFO statistics, memory management and SHUTDOWN.
class ServerProcess final : public ProcessControl {
 public:
  /// The components whose statistics are reported.
  struct Parts {
    const Settings& settings;
    Dispatcher& dispatcher;
    Iteration& iteration;
    LoopMeter& meter;
    const Clients& clients;
    DenialLog& denials;
    const Saves& saves;
    const GracefulShutdown& shutdown;
    Persistence* persistence;    // may be nullptr
    Replication* replication;    // may be nullptr
    const ClusterNode* cluster;  // may be nullptr
  };
  /// How the process was started, for INFO.
  struct Origin {
    std::string run_id;
    std::string executable;
    std::string config_file;
    std::string_view supervisor;
  };
  ServerProcess(const ServerEnv& env, const Parts& parts, Origin origin,
                std::function<void()> stop);

  /// Passes the memory limit and the eviction and compression options to the shard.
  void ApplyMemoryOptions();
  /// Samples the rates and the memory. Called ten times a second.
  void Sample(int64_t now_us);
  /// Call after each iteration's commands.
  void WatchMemory();
  /// Adds a warning if the data is too large for the machine's memory to be its limit.
  void Warn(std::vector<ServerWarning>& warnings) const;

  // ProcessControl
  [[nodiscard]] Result<void> Shutdown(ShutdownSave save, bool force) override;
  [[nodiscard]] const ServerMetrics& metrics() const override;
  void ResetStats() override;
  void ForEachInfoField(
      FunctionRef<void(std::string_view name, std::string value)> visit) const override;
  [[nodiscard]] MemoryMetrics Memory() override { return memory_meter_.Read(); }
  void PurgeMemory() override;
  [[nodiscard]] std::string AllocatorReport() const override {
    return env_.process.AllocatorReport();
  }

 private:
  struct Rates {
    RateMeter requests;
    RateMeter input;
    RateMeter output;
    RateMeter iterations;
    RateMeter iteration_us;
  };

  /// Whether the machine's memory is a process limit.
  enum class MachineLimit : uint8_t {
    kUndecided,  // maxmemory is set, or the data is incomplete
    kApplies,
    kWaived,  // the data was too large for it, so that a working site would have got OOM errors
  };
  [[nodiscard]] bool DefersMachineLimit() const;
  [[nodiscard]] MachineLimit DecideMachineLimit();
  [[nodiscard]] size_t ReadHeapLimit();

  ServerEnv env_;
  const Parts parts_;
  Shard& shard_;
  const Origin origin_;
  const std::function<void()> stop_;
  MemoryMeter memory_meter_;
  Rates rates_;
  size_t heap_limit_ = 0;  // see Process::ReadHeapLimit
  MachineLimit machine_limit_ = MachineLimit::kUndecided;
  bool has_started_ = false;  // the first iteration has run, so loading has begun if there is any
  uint64_t samples_ = 0;
  mutable ServerMetrics metrics_;  // filled in by metrics()
};

}  // namespace cloakroom
