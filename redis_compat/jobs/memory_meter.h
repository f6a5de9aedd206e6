#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>

#include "redis_compat/command/server_control.h"
#include "redis_compat/connections/iteration.h"
#include "store/env/process.h"
#include "store/persistence/persistence.h"
#include "store/replication/replication.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Measures the memory of the process. The tables track their own size. Measure reports all other
/// usage to the shard, because `maxmemory` limits the sum.
class MemoryMeter {
 public:
  /// `persistence` and `replication` are nullptr if the server has none. `transfer_bytes` returns
  /// the memory of the dump files that are being written, and of what waits for other nodes.
  MemoryMeter(const Process& process, Shard& shard, Iteration& iteration,
              const Persistence* persistence, const Replication* replication,
              std::function<size_t()> transfer_bytes);

  /// Measures and updates the peak. The first call also records the startup usage. Called ten times
  /// a second.
  void Measure();
  /// Measures at once if the backlog has grown, which can take megabytes between two measurements.
  void WatchBacklog() {
    if (shard_.budget().limited() && shard_.log().capacity_bytes() > backlog_bytes_) Measure();
  }
  /// Measures and returns all figures of INFO memory.
  [[nodiscard]] MemoryMetrics Read();

 private:
  [[nodiscard]] size_t ReplicaBytes() const;

  const Process& process_;
  Shard& shard_;
  Iteration& iteration_;
  const Persistence* const persistence_;
  const Replication* const replication_;
  const std::function<size_t()> transfer_bytes_;
  uint64_t io_buffer_bytes_ = 0;  // see MemoryMetrics::io_buffers
  uint64_t backlog_bytes_ = 0;    // at the last measurement
  uint64_t peak_bytes_ = 0;
  std::optional<uint64_t> startup_bytes_;
};

}  // namespace cloakroom
