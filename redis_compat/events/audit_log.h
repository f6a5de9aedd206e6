#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/client_state.h"
#include "redis_compat/command/registry.h"
#include "redis_compat/events/audit_event.h"
#include "store/env/line_sink.h"
#include "store/sessions/event_observer.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// What an operator must know after going back to an earlier state.
inline constexpr std::string_view kRollbackWarning =
    "Later changes are gone: users who were blocked since then can log in again, and logouts are "
    "undone. `cloakroom-cli audit --event block` lists the blocks to repeat";

/// Records who did what. Administrative commands and blocks always go to the server's log. With a
/// sink (`audit-log`), they and the events of sessions also go there as JSON lines, whose format
/// is in docs/audit-log.md.
class AuditLog {
 public:
  struct Line {
    AuditEvent event{};
    std::string_view ns{};
    std::string_view user{};
    std::string_view handle{};
    std::string_view address{};
    std::string_view reason{};
    std::string_view account{};
    std::string_view client{};
    std::string_view command{};
    TimeMs span_ms = 0;  // of a block; 0: until it is lifted
    std::string_view detail{};
    std::string_view acting_as{};
  };

  explicit AuditLog(const Shard& shard) : shard_(shard) {}
  ~AuditLog();
  AuditLog(const AuditLog&) = delete;
  AuditLog& operator=(const AuditLog&) = delete;

  /// `sink` must outlive this object.
  void Open(LineSink& sink);
  [[nodiscard]] bool is_open() const { return sink_ != nullptr; }
  /// Passes the buffered lines to the sink. Call it about ten times a second.
  void Flush();
  [[nodiscard]] LineSink::Losses losses() const {
    return is_open() ? sink_->losses() : LineSink::Losses();
  }

  // One run of a handler. The executor calls BeginRun and EndRun if Concerns is true.

  [[nodiscard]] bool Concerns(const CommandSpec& spec) const { return (spec.flags & flags_) != 0; }
  /// `args` must stay valid until EndRun.
  void BeginRun(const ClientState& client, const CommandSpec& spec, Args args);
  /// `reply` is ignored if the command was suspended.
  void EndRun(const ClientState& client, std::string_view reply);
  /// Whose handler is running. Empty if there is no sink.
  [[nodiscard]] const Actor& actor() const { return actor_; }

  /// Records `line` about a user if the handler succeeds. Its views must stay valid until EndRun.
  void ExpectSuccess(const Line& line) { expected_ = line; }
  /// Records the logins of a command, or of the queue of EXEC, that gets OOM without being run.
  void RecordNoMemory(const ClientState& client, const CommandSpec& spec, Args args);

  // Administrative commands. A client has at most one, which may wait for other nodes.

  /// Does nothing unless the command is administrative. Repeating the call has no effect.
  void BeginCommand(const ClientState& client, const Command& command, Args args);
  /// Replaces the arguments of the client's command by `shown`, which hides fewer than SLOWLOG.
  void ShowArguments(const ClientState& client, Args shown);
  /// Records the client's command, if it has one, with the outcome in `reply`.
  void EndCommand(uint64_t client, std::string_view reply);
  /// Like EndCommand, for a client that has left. Its command may still take effect.
  void AbandonCommand(uint64_t client) { EndCommand(client, "-UNCERTAIN "); }
  /// Records a successful command whose row has kAuditedByHandler. `shown` must have no secrets.
  void RecordCommand(const ClientState& client, Args shown);

  /// Records that the server has started from an earlier state, which `options` have selected.
  void RecordRollback(const std::vector<std::string>& options);

  void RecordLogin(const LoginEvent& event);
  /// Records that the running command has changed a session without its token, or its history
  /// record. `line` needs no handle, account and client.
  void RecordChange(Line line, const SessionHandle& handle);

 private:
  struct RunningCommand {
    const Command* command = nullptr;
    Actor actor;
    std::string ns;
    std::string text;
  };

  void Record(const RunningCommand& command, std::string_view error);
  void RecordRefusedLogin(const ClientState& client, const CommandSpec& spec, Args args,
                          std::string_view error);
  void Append(const Line& line);
  void AppendTime();

  const Shard& shard_;
  LineSink* sink_ = nullptr;
  uint64_t flags_ = kAudited | kAuditedByHandler;  // of the commands that concern this log
  Actor actor_;
  const CommandSpec* running_ = nullptr;  // set only if there is a sink
  Args running_args_;
  std::optional<Line> expected_;                 // see ExpectSuccess
  std::map<uint64_t, RunningCommand> commands_;  // by client
  std::string lines_;
  uint64_t reported_losses_ = 0;
  TimeMs time_ = -1;  // the wall-clock time of time_text_
  std::string time_text_;
};

}  // namespace cloakroom
