#include "redis_compat/dispatch/dispatcher.h"

#include <utility>

#include "redis_compat/dispatch/capacity.h"
#include "redis_compat/dispatch/locked_keys.h"
#include "redis_compat/dispatch/redirection.h"
#include "redis_compat/dispatch/reply_memory.h"
#include "redis_compat/dispatch/script_runner.h"
#include "redis_compat/dispatch/unknown_command.h"
#include "redis_compat/tracking/tracking.h"
#include "store/base/hash.h"
#include "store/base/inject_bug.h"
#include "store/cluster/rows/shard_rows.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

/// Defers Pub/Sub messages to a client until its running command has ended.
class RunningCommand {
 public:
  RunningCommand(PubSub& pubsub, const ClientState& client, std::string& out)
      : pubsub_(pubsub), out_(out) {
    pubsub_.BeginCommand(client);
  }
  ~RunningCommand() {
    if (!goes_on_) pubsub_.EndCommand(out_);
  }
  /// Called when the command has paused instead of ending.
  void GoesOn() { goes_on_ = true; }
  RunningCommand(const RunningCommand&) = delete;
  RunningCommand& operator=(const RunningCommand&) = delete;

 private:
  PubSub& pubsub_;
  std::string& out_;
  bool goes_on_ = false;
};

bool MayRunScripts(const ClientState& client, const Command& command) {
  return (command.spec->flags & kRunsScripts) != 0 ||
         ((command.spec->flags & kRunsQueue) != 0 && client.multi.queue.AnyHas(kRunsScripts));
}

constexpr TimeMs kScriptRetryMs = 2;

Dispatcher::Outcome Postpone(ClientState& client, const WaitReason& reason) {
  client.wait.reason = reason;
  return {.postponed = true};
}

/// Whether a command may run during a busy script. The commands with which a forwarding node sets
/// up tracking may, because that node expects no error.
bool RunsWhileBusy(const ClientState& client, const Command& command) {
  return (command.spec->flags & kAllowBusy) != 0 ||
         (client.origin.is_forwarded &&
          (command.full_name == "client|tracking" || command.full_name == "client|caching"));
}

bool UsesData(const Command* command) {
  return command != nullptr &&
         (NeedsPrimary(*command->spec) || (command->spec->flags & kRunsQueue) != 0);
}

/// Writes the frame of a reply that is a stored value, unless an error or another run of the
/// handler has replaced that reply.
void FrameValue(Executor::StoredReply& reply, const ClientState& client, size_t start,
                std::string& out) {
  if (out.size() != start || client.wait.suspended() ||
      client.options.reply_mode != ReplyMode::kOn) {
    reply = {};
    return;
  }
  out.append("$").append(std::to_string(reply.value.bytes.size())).append("\r\n");
  reply.at = out.size();
  out += "\r\n";
}

}  // namespace

Dispatcher::Dispatcher(const Registry& registry, Shard& shard, ServerControl& server, Clock& clock,
                       Random& random)
    : shard_(shard),
      server_(server),
      services_(shard, server, clock),
      executor_(registry, services_, server, random) {}

Dispatcher::~Dispatcher() = default;

Dispatcher::Prepared Dispatcher::Prepare(const ClientState& client, Args args) {
  executor_.InterruptTiming();
  Prepared prepared;
  prepared.command = registry().Resolve(args);
  prepared.db = client.db;
  if (prepared.command == nullptr) [[unlikely]] {
    if (client.origin.is_forwarded && IsSentByNodes(args[0]))
      prepared.command = registry().ResolveOriginal(args);
    return prepared;
  }
  if (client.multi.is_open) return prepared;
  const CommandSpec& spec = *prepared.command->spec;
  const size_t at = FirstKeyAt(spec, args);
  if (at == 0) return prepared;
  const std::string_view first = args[at];
  const Keyspace& keys = std::as_const(shard_).keys();
  if ((spec.flags & kSessionKeys) == 0) {
    prepared.first_key = keys.Ref(first);
    return prepared;
  }
  if (spec.row_key != nullptr) {
    if (!ArityFits(spec.arity, args.size())) return prepared;
    const RowKey row = spec.row_key(args);
    Position position = keys.Ref(row.bytes).position;
    // Tables ignore the bit that marks a friend slot, so the position still finds the row.
    position.slot = static_cast<uint16_t>(SlotIn(row.db, position.slot));
    prepared.first_key = {first, position};
    prepared.db = row.db;
  } else if (spec.token_key != nullptr) {
    prepared.first_token = spec.token_key(first);
    prepared.has_token = true;
    prepared.first_key = {first, prepared.first_token.position()};
  } else {
    prepared.first_key = {first, Position{SlotOf(first), 0}};
  }
  prepared.of_user = (spec.flags & kUserSessions) != 0;
  return prepared;
}

void Dispatcher::PrefetchBucket(const Prepared& prepared) const {
  const Keyspace& keys = std::as_const(shard_).keys();
  const Position& position = prepared.first_key.position;
  if (prepared.has_token) keys.sessions().PrefetchBucket(prepared.first_token);
  if (prepared.of_user) keys.sessions().users().index().PrefetchBucket(position.slot);
  if (prepared.OfDatabase()) keys.PrefetchBucket(prepared.db, position);
}

void Dispatcher::PrefetchEntry(const Prepared& prepared) const {
  const Keyspace& keys = std::as_const(shard_).keys();
  const Position& position = prepared.first_key.position;
  if (prepared.has_token) keys.sessions().PrefetchEntry(prepared.first_token);
  if (prepared.of_user) keys.sessions().users().index().PrefetchEntry(position.slot);
  if (prepared.OfDatabase()) keys.PrefetchEntry(prepared.db, position);
}

Dispatcher::Outcome Dispatcher::Execute(ClientState& client, Args args, const Prepared& prepared,
                                        std::string& out) {
  RunningCommand running(services_.pubsub(), client, out);
  const size_t start = out.size();
  const uint64_t newest = shard_.last_change();
  const Command* command = prepared.command;
  executor_.acks().Reset();
  std::optional<Error> refusal = gate().Refusal(client, args, command);
  if (shard_.budgets().limited() && !refusal) {
    shard_.evictor().ProtectOnly(prepared.first_key.position);
    (void)executor_.StartTiming();  // eviction time counts towards the command's duration
    if (shard_.budget().IsOver() || shard_.budgets().keys.IsOver())
      refusal = MemoryRefusal(shard_, server_, client, *command->spec, args);
  }
  // A command that another shard has answered only reports its outcome, which needs no role.
  if (refusal && services_.rows().outgoing().HasOutcome(client.id)) [[unlikely]]
    refusal.reset();
  if (!refusal && services_.rows().outgoing().any()) [[unlikely]] {
    Result<bool> waits = AwaitLockedKeys(services_.rows().outgoing(), client, *command, args);
    if (waits && *waits) return Postpone(client, await::RemoteCall{client.id});
    if (!waits) refusal = std::move(waits).error();
  }
  if (client.wait.suspended()) [[unlikely]] {
    const await::Capacity* const awaited = client.wait.capacity();
    if (!refusal && awaited != nullptr && MustKeepWaiting(shard_, server_, *awaited)) {
      executor_.StopTiming();
      return {.postponed = true};
    }
    if (!refusal && std::holds_alternative<await::ReplyMemory>(client.wait.reason)) {
      Result<bool> waits = AwaitReplyMemory(executor_.buffers(), client, shard_.steady());
      if (waits && *waits) return {.postponed = true};
      if (!waits) refusal = std::move(waits).error();
    }
    if (refusal) executor_.Abandon(client);
    client.wait.reason = {};
  }
  if (!refusal && Postpones(client, args, *command)) [[unlikely]]
    return Postpone(client, await::Event::kUnpaused);
  const bool runs = !refusal && (!client.multi.is_open || (command->spec->flags & kNotQueued) != 0);
  const bool runs_scripts = runs && MayRunScripts(client, *command);
  if (runs_scripts && server_.cluster != nullptr && !client.wait.has_call() &&
      server_.cluster->DelaysScripts()) [[unlikely]] {
    client.wait.until_ms = shard().steady() + kScriptRetryMs;
    return Postpone(client, await::Timeout{});
  }
  began_reading_us_ = executor_.StartTiming();
  client.reply.budget = SIZE_MAX;
  if (BufferBudget& buffers = executor_.buffers(); buffers.limited() && !refusal) {
    const bool can_wait = (command->spec->flags & (kRunsQueue | kRunsScripts)) == 0;
    client.reply.budget =
        start + (can_wait ? buffers.ReplyBytesMax(client) : buffers.BurstReplyBytesMax(client));
  }

  ++client.usage.commands;
  client.usage.last_active_ms = shard_.steady();
  if (client.options.reply_mode == ReplyMode::kSkipNext) [[unlikely]]
    client.options.reply_mode = ReplyMode::kSkip;
  if (command != nullptr) client.RecordCommand(command->full_name);

  if (runs) [[likely]] {
    if (!runs_scripts) [[likely]] {
      executor_.Call(client, args, *command, prepared.first_key, prepared.token(), out);
    } else if (executor_.scripts().Begin(client, args, *command, prepared.first_key,
                                         began_reading_us_)) {
      TakeScriptReply(out);
    } else {
      newest_before_script_ = newest;
      running.GoesOn();
      return {.busy = true};
    }
  } else {
    if (refusal && refusal->code == Code::kNoMemory)
      services_.audit().RecordNoMemory(client, *command->spec, args);
    if (refusal)
      executor_.Refuse(client, command, std::move(*refusal), out);
    else
      Queue(client, args, *command, out);
    executor_.StopTiming();
  }
  return OutcomeOf(client, command, newest, start, out);
}

bool Dispatcher::Postpones(const ClientState& client, Args args, const Command& command) const {
  const PauseMode mode = server_.clients.paused();
  if (mode == PauseMode::kOff) [[likely]]
    return false;
  if (mode == PauseMode::kAll) return true;
  if ((command.spec->flags & kRunsScripts) != 0 && ScriptOnlyReads(args)) return false;
  return CommandGate::AnyOf(client, args, command, [](const CommandSpec& spec, size_t arg_count) {
    return Writes(spec, arg_count) || (spec.flags & kMayReplicate) != 0;
  });
}

bool Dispatcher::ScriptOnlyReads(Args args) const {
  const ScriptRunner* const scripts = executor_.started_scripts();
  const Script* const known = scripts == nullptr ? nullptr : scripts->engine().Find(args[1]);
  const Result<Shebang> shebang = known != nullptr ? known->shebang : ReadShebang(args[1]);
  return shebang && shebang->Has(Shebang::kNoWrites);
}

void Dispatcher::Queue(ClientState& client, Args args, const Command& command, std::string& out) {
  // Another node may forward a command that is renamed only on this node, where EXEC would not find
  // it.
  if (client.origin.is_forwarded && registry().Resolve(args) == nullptr)
    return executor_.Refuse(client, nullptr, UnknownCommand(registry(), args), out);
  if (client.multi.is_dropped)
    return executor_.Refuse(client, &command,
                            {Code::kNoMemory, "transaction is larger than the available memory"},
                            out);
  // Do not queue commands for a transaction that EXEC will abort.
  if (!client.multi.is_broken && !client.multi.watch_dirty)
    client.multi.queue.Add(command, args, client.received_ms);
  out.append("+QUEUED\r\n");
}

/// Returns the outcome of a command that has finished or is suspended.
///   newest  the newest change before the command
///   start   the offset of the command's reply in `out`
Dispatcher::Outcome Dispatcher::OutcomeOf(ClientState& client, const Command* command,
                                          uint64_t newest, size_t start, std::string& out) {
  if (executor_.stored_reply().value.owner != nullptr) [[unlikely]]
    FrameValue(executor_.stored_reply(), client, start, out);
  // A suspended command runs again, so CLIENT REPLY SKIP still applies to it.
  if (client.wait.suspended()) [[unlikely]]
    return {.postponed = true};
  client.wait.End();
  if (command != nullptr &&
      ((command->spec->flags & kTableCommand) != 0 || command->spec->routing.sends_value()))
    services_.rows().EndCommand(client.id);
  if (client.options.reply_mode != ReplyMode::kOn) [[unlikely]] {
    out.resize(start);
    executor_.acks().ForgetAwaited();
    client.reply.is_cut = false;
    out += services_.pubsub().placed();
    if (client.options.reply_mode == ReplyMode::kSkip) client.options.reply_mode = ReplyMode::kOn;
  }
  if (services_.tracking().active()) [[unlikely]]
    services_.tracking().EndCommand(client, command, out);
  // A read's reply does not wait for the read's own side effects, such as extending a session.
  const bool reads = command != nullptr && (command->spec->flags & kReadonly) != 0;
  uint64_t depends_on = reads ? newest : shard_.last_change();
  AckLevel level = shard_.durability().promised();
  bool awaits = false;
  if (executor_.acks().asks()) [[unlikely]] {
    awaits = !executor_.acks().awaited().empty();
    level = executor_.acks().Level(level);
    depends_on = shard_.last_change();  // a read may have ended a session for token reuse
    if (level == AckLevel::kDisk || level == AckLevel::kSafe)
      shard_.durability().NeedDisk(shard_.last_change(), executor_.acks().sync_for());
  } else if (!UsesData(command) && newest == shard_.last_change()) {
    // Commands such as AUTH and INFO must work while the disk hangs, so their replies wait only for
    // the client's own writes.
    depends_on = shard_.following() ? 0 : std::min(newest, client.reply.written);
  } else if (depends_on == newest) {
    level = shard_.durability().ReadLevel();
  }
  return {.depends_on = depends_on,
          .level = level,
          .duration_us = executor_.last_reading_us() - began_reading_us_,
          .awaits_replicas = awaits};
}

/// Moves the reply of the command on the fiber to its client's output.
void Dispatcher::TakeScriptReply(std::string& out) {
  const size_t start = out.size();
  executor_.started_scripts()->MoveOutputTo(out);
  executor_.acks().Shift(0, start);
}

std::optional<Dispatcher::Outcome> Dispatcher::ContinueScript(std::string& out) {
  ScriptRunner& scripts = *executor_.started_scripts();
  if (!scripts.Resume()) return std::nullopt;
  const size_t start = out.size();
  TakeScriptReply(out);
  Outcome outcome =
      OutcomeOf(scripts.caller(), &scripts.command(), newest_before_script_, start, out);
  services_.pubsub().EndCommand(out);
  return outcome;
}

void Dispatcher::ExecuteWhileBusy(ClientState& client, Args args, const Prepared& prepared,
                                  std::string& out) {
  const size_t start = out.size();
  const Command* const command = prepared.command;
  std::optional<Error> refusal = gate().Refusal(client, args, command);
  if (!refusal && !RunsWhileBusy(client, *command)) refusal = Error{Code::kBusy, ""};
  ++client.usage.commands;
  // Replies during a busy script are short, so they need no size limit.
  client.reply.bytes_max = client.reply.budget = SIZE_MAX;
  if (client.options.reply_mode == ReplyMode::kSkipNext)
    client.options.reply_mode = ReplyMode::kSkip;
  if (command != nullptr) client.RecordCommand(command->full_name);
  if (refusal) {
    client.wait.End();
    executor_.Refuse(client, command, *std::move(refusal), out);
  } else if (client.multi.is_open && (command->spec->flags & kNotQueued) == 0) {
    Queue(client, args, *command, out);
  } else {
    // Set the paused script's AckDemand aside, so that this command does not change it.
    AckDemand of_script = std::exchange(executor_.acks(), {});
    executor_.Call(client, args, *command, prepared.first_key, prepared.token(), out);
    executor_.acks() = std::move(of_script);
  }
  Tracking::EndCaching(client, command);
  if (client.options.reply_mode == ReplyMode::kOn) return;
  out.resize(start);
  if (client.options.reply_mode == ReplyMode::kSkip) client.options.reply_mode = ReplyMode::kOn;
}

void Dispatcher::RefuseDiscarded(ClientState& client, std::string& out) {
  const size_t start = out.size();
  executor_.Refuse(client, nullptr,
                   {Code::kNoMemory, "request is larger than the available memory"}, out);
  if (client.options.reply_mode == ReplyMode::kOn) return;
  out.resize(start);
  if (client.options.reply_mode != ReplyMode::kOff) client.options.reply_mode = ReplyMode::kOn;
}

bool Dispatcher::busy() const {
  return executor_.started_scripts() != nullptr && executor_.started_scripts()->busy();
}

bool Dispatcher::answers_while_busy() const { return executor_.started_scripts()->slow(); }

}  // namespace cloakroom
