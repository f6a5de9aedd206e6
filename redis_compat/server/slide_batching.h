#pragma once

#include <cstdint>
#include <memory>

#include "redis_compat/connections/iteration.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "store/base/function_ref.h"
#include "store/env/scheduler.h"
#include "store/replication/replication_streams.h"

namespace cloakroom {

/// Batches the replication of the session extensions (slides) that reads log. They are most of a
/// site's records, and waking the replicas for each costs several times as much as the read.
///
/// A batch waits in the kernel, which still sends it if this process crashes. In this process, it
/// would leave the primary with diverged data after most crashes.
class SlideBatching {
 public:
  static constexpr TimeMs kDelayMaxMs = 10;

  SlideBatching(Scheduler& scheduler, Dispatcher& dispatcher, Iteration& iteration,
                ReplicationStreams& streams);

  /// Calls `write`, which writes the new records to the streams. They join the batch if all are
  /// such extensions and no reply waits for replicas. Otherwise they leave at once, with the batch.
  void Send(FunctionRef<void()> write);
  /// Keeps the next Send from waiting, because it writes something other than records.
  void Expedite() { is_urgent_ = true; }

 private:
  struct Counts {
    uint64_t records = 0;
    uint64_t slides = 0;
    uint64_t commands = 0;
  };

  [[nodiscard]] Counts Count() const;
  [[nodiscard]] bool MayWait(const Counts& now) const;
  void Flush();

  Dispatcher& dispatcher_;
  Iteration& iteration_;
  ReplicationStreams& streams_;
  std::unique_ptr<Timer> timer_;
  bool is_open_ = false;  // the streams are corked, and timer_ runs
  bool is_urgent_ = false;
  Counts written_;  // the counts at the last Send
};

}  // namespace cloakroom
