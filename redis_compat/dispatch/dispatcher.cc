#include "redis_compat/dispatch/dispatcher.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "redis_compat/command/command_trace.h"
#include "redis_compat/command/error_reply.h"
#include "redis_compat/command/key_events.h"
#include "redis_compat/command/secret_words.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/command/versions.h"
#include "redis_compat/dispatch/ack_demand.h"
#include "redis_compat/dispatch/command_gate.h"
#include "redis_compat/dispatch/command_meter.h"
#include "redis_compat/dispatch/locked_keys.h"
#include "redis_compat/dispatch/queue_probe.h"
#include "redis_compat/dispatch/redirection.h"
#include "redis_compat/dispatch/room.h"
#include "redis_compat/dispatch/script_runner.h"
#include "redis_compat/dispatch/transactions.h"
#include "redis_compat/dispatch/unknown_command.h"
#include "store/base/check.h"
#include "store/base/clear_buffer.h"
#include "store/base/hash.h"
#include "store/cluster/rows/shard_rows.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

/// Keeps messages to the client whose command runs, until the command has ended.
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

// A larger buffer, which a huge value has left, is freed.
constexpr size_t kKeepReplyBytesMax = size_t{1} << 20;

}  // namespace

struct Dispatcher::Impl {
  Impl(Dispatcher& owner, const Registry& commands, Shard& its_shard, ServerControl& its_server,
       Clock& its_clock, Random& its_random);

  Dispatcher& self;
  const Registry& registry;
  Shard& shard;
  ServerControl& server;
  Clock& clock;
  Random& random;
  MemoryBudget& budget;
  PubSub pubsub;
  KeyEvents key_events;
  WriteBatch batch;
  ShardRows rows;
  CommandGate gate;
  Transactions transactions;
  std::string dropped;  // the reply to a command of a primary, which gets none
  LookupCounters lookups;
  CommandMeter meter;
  // One reading of the clock ends a command and starts the next. The first command after a Prepare
  // takes a reading of its own, because other work of the turn lies between.
  int64_t last_reading_us = 0;
  int64_t began_reading_us = 0;  // when the command that Execute was given began
  bool chained = false;
  // The current command, or all commands of an EXEC.
  AckDemand acks;
  bool waits = false;  // whether the handler waits: see CommandContext::waits
  std::string login_key;
  std::unique_ptr<ScriptRunner> scripts;  // nullptr: no script has run yet
  uint64_t newest_before_script = 0;      // last_change() before the command that is paused

  /// Reads the clock for the beginning of a command.
  int64_t Begin() {
    if (!std::exchange(chained, true)) last_reading_us = clock.MonotonicUs();
    return last_reading_us;
  }

  [[nodiscard]] ScriptRunner& Scripts();
  /// Whether `command`, called by `client`, may run a script.
  [[nodiscard]] static bool MayRunScripts(const ClientState& client, const Command& command) {
    return (command.spec->flags & kRunsScripts) != 0 ||
           ((command.spec->flags & kRunsQueue) != 0 && client.queue.AnyHas(kRunsScripts));
  }
  /// Whether the script that EVAL or EVALSHA names declares that it only reads.
  [[nodiscard]] bool ScriptOnlyReads(Args args) const;
  void TakeScriptReply(std::string& out);
  [[nodiscard]] Outcome OutcomeOf(ClientState& client, const Command* command, uint64_t newest,
                                  size_t start, std::string& out);
  [[nodiscard]] bool FitsLog() const {
    return batch.empty() || shard.HasLogRoom(batch.bytes().size());
  }
  void Refuse(ClientState& client, const Command* command, Error error, std::string& out);
  [[nodiscard]] bool Postpones(const ClientState& client, Args args, const Command& command) const;
  void Queue(ClientState& client, Args args, const Command& command, std::string& out);
  void Call(ClientState& client, Args args, const Command& command, const Prepared& prepared,
            std::string& out);
  void Observe(const ClientState& client, uint32_t db, Args args, const Command& command,
               int64_t duration_us);
  void AskForSafety(const CommandContext& ctx, size_t from, size_t to);
  static void SetClock(const CommandContext& ctx, std::string_view key);
  size_t Place(std::string& out, size_t at);
};

Dispatcher::Impl::Impl(Dispatcher& owner, const Registry& commands, Shard& its_shard,
                       ServerControl& its_server, Clock& its_clock, Random& its_random)
    : self(owner),
      registry(commands),
      shard(its_shard),
      server(its_server),
      clock(its_clock),
      random(its_random),
      budget(its_shard.budget()),
      pubsub(its_server, its_shard.keys()),
      key_events(pubsub, its_shard),
      rows(its_clock, its_shard),
      gate(commands, its_shard, rows, its_server),
      transactions(its_shard, its_server, gate),
      meter(its_clock, its_server) {
  rows.set_notify(std::bind_front(PublishValueEvent, std::ref(key_events)));
}

void Dispatcher::Impl::Refuse(ClientState& client, const Command* command, Error error,
                              std::string& out) {
  const size_t start = out.size();
  if (client.in_multi) client.multi_broken = true;
  if (command != nullptr) {
    ++command->stats.rejected;
    if ((command->spec->flags & kRunsQueue) != 0) {
      const bool says_err = error.code == Code::kInvalid;
      error = Error{Code::kExecAbort, "Transaction discarded because of: " +
                                          (says_err ? error.message : ErrorLine(error))};
      self.Forget(client);
    }
  }
  AppendError(out, error);
  meter.CountError(std::string_view(out).substr(start));
}

bool Dispatcher::Impl::Postpones(const ClientState& client, Args args,
                                 const Command& command) const {
  const PauseMode mode = server.clients.paused();
  if (mode == PauseMode::kOff) [[likely]]
    return false;
  if (mode == PauseMode::kAll) return true;
  if ((command.spec->flags & kRunsScripts) != 0 && ScriptOnlyReads(args)) return false;
  return CommandGate::AnyOf(client, args, command, [](const CommandSpec& spec, size_t words) {
    return Writes(spec, words) || (spec.flags & kMayReplicate) != 0;
  });
}

void Dispatcher::Impl::SetClock(const CommandContext& ctx, std::string_view key) {
  if (const Entry* const entry = ctx.FindNoEffects(ctx.Ref(key)))
    entry->set_clock(*ctx.restored_clock);
}

/// Has a reply wait until no failover can bring an ended session back, or lose a row. That holds
/// for a command without effect, too: it may repeat one whose reply was lost.
void Dispatcher::Impl::AskForSafety(const CommandContext& ctx, size_t from, size_t to) {
  const uint64_t flags = ctx.command.spec->flags;
  if ((flags & kWrite) == 0) return;
  if ((flags & kOfRows) != 0) {
    acks.AskFor(AckLevel::kSafe);
    shard.HurryToSafe(shard.last_change());
    if (DeliveryPtr delivery = rows.outbox().TakeDelivery())
      acks.Await(std::move(delivery), kOtherShardMs, from, to);
  } else if (!ctx.ack && shard.replica_acks().commit_index()) {
    acks.AskFor(AckLevel::kReplicas);
    shard.replica_acks().set_awaited(shard.last_change());
  }
}

/// Inserts the messages that are kept for the running command's client into `out`, at `at`. Returns
/// their size.
size_t Dispatcher::Impl::Place(std::string& out, size_t at) {
  const size_t shift = pubsub.Place(out, at);
  acks.Shift(at, shift);
  return shift;
}

// Runs the handler, and commits or drops its batch. EXEC's handler calls this again for each queued
// command. The batch is always empty by then.
void Dispatcher::Impl::Call(ClientState& client, Args args, const Command& command,
                            const Prepared& prepared, std::string& out) {
  const int64_t began_us = Begin();
  const size_t start = out.size();
  const uint32_t db = client.db;  // MONITOR shows SELECT in the old database

  Reply reply(out, client.protocol, client.output_bytes_max);
  CommandContext ctx(shard.keys(), batch, shard.now(), shard.wall_offset_ms(), client, random,
                     server, self, command, lookups, prepared.first_key);
  if (prepared.has_token) ctx.first_token = &prepared.first_token;
  ctx.events = key_events.ListFor(reply);
  acks.ForgetToken();
  const bool was_counted = client.blocking == Blocking::kOnKeys;  // when it began to wait
  Result<void> done = command.spec->handler(ctx, args, reply);
  if (batch.has_sequences() && done) [[unlikely]]
    done = gate.CheckSequences();
  if (budget.limited() && done && !client.in_exec && MayGrow(*command.spec)) [[unlikely]] {
    // The log comes first, because evicted entries are lost even if it has no room.
    if (!FitsLog()) done = MakeRoomInLog(ctx);
    if (done) done = MakeRoomInMemory(ctx, args, reply, start);
  }
  if (done && !FitsLog()) [[unlikely]]
    done = MakeRoomInLog(ctx);
  reply.Flush();
  const bool of_script = scripts != nullptr && scripts->Is(client);
  if (done && !ctx.waits && reply.is_cut()) [[unlikely]] {
    if (of_script)
      done = Fail(Code::kOutOfRange, "the reply of '{}' is larger than script-memory-max",
                  command.full_name);
    else
      client.reply_is_cut = true;
  }
  if (ctx.waits) [[unlikely]] {
    CHECK(done && batch.empty() && !client.in_exec);
    key_events.pending().Clear();
    out.resize(start);
    waits = true;
    last_reading_us = clock.MonotonicUs();
    if (client.blocking == Blocking::kOnKeys && !was_counted)
      Observe(client, db, args, command, last_reading_us - began_us);
    return;
  }
  if (!done) [[unlikely]] {
    batch.Clear();
    out.resize(start);
    if (client.awaits_room()) {
      static_cast<void>(rows.outbox().TakeDelivery());
      key_events.pending().Clear();
      last_reading_us = clock.MonotonicUs();
      return;
    }
    key_events.pending().KeepMisses(start);
    AppendError(out, done.error());
  } else if (!batch.empty()) {
    client.written = of_script ? scripts->Commit(batch) : shard.Commit(batch);
    acks.NoteChange(ctx.ack);
    if (ctx.free_at_once) [[unlikely]]
      shard.keys().SweepDetached();
    if (ctx.restored_clock) [[unlikely]]
      SetClock(ctx, args[static_cast<size_t>(command.spec->keys.first)]);
  }
  if (((command.spec->flags & (kEndsSessions | kOfRows)) != 0 || ctx.ends_login) && done)
      [[unlikely]]
    AskForSafety(ctx, start, out.size());
  if (ctx.awaited != nullptr && done) [[unlikely]]
    acks.Await(*ctx.awaited, shard.durability().promised(), start, out.size());
  // A handler can succeed with an error reply. Its batch is committed then.
  if (out.size() > start && out[start] == '-') [[unlikely]] {
    ++command.stats.failed;
    if ((command.spec->flags & kRunsScripts) == 0 || !scripts->ReplyWasCounted())
      meter.CountError(std::string_view(out).substr(start));
  }
  const size_t shift = pubsub.HasKept() ? Place(out, start) : 0;
  if (ctx.events != nullptr) [[unlikely]]
    key_events.PublishPending(out, shift);

  last_reading_us = clock.MonotonicUs();
  if (!was_counted) Observe(client, db, args, command, last_reading_us - began_us);
  if ((command.spec->flags & kRunsScripts) != 0) [[unlikely]]
    scripts->EndCall();
}

Dispatcher::Dispatcher(const Registry& registry, Shard& shard, ServerControl& server, Clock& clock,
                       Random& random)
    : impl_(std::make_unique<Impl>(*this, registry, shard, server, clock, random)) {}
Dispatcher::~Dispatcher() = default;

Dispatcher::Prepared Dispatcher::Prepare(const ClientState& client, Args args) const {
  impl_->chained = false;
  Prepared prepared;
  prepared.command = impl_->registry.Resolve(args);
  prepared.db = client.db;
  if (prepared.command == nullptr) [[unlikely]] {
    if (client.is_forwarded && IsSentByNodes(args[0]))
      prepared.command = impl_->registry.ResolveOriginal(args);
    return prepared;
  }
  if (client.in_multi) return prepared;
  const CommandSpec& spec = *prepared.command->spec;
  const size_t at = FirstKeyAt(spec, args);
  if (at == 0) return prepared;
  const std::string_view first = args[at];
  const Keyspace& keys = std::as_const(impl_->shard).keys();
  if ((spec.flags & kSessionKeys) == 0) {
    prepared.first_key = keys.Ref(first);
    return prepared;
  }
  if (spec.row_key != nullptr) {
    if (!ArityFits(spec.arity, args.size())) return prepared;
    const RowKey row = spec.row_key(args);
    Position position = keys.Ref(row.bytes).position;
    // A table looks only at the bits of the key slot, so the row is found by its friend slot, too.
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
  const Keyspace& keys = std::as_const(impl_->shard).keys();
  const Position& position = prepared.first_key.position;
  if (prepared.has_token) keys.sessions().PrefetchBucket(prepared.first_token);
  if (prepared.of_user) keys.sessions().users().index().PrefetchBucket(position.slot);
  if (prepared.OfDatabase()) keys.PrefetchBucket(prepared.db, position);
}

void Dispatcher::PrefetchEntry(const Prepared& prepared) const {
  const Keyspace& keys = std::as_const(impl_->shard).keys();
  const Position& position = prepared.first_key.position;
  if (prepared.has_token) keys.sessions().PrefetchEntry(prepared.first_token);
  if (prepared.of_user) keys.sessions().users().index().PrefetchEntry(position.slot);
  if (prepared.OfDatabase()) keys.PrefetchEntry(prepared.db, position);
}

Dispatcher::Outcome Dispatcher::Execute(ClientState& client, Args args, const Prepared& prepared,
                                        std::string& out) {
  Impl& impl = *impl_;
  RunningCommand running(impl.pubsub, client, out);
  const size_t start = out.size();
  const uint64_t newest = impl.shard.last_change();
  const Command* command = prepared.command;
  impl.acks.Reset();
  impl.waits = false;
  std::optional<Error> refusal = impl.gate.Refusal(client, args, command);
  if (impl.budget.limited() && !refusal) [[unlikely]] {
    impl.shard.evictor().ProtectNone();
    impl.shard.evictor().Protect({&prepared.first_key.position, 1});
    (void)impl.Begin();  // the time for evicting counts as the command's
    if (impl.budget.IsOver() && RefusesMemory(impl.shard, impl.server, client, *command->spec))
      refusal = Error{Code::kNoMemory, ""};
  }
  // The other shard has answered, so the client must learn the outcome.
  if (refusal && impl.rows.leaving().HasOutcome(client.id)) [[unlikely]]
    refusal.reset();
  if (!refusal && impl.rows.leaving().any()) [[unlikely]] {
    Result<bool> waits = AwaitLockedKeys(impl.rows.leaving(), client, *command, args);
    if (waits && *waits) {
      // The end of a lock wakes no client that waits for an element.
      if (client.blocking == Blocking::kOnKeys) client.blocking = Blocking::kHeld;
      return {.postponed = true};
    }
    if (!waits) refusal = std::move(waits).error();
  }
  if (refusal) client.EndWait();
  if (client.awaits_room() && MustWaitLongerForRoom(impl.shard, impl.server, client)) [[unlikely]] {
    impl.last_reading_us = impl.clock.MonotonicUs();
    return {.waits_for_room = true};
  }
  if (!refusal && impl.Postpones(client, args, *command)) [[unlikely]]
    return {.postponed = true};
  impl.began_reading_us = impl.Begin();

  ++client.commands;
  client.last_active_ms = impl.shard.steady();
  if (client.reply_mode == ReplyMode::kSkipNext) [[unlikely]]
    client.reply_mode = ReplyMode::kSkip;
  if (command != nullptr) client.last_command = command->full_name;

  if (!refusal && (!client.in_multi || (command->spec->flags & kNotQueued) != 0)) [[likely]] {
    if (!Impl::MayRunScripts(client, *command)) [[likely]] {
      impl.Call(client, args, *command, prepared, out);
    } else if (impl.Scripts().Begin(client, args, *command, prepared.first_key,
                                    impl.began_reading_us)) {
      impl.TakeScriptReply(out);
    } else {
      impl.newest_before_script = newest;
      running.GoesOn();
      return {.busy = true};
    }
  } else {
    if (refusal)
      impl.Refuse(client, command, std::move(*refusal), out);
    else
      impl.Queue(client, args, *command, out);
    impl.last_reading_us = impl.clock.MonotonicUs();
  }
  return impl.OutcomeOf(client, command, newest, start, out);
}

/// The outcome of a command that has ended, or must wait.
///   newest  the newest change before the command
///   start   where its reply begins in `out`
Dispatcher::Outcome Dispatcher::Impl::OutcomeOf(ClientState& client, const Command* command,
                                                uint64_t newest, size_t start, std::string& out) {
  if (waits) [[unlikely]] {
    client.waits = true;
    return {.postponed = true};
  }
  // The command runs again, so CLIENT REPLY SKIP still concerns it.
  if (client.awaits_room()) [[unlikely]]
    return {.waits_for_room = true};
  client.EndWait();
  if (command != nullptr && (command->spec->flags & (kOfRows | kSendsValue)) != 0)
    rows.EndCommand(client.id);
  if (client.reply_mode != ReplyMode::kOn) [[unlikely]] {
    out.resize(start);
    acks.ForgetAwaited();
    client.reply_is_cut = false;
    out += pubsub.placed();
    if (client.reply_mode == ReplyMode::kSkip) client.reply_mode = ReplyMode::kOn;
  }
  // The reply to a read does not depend on what the read records, such as a session's new deadline.
  const bool reads = command != nullptr && (command->spec->flags & kReadonly) != 0;
  AckLevel level = shard.durability().promised();
  bool awaits = false;
  if (acks.asks()) [[unlikely]] {
    awaits = !acks.awaited().empty();
    level = acks.Level(level);
    if (level == AckLevel::kDisk) shard.durability().NeedDisk(shard.last_change());
  }
  return {.depends_on = reads ? newest : shard.last_change(),
          .level = level,
          .duration_us = last_reading_us - began_reading_us,
          .awaits_replicas = awaits};
}

void Dispatcher::set_login_key(std::string key) { impl_->login_key = std::move(key); }
std::string_view Dispatcher::login_key() const { return impl_->login_key; }

void Dispatcher::Leave(ClientState& client) {
  Forget(client);
  impl_->pubsub.Forget(client);
  impl_->rows.EndCommand(client.id);
}

CommandGate& Dispatcher::gate() { return impl_->gate; }
RoleLimits& Dispatcher::role_limits() { return impl_->gate.role_limits(); }
AckDemand& Dispatcher::acks() { return impl_->acks; }
CommandMeter& Dispatcher::meter() { return impl_->meter; }
const CommandMeter& Dispatcher::meter() const { return impl_->meter; }
PubSub& Dispatcher::pubsub() { return impl_->pubsub; }
void Dispatcher::SetEventClasses(uint32_t classes) { impl_->key_events.set_classes(classes); }
void Dispatcher::SetRemoteListeners(RemoteListeners* remote) {
  impl_->key_events.set_remote(remote);
}
bool Dispatcher::HasExpiryListeners() const { return impl_->key_events.HasExpiryListeners(); }

int64_t Dispatcher::LastReadingUs() const { return impl_->last_reading_us; }
int64_t Dispatcher::WallUs() const { return impl_->clock.WallUs(); }
const Registry& Dispatcher::registry() const { return impl_->registry; }
Shard& Dispatcher::shard() { return impl_->shard; }
ShardRows& Dispatcher::rows() { return impl_->rows; }
LookupCounters& Dispatcher::lookups() { return impl_->lookups; }

// Logins that wait for replicas

uint64_t Dispatcher::UndoLogin(const UndeliveredToken& undelivered) {
  Impl& impl = *impl_;
  CHECK(impl.batch.empty() && !impl.shard.following());
  undelivered.verb(std::as_const(impl.shard).keys().sessions(), undelivered.token, impl.shard.now(),
                   impl.batch);
  return impl.batch.empty() ? 0 : impl.shard.Commit(impl.batch);
}

// What INFO, SLOWLOG and MONITOR show of commands

void Dispatcher::Impl::Observe(const ClientState& client, uint32_t db, Args args,
                               const Command& command, int64_t duration_us) {
  if (ShardForecast::Concerns(*command.spec)) meter.forecast().NoteCommand(client, command, args);
  meter.CountCall(command, duration_us);
  const uint64_t flags = command.spec->flags;
  const int64_t threshold_us = server.slow_log.threshold_us();
  const bool is_slow =
      threshold_us >= 0 && duration_us >= threshold_us && (flags & kSkipSlowlog) == 0;
  // Redis shows a script's line although the command is flagged as hidden.
  const bool hidden = (flags & (kSkipMonitor | kAdmin)) != 0 && (flags & kRunsScripts) == 0;
  const bool is_shown = server.clients.HasMonitors() && !hidden;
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
    server.slow_log.Add(MakeSlowLogEntry(client, command, args, shard.wall(), duration_us));
  if (!is_shown) return;
  const std::string line = MonitorLine(client, db, command, args, shard.wall());
  if (by_script) return scripts->Monitor(line);
  server.clients.FeedMonitors(line);
  if (runs_script)
    if (const std::string called = scripts->TakeMonitored(); !called.empty())
      server.clients.FeedMonitors(called);
}

void Dispatcher::ResetStats() {
  impl_->lookups = {};
  impl_->meter.Reset(impl_->shard.keys().counters());
  impl_->shard.evictor().ResetCounters();
  for (const auto& command : impl_->registry.commands()) {
    command->stats = {};
    for (const auto& sub : command->subcommands) sub->stats = {};
  }
}

// The commands of a Redis that this shard follows

Result<void> Dispatcher::ExecuteForPrimary(ClientState& client, Args args, const Command& command,
                                           const KeyRef& first_key, TimeMs ahead_ms) {
  Impl& impl = *impl_;
  const CommandSpec& spec = *command.spec;
  CHECK((spec.flags & kWrite) != 0 && impl.shard.time_held() && impl.batch.empty());
  if (!ArityFits(spec.arity, args.size()))
    return Fail(Code::kInvalid, "wrong number of arguments for '{}' command", command.full_name);
  LookupCounters uncounted;  // the lookup counters are for our own clients
  ClearBuffer(impl.dropped, kKeepReplyBytesMax);
  Reply reply(impl.dropped, client.protocol);
  CommandContext ctx(std::as_const(impl.shard).keys(), impl.batch, impl.shard.newest().time_ms,
                     ahead_ms, client, impl.random, impl.server, *this, command, uncounted,
                     first_key);
  ctx.events = impl.key_events.ListFor(reply);
  Result<void> done = spec.handler(ctx, args, reply);
  CHECK(!ctx.waits);
  impl.meter.CountCall(command, 0);
  if (!done) {
    ++command.stats.failed;
    impl.batch.Clear();
    impl.key_events.pending().Clear();
    return done;
  }
  if (!impl.batch.empty()) impl.shard.Commit(impl.batch);
  if (ctx.restored_clock) Impl::SetClock(ctx, args[static_cast<size_t>(spec.keys.first)]);
  if (ctx.events != nullptr) impl.key_events.PublishPending(impl.dropped, 0);
  return {};
}

// How a command that runs a script begins and ends, and what other clients get meanwhile

ScriptRunner& Dispatcher::Impl::Scripts() {
  if (scripts == nullptr)
    scripts = std::make_unique<ScriptRunner>(
        ScriptRunner::Parts{registry, shard, server, clock, pubsub, gate, acks, meter},
        [this](ClientState& client, Args args, const Command& command, const KeyRef& first_key,
               std::string& out) {
          Prepared prepared;
          prepared.first_key = first_key;
          Call(client, args, command, prepared, out);
        },
        ScriptEngine::Options{.redis_version = kRedisVersion,
                              .memory_bytes_max = server.options.ScriptMemoryMax()});
  scripts->engine().set_memory_bytes_max(server.options.ScriptMemoryMax());
  return *scripts;
}

bool Dispatcher::Impl::ScriptOnlyReads(Args args) const {
  const Script* const known = scripts == nullptr ? nullptr : scripts->engine().Find(args[1]);
  const Result<Shebang> shebang = known != nullptr ? known->shebang : ReadShebang(args[1]);
  return shebang && shebang->Has(Shebang::kNoWrites);
}

/// Moves the reply of the command on the fiber to its client's output.
void Dispatcher::Impl::TakeScriptReply(std::string& out) {
  const size_t start = out.size();
  scripts->MoveOutputTo(out);
  acks.Shift(0, start);
}

bool Dispatcher::busy() const { return impl_->scripts != nullptr && impl_->scripts->busy(); }

bool Dispatcher::answers_while_busy() const { return impl_->scripts->slow(); }

std::optional<Dispatcher::Outcome> Dispatcher::ContinueScript(std::string& out) {
  Impl& impl = *impl_;
  if (!impl.scripts->Resume()) return std::nullopt;
  const size_t start = out.size();
  impl.TakeScriptReply(out);
  Outcome outcome = impl.OutcomeOf(impl.scripts->caller(), &impl.scripts->command(),
                                   impl.newest_before_script, start, out);
  impl.pubsub.EndCommand(out);
  return outcome;
}

void Dispatcher::ExecuteWhileBusy(ClientState& client, Args args, const Prepared& prepared,
                                  std::string& out) {
  Impl& impl = *impl_;
  const size_t start = out.size();
  const Command* const command = prepared.command;
  std::optional<Error> refusal = impl.gate.Refusal(client, args, command);
  if (!refusal && (command->spec->flags & kAllowBusy) == 0) refusal = Error{Code::kBusy, ""};
  ++client.commands;
  client.output_bytes_max = SIZE_MAX;  // the replies of these commands are short
  if (client.reply_mode == ReplyMode::kSkipNext) client.reply_mode = ReplyMode::kSkip;
  if (command != nullptr) client.last_command = command->full_name;
  if (refusal) {
    client.EndWait();
    impl.Refuse(client, command, *std::move(refusal), out);
  } else if (client.in_multi && (command->spec->flags & kNotQueued) == 0) {
    impl.Queue(client, args, *command, out);
  } else {
    // The paused script continues with its own values of these.
    AckDemand of_script = std::exchange(impl.acks, {});
    const int64_t began_us = impl.began_reading_us;
    impl.Call(client, args, *command, prepared, out);
    impl.acks = std::move(of_script);
    impl.began_reading_us = began_us;
  }
  if (client.reply_mode == ReplyMode::kOn) return;
  out.resize(start);
  if (client.reply_mode == ReplyMode::kSkip) client.reply_mode = ReplyMode::kOn;
}

ScriptEngine& Dispatcher::scripts() { return impl_->Scripts().engine(); }

Result<void> Dispatcher::RunScript(CommandContext& ctx, const ScriptCall& call, Reply& reply) {
  return impl_->Scripts().Run(ctx, call, reply);
}

Result<void> Dispatcher::KillScript() { return impl_->Scripts().Kill(); }

Dispatcher::ScriptFigures Dispatcher::script_figures() const {
  if (impl_->scripts == nullptr) return {};
  const ScriptEngine& engine = std::as_const(*impl_->scripts).engine();
  return {engine.memory_bytes(), engine.text_bytes(), engine.size()};
}

// MULTI, EXEC and WATCH

void Dispatcher::Impl::Queue(ClientState& client, Args args, const Command& command,
                             std::string& out) {
  // Another node may have forwarded a name that is renamed only here. EXEC would not find it.
  if (client.is_forwarded && registry.Resolve(args) == nullptr)
    return Refuse(client, nullptr, UnknownCommand(registry, args), out);
  // EXEC will abort, so the queue is not needed.
  if (!client.multi_broken && !client.watch_dirty) client.queue.Add(command, args);
  out.append("+QUEUED\r\n");
}

void Dispatcher::Forget(ClientState& client) { impl_->transactions.Forget(client); }
WatchTable& Dispatcher::watches() { return impl_->transactions.watches(); }

void Dispatcher::ExecuteQueue(ClientState& client, const Command& exec, Reply& reply) {
  forecast().NoteQueue(client, exec);
  if (impl_->scripts != nullptr) impl_->scripts->BeginTransaction();
  impl_->transactions.Execute(
      client, reply, [&](const Command& command, Args args, std::optional<Error> refusal) {
        if (refusal) return impl_->Refuse(client, &command, *std::move(refusal), reply.out());
        impl_->Call(client, args, command, Prepared{}, reply.out());
      });
}

Result<void> Dispatcher::ChangeRole(const ClientState& client, FunctionRef<Result<void>()> change) {
  return impl_->transactions.ChangeRole(client, change);
}

}  // namespace cloakroom
