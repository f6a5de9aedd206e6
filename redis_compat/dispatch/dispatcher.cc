#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "redis_compat/command/command_trace.h"
#include "redis_compat/command/error_reply.h"
#include "redis_compat/dispatch/dispatcher_impl.h"
#include "redis_compat/dispatch/redirection.h"
#include "redis_compat/dispatch/script_runner.h"
#include "redis_compat/dispatch/unknown_command.h"
#include "store/base/check.h"
#include "store/base/hash.h"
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

}  // namespace

Dispatcher::Impl::Impl(Dispatcher& owner, const Registry& commands, Shard& its_shard,
                       ServerControl& its_server, Clock& its_clock, Random& its_random)
    : self(owner),
      registry(commands),
      shard(its_shard),
      server(its_server),
      clock(its_clock),
      random(its_random),
      budget(its_shard.budget()),
      watches(its_shard),
      pubsub(its_server, its_shard.keys()),
      key_events(pubsub, its_shard) {}
Dispatcher::Impl::~Impl() = default;

std::optional<Error> Dispatcher::Impl::Refusal(const ClientState& client, Args args,
                                               const Command* command) const {
  if (command == nullptr) [[unlikely]]
    return UnknownCommand(registry, args);
  if (!ArityFits(command->spec->arity, args.size())) [[unlikely]]
    return Error{Code::kInvalid,
                 fmt::format("wrong number of arguments for '{}' command", command->full_name)};
  if (!misroute.empty()) [[unlikely]]
    return Error{Code::kVerbatim, misroute};
  const uint64_t flags = command->spec->flags;
  if (!client.authenticated && (flags & kNoAuthNeeded) == 0 && server.PasswordRequired())
      [[unlikely]]
    return Error{Code::kNoAuth, ""};
  if (client.in_multi && (flags & kNoMulti) != 0) [[unlikely]]
    return Error{Code::kInvalid, "Command not allowed inside a transaction"};
  // A script checks the rights for its commands by itself.
  if (client.rights != nullptr && !client.in_exec) [[unlikely]]
    if (auto refusal = server.RightsRefusal(client, *command, args, CheckedAt::kArrival))
      return refusal;
  if (shard.Refuses() && !client.queues_for_primary && !TakesWrite(client, args, *command))
      [[unlikely]]
    return shard.refusal();
  if (client.subscribed() && client.protocol == 2 && (flags & kForSubscribers) == 0) [[unlikely]]
    return Error{Code::kInvalid,
                 fmt::format("Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / "
                             "QUIT / RESET are allowed in this context",
                             command->full_name)};
  if (shard.loading() && (flags & kLoading) == 0 && !client.queues_for_primary) [[unlikely]]
    return Error{Code::kLoading, ""};
  if (shard.guarded() && !client.queues_for_primary) [[unlikely]]
    return RoleRefusal(client, args, *command);
  return std::nullopt;
}

/// The errors of a replica, and of a primary without enough replicas.
std::optional<Error> Dispatcher::Impl::RoleRefusal(const ClientState& client, Args args,
                                                   const Command& command) const {
  if (client.cluster_aware && shard.following())
    if (std::optional<Error> moved = Redirection(client, args, *command.spec, *server.cluster()))
      return moved;
  if (AnyOf(client, args, command, Writes)) {
    if (shard.following())
      return Error{Code::kVerbatim, "READONLY You can't write against a read only replica."};
    if (shard.lacks_replicas())
      return Error{Code::kVerbatim, "NOREPLICAS Not enough good replicas to write."};
  }
  if (!shard.following()) return std::nullopt;
  const Shard::Lag& lag = shard.lag();
  if (lag.cut_off && (command.spec->flags & kStale) == 0) return Error{Code::kPrimaryLost, ""};
  const TimeMs lag_max_ms = client.lag_max_ms.value_or(lag.max_ms);
  if (lag_max_ms > 0 && lag.behind_ms > lag_max_ms &&
      (command.spec->flags & (kReadonly | kRunsQueue)) != 0)
    return Error{Code::kVerbatim,
                 fmt::format("STALE This replica is further behind its primary than {} allows.",
                             client.lag_max_ms ? "CLIENT MAX-LAG" : "replica-max-lag")};
  return std::nullopt;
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
  CountError(std::string_view(out).substr(start));
}

bool Dispatcher::Impl::Postpones(const ClientState& client, Args args,
                                 const Command& command) const {
  const PauseMode mode = server.paused();
  if (mode == PauseMode::kOff) [[likely]]
    return false;
  if (mode == PauseMode::kAll) return true;
  if ((command.spec->flags & kRunsScripts) != 0 && ScriptOnlyReads(args)) return false;
  return AnyOf(client, args, command, [](const CommandSpec& spec, size_t words) {
    return Writes(spec, words) || (spec.flags & kMayReplicate) != 0;
  });
}

void Dispatcher::Impl::SetClock(const CommandContext& ctx, std::string_view key) {
  if (const Entry* const entry = ctx.FindNoEffects(ctx.Ref(key)))
    entry->set_clock(*ctx.restored_clock);
}

/// Inserts the messages that are kept for the running command's client into `out`, at `at`. Returns
/// their size.
size_t Dispatcher::Impl::Place(std::string& out, size_t at) {
  const size_t shift = pubsub.Place(out, at);
  for (Awaited& each : awaited) {
    if (each.from < at) continue;
    each.from += shift;
    each.to += shift;
  }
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
  CommandContext ctx(shard.keys(), batch, shard.now(), shard.ahead(), client, random, server, self,
                     command, lookups, prepared.first_key);
  if (prepared.has_token) ctx.first_token = &prepared.first_token;
  ctx.events = key_events.ListFor(reply);
  undelivered.verb = nullptr;
  Result<void> done = command.spec->handler(ctx, args, reply);
  if (budget.limited() && done && !client.in_exec && MayGrow(*command.spec)) [[unlikely]] {
    // The log comes first, because evicted entries are lost even if it has no room.
    if (!FitsLog()) done = FitLog(ctx);
    if (done) done = Fit(ctx, args, reply, start);
  }
  if (done && !FitsLog()) [[unlikely]]
    done = FitLog(ctx);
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
    return;
  }
  if (!done) [[unlikely]] {
    batch.Clear();
    out.resize(start);
    if (client.awaited_memory_bytes != 0 || client.awaited_log_bytes != 0) {
      key_events.pending().Clear();
      last_reading_us = clock.MonotonicUs();
      return;
    }
    key_events.pending().KeepMisses(start);
    AppendError(out, done.error());
  } else if (!batch.empty()) {
    client.written = of_script ? scripts->Commit(batch) : shard.Commit(batch);
    if (ctx.ack) [[unlikely]]
      asked = std::max(asked.value_or(*ctx.ack), *ctx.ack);
    else
      unasked = true;
    if (ctx.free_at_once) [[unlikely]]
      shard.keys().SweepDetached();
    if (ctx.restored_clock) [[unlikely]]
      SetClock(ctx, args[static_cast<size_t>(command.spec->keys.first)]);
  }
  if ((command.spec->flags & kEndsSessions) != 0 && done && !ctx.ack && shard.copies().promised)
      [[unlikely]] {
    // No failover may bring an ended session back.
    asked = AckLevel::kReplicas;
    shard.copies().awaited = shard.last_change();
  }
  if (ctx.awaited != nullptr && done) [[unlikely]]
    Await(*ctx.awaited, start, out.size());
  // A handler can succeed with an error reply. Its batch is committed then.
  if (out.size() > start && out[start] == '-') [[unlikely]] {
    ++command.stats.failed;
    const bool was_counted =
        (command.spec->flags & kRunsScripts) != 0 && scripts->ReplyWasCounted();
    if (!was_counted) CountError(std::string_view(out).substr(start));
  }
  const size_t shift = pubsub.HasKept() ? Place(out, start) : 0;
  if (ctx.events != nullptr) [[unlikely]]
    key_events.PublishPending(out, shift);

  last_reading_us = clock.MonotonicUs();
  const int64_t duration_us = last_reading_us - began_us;
  ++counters.commands;
  ++command.stats.calls;
  command.stats.usec += static_cast<uint64_t>(duration_us);
  if (duration_us > LatencyHistograms::kShortUs) [[unlikely]]
    NoteDuration(command, duration_us);
  Observe(client, db, args, command, duration_us);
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
  if (spec.token_key != nullptr) {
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
  if (prepared.of_user) keys.sessions().PrefetchUserBucket(position.slot);
  if (prepared.OfDatabase()) keys.PrefetchBucket(prepared.db, position);
}

void Dispatcher::PrefetchEntry(const Prepared& prepared) const {
  const Keyspace& keys = std::as_const(impl_->shard).keys();
  const Position& position = prepared.first_key.position;
  if (prepared.has_token) keys.sessions().PrefetchEntry(prepared.first_token);
  if (prepared.of_user) keys.sessions().PrefetchUserEntry(position.slot);
  if (prepared.OfDatabase()) keys.PrefetchEntry(prepared.db, position);
}

Dispatcher::Outcome Dispatcher::Execute(ClientState& client, Args args, const Prepared& prepared,
                                        std::string& out) {
  Impl& impl = *impl_;
  RunningCommand running(impl.pubsub, client, out);
  const size_t start = out.size();
  const uint64_t newest = impl.shard.last_change();
  const Command* command = prepared.command;
  if (impl.asked) [[unlikely]] {
    impl.asked.reset();
    impl.awaited.clear();
  }
  impl.unasked = impl.waits = false;
  std::optional<Error> refusal = impl.Refusal(client, args, command);
  if (impl.budget.limited() && !refusal) [[unlikely]] {
    impl.shard.evictor().ProtectNone();
    impl.shard.evictor().Protect({&prepared.first_key.position, 1});
    if (impl.RefusesMemory(client, *command)) refusal = Error{Code::kNoMemory, ""};
  }
  if (refusal) client.EndWait();
  if (client.awaited_memory_bytes != 0 && impl.MustWaitLongerForMemory(client)) [[unlikely]]
    return {.waits_for_memory = true};
  if (client.awaited_log_bytes != 0 && impl.MustWaitLongerForLog(client)) [[unlikely]]
    return {.waits_for_log = true};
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
    } else if (impl.Scripts().Begin(client, args, *command, prepared.first_key)) {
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
  if (client.awaited_memory_bytes != 0 || client.awaited_log_bytes != 0) [[unlikely]]
    return {.waits_for_memory = client.awaited_memory_bytes != 0,
            .waits_for_log = client.awaited_log_bytes != 0};
  client.EndWait();
  if (client.reply_mode != ReplyMode::kOn) [[unlikely]] {
    out.resize(start);
    awaited.clear();
    client.reply_is_cut = false;
    out += pubsub.placed();
    if (client.reply_mode == ReplyMode::kSkip) client.reply_mode = ReplyMode::kOn;
  }
  // The reply to a read does not depend on what the read records, such as a session's new deadline.
  const bool reads = command != nullptr && (command->spec->flags & kReadonly) != 0;
  AckLevel level = shard.promised();
  bool awaits = false;
  if (asked) [[unlikely]] {
    awaits = !awaited.empty();
    level = unasked ? std::max(level, *asked) : *asked;
    if (level == AckLevel::kDisk) shard.NeedDisk(shard.last_change());
  }
  return {.depends_on = reads ? newest : shard.last_change(),
          .level = level,
          .duration_us = last_reading_us - began_reading_us,
          .awaits_replicas = awaits};
}

void Dispatcher::SetMisroute(std::string error) { impl_->misroute = std::move(error); }

void Dispatcher::set_login_key(std::string key) { impl_->login_key = std::move(key); }
std::string_view Dispatcher::login_key() const { return impl_->login_key; }

void Dispatcher::Leave(ClientState& client) {
  Forget(client);
  impl_->pubsub.Forget(client);
}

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
LookupCounters& Dispatcher::lookups() { return impl_->lookups; }
const Dispatcher::Counters& Dispatcher::counters() const { return impl_->counters; }
void Dispatcher::CountError(std::string_view reply) { impl_->CountError(reply); }

}  // namespace cloakroom
