#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "redis_compat/command/registry.h"
#include "redis_compat/dispatch/replica_read.h"
#include "redis_compat/dispatch/shard_forecast.h"
#include "redis_compat/events/latency.h"
#include "store/env/clock.h"
#include "store/keyspace/keyspace.h"

namespace cloakroom {

/// Counts commands, their errors and their durations, for INFO and LATENCY.
class CommandMeter {
 public:
  /// The counters of INFO stats and errorstats.
  struct Counters {
    uint64_t commands = 0;
    uint64_t commands_us = 0;  // EXEC and scripts count only through the commands that they call
    uint64_t error_replies = 0;
    std::map<std::string, uint64_t, std::less<>> errors;  // error counts by prefix
    uint64_t expired_keys_before = 0;    // the keyspace's count of expired keys at the last reset
    uint64_t expired_fields_before = 0;  // the count of expired hash fields at the last reset
    uint64_t freed_before = 0;           // the count of lazily freed objects at the last reset
    int64_t longest_us = 0;              // duration of the slowest command
    const Command* longest = nullptr;    // the slowest command
    std::array<uint64_t, kReplicaReadFields.size()> replica_reads{};
  };

  CommandMeter(Clock& clock, const ServerControl& server) : clock_(clock), forecast_(server) {}

  /// Counts a call of a handler.
  void CountCall(const Command& command, int64_t duration_us) {
    ++counters_.commands;
    ++command.stats.calls;
    command.stats.usec += static_cast<uint64_t>(duration_us);
    if ((command.spec->flags & (kRunsQueue | kRunsScripts)) == 0)
      counters_.commands_us += static_cast<uint64_t>(duration_us);
    if (duration_us > LatencyHistograms::kShortUs) [[unlikely]]
      RecordDuration(command, duration_us);
  }
  /// Counts an error reply, including one without a command, such as a protocol error.
  void CountError(std::string_view reply);
  void CountReplicaRead(ReplicaRead read) { ++counters_.replica_reads[static_cast<size_t>(read)]; }
  /// Resets all counters and histograms. `counted` holds the keyspace's current totals.
  void Reset(const Keyspace::Counters& counted);

  [[nodiscard]] const Counters& counters() const { return counters_; }
  [[nodiscard]] LatencyEvents& latency_events() { return latency_events_; }
  [[nodiscard]] const LatencyHistograms& latency_histograms() const { return latency_histograms_; }
  [[nodiscard]] ShardForecast& forecast() { return forecast_; }

 private:
  void RecordDuration(const Command& command, int64_t duration_us);

  Clock& clock_;
  Counters counters_;
  LatencyEvents latency_events_;
  LatencyHistograms latency_histograms_;
  ShardForecast forecast_;
};

}  // namespace cloakroom
