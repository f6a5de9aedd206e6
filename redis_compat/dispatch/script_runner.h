#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/command/login_age.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/dispatch/ack_demand.h"
#include "redis_compat/dispatch/command_gate.h"
#include "redis_compat/dispatch/command_meter.h"
#include "redis_compat/dispatch/key_limit.h"
#include "redis_compat/events/audit_log.h"
#include "redis_compat/events/pubsub.h"
#include "redis_compat/script/fiber.h"
#include "redis_compat/script/script_engine.h"

namespace cloakroom {

/// Runs Lua scripts. The Executor creates it on first use.
///
/// A command that may run scripts runs on a fiber. After busy-reply-threshold it pauses
/// periodically, and the server answers other clients with BUSY. In a cluster it also pauses
/// before that, so that the server can renew its lease. While a script is paused, nothing else may
/// use the shard, and the shard's time stands still.
class ScriptRunner final : private ScriptHost {
 public:
  /// The components that the runner shares with the Executor.
  struct Parts {
    const Registry& registry;
    Shard& shard;
    ServerControl& server;
    Clock& clock;
    PubSub& pubsub;
    const CommandGate& gate;
    AckDemand& acks;
    CommandMeter& meter;
    AuditLog& audit;
  };
  /// Runs the handler of a command, commits or drops its batch, and appends its reply to `out`.
  ///   first_key  the first key with its hash, if known
  using CallHandler = std::function<void(ClientState& client, Args args, const Command& command,
                                         const KeyRef& first_key, std::string& out)>;

  ScriptRunner(const Parts& parts, CallHandler call, const ScriptEngine::Options& options);

  [[nodiscard]] ScriptEngine& engine() { return engine_; }
  [[nodiscard]] const ScriptEngine& engine() const { return engine_; }

  /// Runs a script for EVAL, EVALSHA or their _RO variants. All its changes become one record.
  ///   errors  the script is not allowed in the current state or with this call
  [[nodiscard]] Result<void> Run(CommandContext& ctx, const ScriptCall& call, Reply& reply);

  /// Runs `command`, which may run scripts, on the fiber. Copies `args`, because the command may
  /// outlive them.
  ///   first_key  the script's first key, if already hashed
  ///   returns    whether the command has ended; if not, the caller must call Resume later
  [[nodiscard]] bool Begin(ClientState& client, Args args, const Command& command,
                           const KeyRef& first_key, int64_t began_us);
  [[nodiscard]] bool Resume() { return fiber_.Resume(); }
  [[nodiscard]] bool busy() const { return fiber_.paused(); }
  /// Whether the command on the fiber has taken longer than busy-reply-threshold.
  [[nodiscard]] bool slow() const { return told_; }
  [[nodiscard]] int64_t began_us() const { return began_us_; }
  /// Appends the reply of the command on the fiber to `out`, and clears it.
  void MoveOutputTo(std::string& out);
  /// The client that has sent the command on the fiber. It must exist until the command has ended.
  [[nodiscard]] ClientState& caller() { return *caller_; }
  [[nodiscard]] const Command& command() const { return *command_; }

  /// Whether the script's reply is an error from one of its commands, which is already counted.
  [[nodiscard]] bool ReplyWasCounted() const {
    return script_ != nullptr && failed_ && engine_.error_was_counted();
  }

  /// SCRIPT KILL.
  ///   errors  no slow script is running, or it has already written
  [[nodiscard]] Result<void> Kill();

  /// Evicts if memory is over a limit, and decides whether the next script, or all scripts of the
  /// next transaction, may add data. Later, only a session's write evicts, and only unused
  /// sessions.
  void FreeMemory();
  /// Called when EXEC opens its record. Its scripts share one limit for their changes.
  void BeginTransaction() { built_bytes_ = 0; }
  /// Whether `client` is the internal client that issues the commands of scripts.
  [[nodiscard]] bool Is(const ClientState& client) const { return &client == &client_; }
  /// Buffers the MONITOR line of a script's command, because the script's own line comes first.
  void Monitor(std::string_view line) { monitored_ += line; }
  [[nodiscard]] std::string TakeMonitored() { return std::exchange(monitored_, {}); }
  /// Whether the arguments of the script, or of the commands that it calls, may contain secrets.
  [[nodiscard]] bool MayHaveSecrets();
  /// The running script's KEYS, only at the first call. Empty if they may be session tokens.
  [[nodiscard]] std::span<const std::string_view> TakeDeclaredKeys() {
    return MayHaveSecrets() ? keys_.first(0) : std::exchange(keys_, {});
  }
  /// Whether the script has called commands and has not failed. Otherwise its arguments may hold a
  /// token for a command that it never reached.
  [[nodiscard]] bool has_succeeded() const { return calls_ && !failed_; }
  [[nodiscard]] bool has_written() const { return writes_; }
  /// Releases the script's arguments, when the command that ran it ends.
  void EndCall() { script_ = nullptr; }

 private:
  friend class Executor;
  /// Commits the batch of a command of the script into the script's record, as Shard::Commit does.
  [[nodiscard]] uint64_t Commit(WriteBatch& batch);

  // The implementation of ScriptHost.
  [[nodiscard]] size_t CallFromScript(std::span<const std::string_view> argv, size_t args_bytes,
                                      int protocol, size_t free_bytes, std::string& out) override;
  [[nodiscard]] std::optional<bool> MayCall(std::span<const std::string_view> argv) const override;
  void LogFromScript(int level, std::string_view line) override;
  [[nodiscard]] bool LetOthersRun() override;
  void CountError(std::string_view reply) override;

  [[nodiscard]] int64_t NextPause(int64_t now_us) const;
  [[nodiscard]] std::optional<Error> Refusal(const ClientState& client, const ScriptCall& call);
  [[nodiscard]] std::optional<Error> CallRefusal(Args args, size_t args_bytes,
                                                 const Command* command, size_t free_bytes);
  [[nodiscard]] std::optional<Error> SlotRefusal(Args args, const CommandSpec& spec);
  [[nodiscard]] bool AwaitsSlots(const ClientState& client, const ScriptCall& call) const;
  [[nodiscard]] Result<void> AwaitLogSpace(ClientState& client, const ScriptCall& call);
  [[nodiscard]] KeyRef FirstKey(const CommandSpec& spec, Args args);

  const Parts parts_;
  const CallHandler call_;
  ScriptEngine engine_;
  ClientState client_;  // the internal client that runs a script's commands

  // State of the running script.
  bool in_exec_ = false;                   // the script runs inside EXEC's open record
  std::optional<uint32_t> slot_;           // the slot of the script's keys
  bool crosses_slots_ = false;             // each command may use a different slot of this shard
  std::optional<uint32_t> declared_slot_;  // the slot of KEYS, by which the script is routed
  bool knows_local_keys_ = false;          // a command such as SCAN has named keys of this shard
  bool reads_only_ = false;
  bool allows_oom_ = false;
  bool lacks_memory_ = false;      // as of FreeMemory
  bool lacks_key_memory_ = false;  // likewise
  bool refuses_keys_ = false;      // maxmemory-keys applies to the script's first write
  bool writes_ = false;            // the script has called a command that may write
  bool record_open_ = false;
  RevokedUsers revoked_users_;
  ScriptGrowth key_growth_;
  size_t built_bytes_ = 0;       // the script's log record plus the data it has added
  size_t unmeasured_bytes_ = 0;  // at most this much data was added since the last measurement
  std::optional<size_t> measured_bytes_;  // the data size at the last measurement, if any
  bool killed_ = false;
  bool calls_ = false;                 // the script has called a command
  bool calls_secret_command_ = false;  // the script has called a secret or unknown command
  bool failed_ = false;
  const Script* script_ = nullptr;  // nullptr if the script was refused
  std::span<const std::string_view> keys_;
  std::span<const std::string_view> arguments_;
  std::optional<bool> names_sessions_;  // the cached result for MayHaveSecrets
  std::string monitored_;
  std::vector<size_t> key_args_;  // scratch buffer for key indexes
  std::string known_key_;
  Position known_position_;  // the position of known_key_

  // State of the command that runs on the fiber.
  Fiber fiber_;
  ClientState* caller_ = nullptr;
  const Command* command_ = nullptr;
  std::string bytes_;
  std::vector<std::string_view> args_;
  std::string output_;
  int64_t began_us_ = 0;
  int64_t slow_us_ = 0;   // when busy-reply-threshold is over
  int64_t pause_us_ = 0;  // when the script pauses next
  bool told_ = false;     // whether the slow-script warning has been logged
};

}  // namespace cloakroom
