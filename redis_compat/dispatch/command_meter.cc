#include "redis_compat/dispatch/command_meter.h"

#include "redis_compat/command/error_reply.h"

namespace cloakroom {

void CommandMeter::CountError(std::string_view reply) {
  ++counters_.error_replies;
  const std::string_view prefix = ErrorPrefixOf(reply);
  const auto it = counters_.errors.find(prefix);
  if (it != counters_.errors.end())
    ++it->second;
  else
    counters_.errors.emplace(prefix, 1);
}

void CommandMeter::RecordDuration(const Command& command, int64_t duration_us) {
  if (duration_us > counters_.longest_us) {
    counters_.longest_us = duration_us;
    counters_.longest = &command;
  }
  latency_histograms_.Add(command, duration_us);
  if (latency_events_.IsLong(duration_us))
    latency_events_.Add((command.spec->flags & kFast) != 0 ? "fast-command" : "command",
                        duration_us, clock_.WallMs() / 1000);
}

void CommandMeter::Reset(const Keyspace::Counters& counted) {
  counters_ = {};
  counters_.expired_keys_before = counted.expired_keys;
  counters_.expired_fields_before = counted.expired_fields;
  counters_.freed_before = counted.freed_detached;
  latency_histograms_.Reset();
  forecast_.Reset();
}

}  // namespace cloakroom
