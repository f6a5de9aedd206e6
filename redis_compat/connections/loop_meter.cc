#include "redis_compat/connections/loop_meter.h"

#include <algorithm>

namespace cloakroom {

void LoopMeter::AddSlice(std::string_view event, int64_t span_us) {
  if (events_ != nullptr && events_->IsLong(span_us)) [[unlikely]]
    events_->Add(event, span_us, clock_.WallMs() / 1000);
  upkeep_us_ += span_us;
  metrics_.upkeep_sum_us += span_us;
  metrics_.upkeep_max_us = std::max(metrics_.upkeep_max_us, span_us);
}

void LoopMeter::AddSweep(int64_t began_us, int64_t ended_us, bool cut) {
  AddSlice("expire-cycle", ended_us - began_us);
  metrics_.sweep_sum_us += ended_us - began_us;
  metrics_.sweeps_cut += cut ? 1 : 0;
}

void LoopMeter::Mark() {
  marked_cpu_us_ = clock_.ThreadCpuUs();
  since_mark_us_ = 0;
}

void LoopMeter::Begin(int64_t now_us) {
  since_us_ = now_us;
  since_mark_us_ += std::min(now_us - waits_us_, kWaitUs);
  if (since_mark_us_ >= kMarkUs) Mark();
}

// Tracks the maximum CPU time of an iteration. CPU time cannot exceed elapsed time, so the CPU
// clock is read only after an iteration that lasts longer than the current maximum. The iterations
// since the last reading are assumed to be fully CPU-bound. They are short, so the error is small.
void LoopMeter::RecordCpu(int64_t span_us) {
  if (span_us <= metrics_.iteration_max_cpu_us) {
    since_mark_us_ += span_us;
    return;
  }
  const int64_t before_us = marked_cpu_us_ + since_mark_us_;
  Mark();
  const int64_t own_us = std::min(span_us, marked_cpu_us_ - before_us);
  metrics_.iteration_max_cpu_us = std::max(metrics_.iteration_max_cpu_us, own_us);
}

void LoopMeter::IterationEnded(uint32_t commands, bool goes_on) {
  Wake();
  const int64_t now_us = clock_.MonotonicUs();
  const int64_t span_us = now_us - since_us_;
  ++metrics_.iterations;
  size_t bound = 0;  // a linear search is fine: most iterations fall in the first bucket
  while (bound < LoopMetrics::kIterationBoundsUs.size() &&
         span_us > LoopMetrics::kIterationBoundsUs[bound])
    ++bound;
  ++metrics_.iterations_by_bound[bound];
  metrics_.iteration_sum_us += span_us;
  if (span_us > metrics_.iteration_max_us) {
    metrics_.iteration_max_us = span_us;
    metrics_.iteration_max_commands = commands;
    metrics_.iteration_max_upkeep_us = upkeep_us_;
  }
  RecordCpu(span_us);
  upkeep_us_ = 0;
  since_us_ = -1;
  waits_us_ = now_us;
  if (goes_on) Begin(now_us);
}

void LoopMeter::Reset() {
  metrics_ = {};
  Mark();
}

}  // namespace cloakroom
