#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "redis_compat/command/args.h"
#include "redis_compat/command/client_state.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/pubsub.h"
#include "redis_compat/command/registry.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/command/watch.h"
#include "redis_compat/dispatch/ack_demand.h"
#include "redis_compat/dispatch/command_meter.h"
#include "redis_compat/dispatch/role_limits.h"
#include "redis_compat/dispatch/undelivered_token.h"
#include "store/base/function_ref.h"
#include "store/shard/shard.h"

namespace cloakroom {

class CommandGate;
class RemoteListeners;
class ScriptEngine;
class ShardRows;
struct ScriptCall;

/// Executes commands. It finds the command, checks arity, authentication, MULTI and pause, and
/// calls the handler. It commits the handler's batch on success and drops it on failure. It keeps
/// the counters of INFO, and feeds SLOWLOG and MONITOR.
class Dispatcher {
 public:
  Dispatcher(const Registry& registry, Shard& shard, ServerControl& server, Clock& clock,
             Random& random);
  ~Dispatcher();

  /// What became of a command.
  struct Outcome {
    /// The record that must reach `level` before the reply leaves. For a write it is the command's
    /// own record, for a read the newest one that changed something.
    uint64_t depends_on = 0;
    AckLevel level = AckLevel::kMemory;
    /// How long the command took, also if it was refused.
    int64_t duration_us = 0;

    // If one of the next two is set, the command has had no effect and no reply. The caller keeps
    // its words, executes the command again later, and no other of that client before it.

    /// The command waits for the end of CLIENT PAUSE, or its handler has set CommandContext::waits.
    bool postponed = false;
    /// The command needs memory that eviction has yet to free, or space in the log on disk. The
    /// log asks for a turn when it has made progress.
    bool waits_for_room = false;

    /// Some part of the reply waits for replicas. See AckDemand::awaited.
    bool awaits_replicas = false;
    /// The command runs a slow script that is not finished. See busy().
    bool busy = false;
  };

  /// What Prepare has found out about a command.
  struct Prepared {
    const Command* command = nullptr;  // nullptr: there is no such command
    KeyRef first_key;                  // empty if the command has no key
    SessionKey first_token;            // the key of the session, if first_key is a token
    bool has_token = false;            // whether first_key is a token
    bool of_user = false;              // whether the command concerns a user's sessions
    uint32_t db = 0;

    /// Whether the first key is a key of a database, or stands for a row.
    [[nodiscard]] bool OfDatabase() const {
      return !has_token && !of_user && first_key.bytes.data() != nullptr;
    }
  };
  /// Finds the command and hashes its first key. O(1).
  [[nodiscard]] Prepared Prepare(const ClientState& client, Args args) const;
  /// Prefetches the table's bucket for the first key. Called for a group of commands in a row, so
  /// that their cache misses overlap.
  void PrefetchBucket(const Prepared& prepared) const;
  /// Prefetches the entry of the first key. Called when the bucket has had time to arrive.
  void PrefetchEntry(const Prepared& prepared) const;

  /// Executes one command for `client` and appends its reply to `out`. `prepared` is the result of
  /// Prepare for `args`.
  Outcome Execute(ClientState& client, Args args, const Prepared& prepared, std::string& out);

  /// Decides which commands are refused.
  [[nodiscard]] CommandGate& gate();
  [[nodiscard]] RoleLimits& role_limits();

  // A slow script runs in slices. Between them other clients are served by ExecuteWhileBusy. Until
  // the script has ended, its client must exist and nobody else may use the shard.

  /// Whether a script is under way that has paused.
  [[nodiscard]] bool busy() const;
  /// Whether that script is slow, so that others are answered meanwhile. If not, they wait for it.
  [[nodiscard]] bool answers_while_busy() const;
  /// Runs the next slice of the script. When the script ends, this appends its reply to `out`, the
  /// output of its client, and returns the outcome.
  [[nodiscard]] std::optional<Outcome> ContinueScript(std::string& out);
  /// Answers another client's command with BUSY, or executes it if it is allowed meanwhile.
  void ExecuteWhileBusy(ClientState& client, Args args, const Prepared& prepared, std::string& out);

  // Logins that wait for replicas.

  /// What the reply of the current or last command waits for.
  [[nodiscard]] AckDemand& acks();
  /// Undoes a login whose client gets an error instead of the token. Called between two commands,
  /// on a shard that takes writes.
  ///   returns  the number of the record; 0 if there was nothing to undo
  uint64_t UndoLogin(const UndeliveredToken& undelivered);

  /// The server's secret from which tokens of logins are made. See LoginToken.
  void set_login_key(std::string key);
  [[nodiscard]] std::string_view login_key() const;

  /// Executes a command from the Redis that this shard follows. There is no reply, and none of the
  /// checks for clients (authentication, role, memory, pause). The shard's time is held meanwhile,
  /// so that every key that lives at the Redis lives here.
  ///   command    the command that `args` name; it writes
  ///   first_key  one of the words with its hash, if that is known
  ///   ahead_ms   wall clock of the Redis less store time
  ///   errors     the number of words is wrong, or the handler fails. Then nothing was changed
  [[nodiscard]] Result<void> ExecuteForPrimary(ClientState& client, Args args,
                                               const Command& command, const KeyRef& first_key,
                                               TimeMs ahead_ms);

  /// Drops a client's watches and its MULTI queue.
  void Forget(ClientState& client);
  /// Drops a client's watches, MULTI queue and subscriptions. Called for RESET, and when the client
  /// disconnects.
  void Leave(ClientState& client);

  /// The subscriptions of all clients.
  [[nodiscard]] PubSub& pubsub();
  /// Sets notify-keyspace-events, as bits of EventClass.
  void SetEventClasses(uint32_t classes);
  /// See KeyEvents::set_remote.
  void SetRemoteListeners(RemoteListeners* remote);
  /// Whether anybody may receive an event when a key or session expires.
  [[nodiscard]] bool HasExpiryListeners() const;

  // For the transactions family.

  [[nodiscard]] WatchTable& watches();
  /// Executes the client's queue as one record, writes the reply of `exec`, and ends MULTI.
  void ExecuteQueue(ClientState& client, const Command& exec, Reply& reply);
  /// Calls `change`, which gives this server another role. No record may be open then. So within a
  /// transaction, the commands before and after it have a record each.
  [[nodiscard]] Result<void> ChangeRole(const ClientState& client,
                                        FunctionRef<Result<void>()> change);

  // For the scripting family.

  [[nodiscard]] ScriptEngine& scripts();
  /// Runs a script and writes its reply. All its changes are one record.
  ///   errors  the script may not run at this time, or not in this way
  [[nodiscard]] Result<void> RunScript(CommandContext& ctx, const ScriptCall& call, Reply& reply);
  /// Ends the slow script that is under way.
  ///   errors  there is none, or it has changed something
  [[nodiscard]] Result<void> KillScript();
  struct ScriptFigures {
    size_t lua_bytes = 0;
    size_t text_bytes = 0;
    size_t scripts = 0;
  };
  [[nodiscard]] ScriptFigures script_figures() const;

  [[nodiscard]] CommandMeter& meter();
  [[nodiscard]] const CommandMeter& meter() const;
  [[nodiscard]] ShardForecast& forecast() { return meter().forecast(); }
  /// CONFIG RESETSTAT: resets the meter, the counters of lookups, and those of each command.
  void ResetStats();

  /// The monotonic time at which the last command ended. Costs no system call.
  [[nodiscard]] int64_t LastReadingUs() const;
  /// Reads the wall clock. A script may wait for it to advance.
  [[nodiscard]] int64_t WallUs() const;

  [[nodiscard]] const Registry& registry() const;
  [[nodiscard]] Shard& shard();
  [[nodiscard]] ShardRows& rows();
  [[nodiscard]] LookupCounters& lookups();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace cloakroom
