#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/command/key_events.h"
#include "redis_compat/command/latency.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/command/watch.h"
#include "redis_compat/dispatch/dispatcher.h"

namespace cloakroom {

class ScriptRunner;

/// About how much a record holds beside the words of a command: for each word, and for the command.
inline constexpr uint64_t kLoggedBesidesWord = 32;
inline constexpr uint64_t kLoggedBesidesCommand = 128;

/// Whether the command may need more memory.
[[nodiscard]] inline bool MayGrow(const CommandSpec& spec) {
  return (spec.flags & (kDenyOom | kMayGrow)) != 0;
}

/// Whether a command of `words` words may change anything.
[[nodiscard]] inline bool Writes(const CommandSpec& spec, size_t words) {
  if ((spec.flags & kWrite) == 0) return false;
  return (spec.flags & kShowsAlone) == 0 || words > static_cast<size_t>(-spec.arity);
}

/// The parts of a Dispatcher. Private to script_runner.cc and to the files dispatcher*.cc. The
/// first lines of each file say what it is about.
struct Dispatcher::Impl {
  ~Impl();
  Impl(Dispatcher& owner, const Registry& commands, Shard& its_shard, ServerControl& its_server,
       Clock& its_clock, Random& its_random);

  Dispatcher& self;
  const Registry& registry;
  Shard& shard;
  ServerControl& server;
  Clock& clock;
  Random& random;
  MemoryBudget& budget;
  WatchTable watches;
  PubSub pubsub;
  KeyEvents key_events;
  WriteBatch batch;
  std::string misroute;  // see Dispatcher::SetMisroute
  std::string dropped;   // the reply to a command of a primary, which gets none
  LookupCounters lookups;
  Counters counters;
  LatencyEvents latency_events;
  LatencyHistograms latency_histograms;
  // One reading of the clock ends a command and starts the next. The first command after a Prepare
  // takes a reading of its own, because other work of the turn lies between.
  int64_t last_reading_us = 0;
  int64_t began_reading_us = 0;  // when the command that Execute was given began
  bool chained = false;
  // The current command, or all commands of an EXEC.
  std::optional<AckLevel> asked;  // the level that policies ask for; see CommandContext::ack
  bool unasked = false;           // whether a change was made for which no policy asks anything
  bool waits = false;             // whether the handler waits: see CommandContext::waits
  std::vector<Awaited> awaited;  // replies that wait for replicas; if there are any, `asked` is set
  UndeliveredToken undelivered;  // the new token in the handler's reply
  std::string login_key;
  std::unique_ptr<ScriptRunner> scripts;  // nullptr: no script has run yet
  uint64_t newest_before_script = 0;      // last_change() before the command that is paused

  /// Reads the clock for the beginning of a command.
  int64_t Begin() {
    if (!std::exchange(chained, true)) last_reading_us = clock.MonotonicUs();
    return last_reading_us;
  }

  [[nodiscard]] std::optional<Error> Refusal(const ClientState& client, Args args,
                                             const Command* command) const;
  [[nodiscard]] std::optional<Error> RoleRefusal(const ClientState& client, Args args,
                                                 const Command& command) const;
  [[nodiscard]] bool TakesWrite(const ClientState& client, Args args, const Command& command) const;
  [[nodiscard]] bool RefusesMemory(const ClientState& client, const Command& command);
  [[nodiscard]] bool MustWaitLongerForMemory(ClientState& client);
  [[nodiscard]] ScriptRunner& Scripts();
  /// Whether `command`, called by `client`, may run a script.
  [[nodiscard]] static bool MayRunScripts(const ClientState& client, const Command& command) {
    return (command.spec->flags & kRunsScripts) != 0 ||
           (client.queue_runs_scripts && (command.spec->flags & kRunsQueue) != 0);
  }
  /// Whether the script that EVAL or EVALSHA names declares that it only reads.
  [[nodiscard]] bool ScriptOnlyReads(Args args) const;
  void TakeScriptReply(std::string& out);
  [[nodiscard]] Outcome OutcomeOf(ClientState& client, const Command* command, uint64_t newest,
                                  size_t start, std::string& out);
  [[nodiscard]] Result<void> Fit(CommandContext& ctx, Args args, Reply& reply, size_t start);
  [[nodiscard]] bool MustWaitLongerForLog(ClientState& client);
  [[nodiscard]] bool FitsLog() const {
    return batch.empty() || shard.HasLogRoom(batch.bytes().size());
  }
  [[nodiscard]] Result<void> FitLog(const CommandContext& ctx);
  [[nodiscard]] Result<void> FitQueueInMemory(ClientState& client);
  [[nodiscard]] Result<void> FitQueueInLog(ClientState& client);
  void Refuse(ClientState& client, const Command* command, Error error, std::string& out);
  [[nodiscard]] bool Postpones(const ClientState& client, Args args, const Command& command) const;
  using IsSo = bool (*)(const CommandSpec& spec, size_t words);
  /// Whether `is` holds for any queued command.
  [[nodiscard]] bool AnyQueued(const ClientState& client, IsSo is) const;
  /// Whether `is` holds for `command`, or for any queued command if `command` is EXEC.
  [[nodiscard]] bool AnyOf(const ClientState& client, Args args, const Command& command,
                           IsSo is) const {
    return (command.spec->flags & kRunsQueue) != 0 ? AnyQueued(client, is)
                                                   : is(*command.spec, args.size());
  }
  void Queue(ClientState& client, Args args, const Command& command, std::string& out);
  void Call(ClientState& client, Args args, const Command& command, const Prepared& prepared,
            std::string& out);
  void NoteDuration(const Command& command, int64_t duration_us);
  void Observe(const ClientState& client, uint32_t db, Args args, const Command& command,
               int64_t duration_us);
  static void SetClock(const CommandContext& ctx, std::string_view key);
  void Await(const SessionPolicy& policy, size_t from, size_t to);
  size_t Place(std::string& out, size_t at);
  void CountError(std::string_view reply);
};

}  // namespace cloakroom
