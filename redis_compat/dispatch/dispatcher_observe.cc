// What INFO, LATENCY, SLOWLOG and MONITOR show of commands.

#include "redis_compat/command/command_trace.h"
#include "redis_compat/command/error_reply.h"
#include "redis_compat/command/secret_words.h"
#include "redis_compat/dispatch/dispatcher_impl.h"
#include "redis_compat/dispatch/script_runner.h"

namespace cloakroom {
namespace {

/// Replaces all words but the name and, for a script, the number of its keys. For a script that may
/// know secrets, and for the commands that it calls.
Args WithoutArguments(Args args, bool is_script, std::vector<std::string_view>& words) {
  constexpr size_t kCountAt = 2;
  constexpr size_t kDigitsMax = 4;
  words.assign(args.words().begin(), args.words().end());
  for (size_t i = 1; i < words.size(); ++i) {
    const bool is_count = is_script && i == kCountAt && words[i].size() <= kDigitsMax;
    if (!is_count) words[i] = kRedacted;
  }
  return Args(words);
}

}  // namespace

void Dispatcher::Impl::CountError(std::string_view reply) {
  ++counters.error_replies;
  const std::string_view word = ErrorWord(reply);
  const auto it = counters.errors.find(word);
  if (it != counters.errors.end())
    ++it->second;
  else
    counters.errors.emplace(word, 1);
}

void Dispatcher::Impl::NoteDuration(const Command& command, int64_t duration_us) {
  if (duration_us > counters.longest_us) {
    counters.longest_us = duration_us;
    counters.longest = &command;
  }
  latency_histograms.Add(command, duration_us);
  if (latency_events.IsLong(duration_us))
    latency_events.Add((command.spec->flags & kFast) != 0 ? "fast-command" : "command", duration_us,
                       clock.WallMs() / 1000);
}

LatencyEvents& Dispatcher::latency_events() { return impl_->latency_events; }
const LatencyHistograms& Dispatcher::latency_histograms() const {
  return impl_->latency_histograms;
}

void Dispatcher::Impl::Observe(const ClientState& client, uint32_t db, Args args,
                               const Command& command, int64_t duration_us) {
  const uint64_t flags = command.spec->flags;
  const int64_t threshold_us = server.SlowLogThresholdUs();
  const bool is_slow =
      threshold_us >= 0 && duration_us >= threshold_us && (flags & kSkipSlowlog) == 0;
  // Redis shows a script's line although the command is flagged as hidden.
  const bool hidden = (flags & (kSkipMonitor | kAdmin)) != 0 && (flags & kRunsScripts) == 0;
  const bool is_shown = server.HasMonitors() && !hidden;
  if (!is_slow && !is_shown) [[likely]]
    return;
  std::vector<std::string_view> words;
  const bool runs_script = (flags & kRunsScripts) != 0;
  const bool by_script = scripts != nullptr && scripts->Is(client);
  if (runs_script || by_script) {
    const bool is_secret = scripts->MayHaveSecrets() || (runs_script && !scripts->has_succeeded());
    if (is_secret) args = WithoutArguments(args, runs_script, words);
  }
  if (is_slow)
    server.SlowLogAdd(MakeSlowLogEntry(client, command, args, shard.wall(), duration_us));
  if (!is_shown) return;
  const std::string line = MonitorLine(client, db, command, args, shard.wall());
  if (by_script) return scripts->Monitor(line);
  server.FeedMonitors(line);
  if (runs_script)
    if (const std::string called = scripts->TakeMonitored(); !called.empty())
      server.FeedMonitors(called);
}

void Dispatcher::ResetStats() {
  impl_->counters = {};
  const Keyspace::Counters& counted = impl_->shard.keys().counters();
  impl_->counters.expired_keys_before = counted.expired_keys;
  impl_->counters.expired_fields_before = counted.expired_fields;
  impl_->counters.freed_before = counted.freed_detached;
  impl_->lookups = {};
  impl_->latency_histograms.Reset();
  impl_->shard.evictor().ResetCounters();
  for (const auto& command : impl_->registry.commands()) {
    command->stats = {};
    for (const auto& sub : command->subcommands) sub->stats = {};
  }
}

}  // namespace cloakroom
