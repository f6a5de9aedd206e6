#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "redis_compat/command/context.h"
#include "redis_compat/dispatch/ack_demand.h"
#include "redis_compat/dispatch/buffer_budget.h"
#include "redis_compat/dispatch/command_gate.h"
#include "redis_compat/dispatch/command_meter.h"
#include "redis_compat/dispatch/services.h"
#include "redis_compat/dispatch/sessions/first_uses.h"
#include "redis_compat/dispatch/sessions/proof_limiter.h"
#include "redis_compat/dispatch/transactions.h"
#include "store/table/shared_value.h"

namespace cloakroom {

class ScriptRunner;

/// Runs handlers and commits their batches on success. Handlers reach it through their context, so
/// it never exposes the shard.
class Executor {
 public:
  Executor(const Registry& registry, Services& services, ServerControl& server, Random& random);
  ~Executor();

  /// Runs a handler and appends its reply to `out`. EXEC and scripts call this recursively.
  void Call(ClientState& client, Args args, const Command& command, const KeyRef& first_key,
            const SessionKey* first_token, std::string& out);
  /// Replies with `error` without running the command. `command` is nullptr if it is unknown.
  void Refuse(ClientState& client, const Command* command, Error error, std::string& out);
  /// Executes a command from an upstream Redis, without a reply and without the checks for clients
  /// (authentication, role, memory, pause). The shard's time must be frozen, so that every key
  /// that is live in Redis is live here.
  ///   command         the write command that `args` name
  ///   first_key       one of the arguments with its hash, if known
  ///   wall_offset_ms  Redis's wall clock minus store time
  ///   errors          wrong number of arguments, or the handler's error; nothing is changed
  [[nodiscard]] Result<void> ExecuteForPrimary(ClientState& client, Args args,
                                               const Command& command, const KeyRef& first_key,
                                               TimeMs wall_offset_ms);
  /// Undoes a login whose client gets an error instead of the token. Call it between commands, on
  /// a shard that accepts writes. Returns the record's number, or 0 if there was nothing to undo.
  uint64_t UndoLogin(const UndeliveredToken& undelivered);

  /// Reserves memory and log space for a transaction. See capacity.h.
  [[nodiscard]] Result<void> EnsureQueueFits(const CommandContext& ctx);
  /// Executes the client's queue as one record, writes the reply of `exec`, and ends MULTI.
  void ExecuteQueue(ClientState& client, const Command& exec, Reply& reply);
  /// Drops a client's watches and its MULTI queue.
  void Forget(ClientState& client) { transactions_.Forget(client); }
  /// Drops a client's watches, MULTI queue, subscriptions and tracking, at RESET or disconnect.
  void Leave(ClientState& client);
  /// Releases what a suspended command holds in other shards, when its handler will not rerun.
  void Abandon(const ClientState& client);
  /// CONFIG RESETSTAT: resets the counters of the commands and of the process.
  void ResetStats();
  /// For test mode: see Shard::Reset. The calling handler must not read the keyspace afterwards.
  void ResetState() { shard_.Reset(); }
  /// Advances the store's clock, in test mode.
  void AdvanceTime(TimeMs span_ms) {
    shard_.clock().Advance(span_ms);
    proofs_ = {};
  }
  /// Asks for a sync of the log up to `record`.
  void RequestSync(uint64_t record) { shard_.durability().NeedDisk(record); }

  /// Starts Lua on first use.
  [[nodiscard]] ScriptRunner& scripts();
  /// Returns nullptr if Lua has not been started.
  [[nodiscard]] ScriptRunner* started_scripts() const { return scripts_.get(); }
  struct ScriptFigures {
    size_t lua_bytes = 0;
    size_t text_bytes = 0;
    size_t scripts = 0;
    uint64_t evictions = 0;
  };
  [[nodiscard]] ScriptFigures script_figures() const;

  // One reading of the monotonic clock ends a command and starts the next, unless InterruptTiming
  // has reported other work in between.
  int64_t StartTiming() { return std::exchange(chained_, true) ? last_reading_us_ : StopTiming(); }
  int64_t StopTiming() { return last_reading_us_ = clock_.MonotonicUs(); }
  void InterruptTiming() { chained_ = false; }
  [[nodiscard]] int64_t last_reading_us() const { return last_reading_us_; }
  /// Reads the wall clock. A script may wait for it to advance.
  [[nodiscard]] int64_t WallUs() const { return clock_.WallUs(); }

  void set_double_style(DoubleStyle style) { double_style_ = style; }
  /// The secret from which login tokens are derived. See LoginToken.
  void set_login_key(std::string key) { login_key_ = std::move(key); }
  [[nodiscard]] std::string_view login_key() const { return login_key_; }
  /// How many records have been logged that only extend a session because it was read.
  [[nodiscard]] uint64_t read_slides() const { return read_slides_; }
  /// A handler may set `value` instead of writing a reply, which is then this bulk string. The
  /// dispatcher writes its frame, and the connection sends it from where it is stored.
  struct StoredReply {
    SharedBytes value;
    size_t at = 0;  // the offset of its place in the output
  };
  [[nodiscard]] StoredReply& stored_reply() { return stored_reply_; }
  /// What the reply of the current or last command waits for.
  [[nodiscard]] AckDemand& acks() { return acks_; }
  [[nodiscard]] const Registry& registry() const { return registry_; }
  [[nodiscard]] BufferBudget& buffers() { return buffers_; }
  [[nodiscard]] CommandGate& gate() { return gate_; }
  [[nodiscard]] Transactions& transactions() { return transactions_; }
  [[nodiscard]] WatchTable& watches() { return transactions_.watches(); }
  [[nodiscard]] LookupCounters& lookups() { return lookups_; }
  [[nodiscard]] ProofLimiter& proofs() { return proofs_; }
  [[nodiscard]] CommandMeter& meter() { return meter_; }
  [[nodiscard]] ShardForecast& forecast() { return meter_.forecast(); }

 private:
  struct CallState;
  [[nodiscard]] Result<void> RunHandler(const CallState& call, CommandContext& ctx, Reply& reply);
  void CommitOrFail(CallState& call, CommandContext& ctx, const Result<void>& done);
  void Report(const CallState& call, const CommandContext& ctx);
  [[nodiscard]] bool FitsLog(uint32_t batches) const {
    return batch_.empty() || shard_.HasLogSpace(batch_.bytes().size() * batches);
  }
  std::optional<SessionKey> AskForFirstUse(CommandContext& ctx);
  void AskForEarlierUse(const CommandContext& ctx);
  void Commit(CommandContext& ctx, Args args, bool of_script);
  void AskForSafety(const CommandContext& ctx, size_t from, size_t to);
  void BeginAudit(const ClientState& client, const Command& command, Args args);
  void TrackRead(const ClientState& client, const CommandSpec& spec, Args args);
  /// Counts a command for INFO, and reports it to SLOWLOG and MONITOR.
  void Observe(const ClientState& client, uint32_t db, Args args, const Command& command,
               int64_t duration_us);

  const Registry& registry_;
  Shard& shard_;
  ServerControl& server_;
  Clock& clock_;
  Random& random_;
  Services& services_;
  PubSub& pubsub_ = services_.pubsub();
  AuditLog& audit_ = services_.audit();
  KeyEvents& key_events_ = services_.key_events();
  WriteBatch batch_;
  BufferBudget buffers_{shard_.budget()};
  CommandGate gate_;
  Transactions transactions_;
  std::string dropped_;  // the discarded reply of ExecuteForPrimary
  LookupCounters lookups_;
  CommandMeter meter_;
  int64_t last_reading_us_ = 0;
  bool chained_ = false;
  DoubleStyle double_style_ = DoubleStyle::kShort;  // of replies
  StoredReply stored_reply_;
  AckDemand acks_;
  FirstUses first_uses_;
  uint64_t read_slides_ = 0;
  std::string login_key_;
  std::unique_ptr<ScriptRunner> scripts_;
  ProofLimiter proofs_;
};

}  // namespace cloakroom
