#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "bench/load/latency_histogram.h"
#include "bench/load/process_stats.h"
#include "bench/load/workload.h"

namespace cloakroom::bench {

/// When a client sends its next steps.
enum class Sending : uint8_t {
  kBatch,   // when the whole batch is answered, like redis-benchmark
  kWindow,  // each lane when it is answered, so that the pipeline is always full
};

/// One stage of a run: what to send, how much of it and how fast.
struct StagePlan {
  std::string name;  // shown in the progress line
  Workload* workload = nullptr;
  Sending sending = Sending::kBatch;
  bool await_each = false;    // a command waits for the reply to the one before, within a step too
  uint64_t flows = 0;         // the stage begins this many; 0: no limit
  uint64_t duration_ns = 0;   // flows may begin for this long, and may end later; 0: no limit
  double rate = 0;            // flows per second of an open loop; 0: a closed loop
  bool reconnects = false;    // each flow has a new connection, which counts for its latency
  bool must_succeed = false;  // no flow begins after the first error
};

/// The measurements of a stage.
struct StageResult {
  /// Nanoseconds that each flow took, from its start to its last reply. In an open loop the moment
  /// at which it was due counts as its start. Unanswered and unsent flows count with the time that
  /// they had waited when the stage ended.
  LatencyHistogram latency;
  uint64_t flows = 0;       // finished
  uint64_t unanswered = 0;  // begun but never finished
  uint64_t unsent = 0;      // due in an open loop but never begun
  uint64_t steps = 0;
  uint64_t commands = 0;
  uint64_t replies = 0;
  uint64_t misses = 0;
  uint64_t bytes_sent = 0;
  uint64_t bytes_received = 0;
  uint64_t elapsed_ns = 0;
  uint64_t own_cpu_ns = 0;
  std::optional<ProcessSample> server_before;
  std::optional<ProcessSample> server_after;
  std::map<std::string, uint64_t> errors;  // counts by message

  [[nodiscard]] uint64_t ErrorCount() const;
  void CountError(std::string_view message);
};

}  // namespace cloakroom::bench
