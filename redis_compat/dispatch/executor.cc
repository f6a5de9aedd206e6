#include "redis_compat/dispatch/executor.h"

#include <utility>
#include <vector>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/error_reply.h"
#include "redis_compat/command/secret_args.h"
#include "redis_compat/dispatch/capacity.h"
#include "redis_compat/dispatch/queue_probe.h"
#include "redis_compat/dispatch/redirection.h"
#include "redis_compat/dispatch/reply_memory.h"
#include "redis_compat/dispatch/script_runner.h"
#include "redis_compat/events/command_trace.h"
#include "redis_compat/events/slow_log.h"
#include "redis_compat/tracking/tracking.h"
#include "store/base/check.h"
#include "store/base/clear_buffer.h"
#include "store/base/inject_bug.h"
#include "store/cluster/logins/user_checks.h"
#include "store/cluster/rows/shard_rows.h"
#include "store/op/op_reader.h"
#include "store/op/session_op.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

/// Redacts all arguments except the command name and a script's key count. Used for scripts that
/// may handle secrets, and for the commands that they call.
Args WithoutArguments(Args args, bool is_script, std::vector<std::string_view>& argv) {
  constexpr size_t kCountAt = 2;
  constexpr size_t kDigitsMax = 4;
  argv.assign(args.all().begin(), args.all().end());
  for (size_t i = 1; i < argv.size(); ++i) {
    const bool is_count = is_script && i == kCountAt && argv[i].size() <= kDigitsMax;
    if (!is_count) argv[i] = kRedacted;
  }
  return Args(argv);
}

void RestoreAccessClock(const CommandContext& ctx, std::string_view key) {
  if (const Entry* const entry = ctx.FindNoEffects(ctx.Ref(key)))
    entry->set_clock(*ctx.restored_clock);
}

/// Whether a reply may reveal a session change that a read replica still lacks. The command need
/// not have made that change: a repeated logout finds nothing to end.
bool ReportsSessionChange(const CommandContext& ctx, std::string_view reply) {
  const CommandSpec& spec = *ctx.command.spec;
  if (ctx.client.reply.written == ctx.shard.replica_acks().session_change()) return true;
  const bool has_found = IsSessionGet(spec) && (reply.starts_with('*') || reply.starts_with('%'));
  return UsesSessions(spec) && !has_found;
}

/// Holds the reply for the batch's required durability, using the log, replicas or both if
/// available.
void AskForRequired(Shard& shard, AckDemand& acks, AckLevel required) {
  if (required == AckLevel::kSafe && shard.durability().has_journal()) {
    acks.AskFor(AckLevel::kDisk);
    acks.SyncInBackground();
  }
  if (!shard.replica_acks().commit_index()) return;
  acks.AskFor(AckLevel::kReplicas);
  shard.replica_acks().Await(shard.last_change());
}

bool OnlySlides(const WriteBatch& batch) {
  OpReader reader(batch.bytes());
  for (Op op; reader.Next(op);)
    if (op.kind != kOpSessionSlide) return false;
  return true;
}

}  // namespace

Executor::Executor(const Registry& registry, Services& services, ServerControl& server,
                   Random& random)
    : registry_(registry),
      shard_(services.rpc().shard),
      server_(server),
      clock_(services.rpc().clock),
      random_(random),
      services_(services),
      gate_(registry, shard_, server),
      transactions_(shard_, server, gate_),
      meter_(clock_, server) {}

Executor::~Executor() = default;

void Executor::Refuse(ClientState& client, const Command* command, Error error, std::string& out) {
  const size_t start = out.size();
  if (client.multi.is_open) client.multi.is_broken = true;
  if (command != nullptr) {
    ++command->stats.rejected;
    if ((command->spec->flags & kRunsQueue) != 0) {
      const bool says_err = error.code == Code::kInvalid;
      error = Error{Code::kExecAbort, "Transaction discarded because of: " +
                                          (says_err ? error.message : ErrorLine(error))};
      Forget(client);
    }
  }
  AppendError(out, error);
  meter_.CountError(std::string_view(out).substr(start));
}

/// Holds the reply until no failover can revive an ended session or lose a row. A command without
/// effect also waits, because it may be the retry of one whose reply was lost.
void Executor::AskForSafety(const CommandContext& ctx, size_t from, size_t to) {
  const uint64_t flags = ctx.command.spec->flags;
  if (ctx.is_polled) acks_.AwaitPolled(shard_.durability().promised(), kOtherShardMs, from, to);
  if ((flags & kWrite) == 0) return;
  if (ctx.ack) acks_.AskFor(*ctx.ack);
  if ((flags & kTableCommand) != 0) {
    acks_.AskFor(AckLevel::kSafe);
    shard_.ExpediteSafe(shard_.last_change(), acks_.sync_for());
    if (DeliveryPtr delivery = services_.rows().outbox().TakeDelivery())
      acks_.Await(std::move(delivery), kOtherShardMs, from, to);
  } else if (shard_.replica_acks().commit_index()) {
    acks_.AskFor(AckLevel::kReplicas);
    shard_.replica_acks().set_awaited(shard_.last_change());
  }
}

/// If the batch has a token's first use, makes even a read wait as long as a rotation does, and
/// returns the token. Call it before the commit, which may rotate or end the session.
std::optional<SessionKey> Executor::AskForFirstUse(CommandContext& ctx) {
  const std::optional<SessionKey> token = FirstUses::In(batch_);
  if (!token) return std::nullopt;
  const SessionSpace& sessions = ctx.keys.sessions();
  const SessionPolicy& policy =
      sessions.PolicyOf(&sessions.NamespaceOf(sessions.View(*sessions.At(*token))));
  acks_.AskFor(shard_.durability().promised());
  if (policy.ack == PolicyAck::kReplicas && ctx.awaited == nullptr) ctx.awaited = &policy;
  return token;
}

/// Holds the reply to a command whose token has had a first use that is not durable yet.
void Executor::AskForEarlierUse(const CommandContext& ctx) {
  first_uses_.ForgetDurable(shard_);
  if (ctx.command.spec->token_key == nullptr || InjectBug(Bug::kSecondUseOvertakes)) return;
  const AckLevel level = first_uses_.LevelFor(ctx.first_token);
  if (level == AckLevel::kMemory) return;
  acks_.AskFor(shard_.durability().promised());
  AskForRequired(shard_, acks_, level);
}

/// Commits the batch of a handler that has succeeded.
inline void Executor::Commit(CommandContext& ctx, Args args, bool of_script) {
  buffers_.Debit(kBatchCopies * batch_.bytes().size());
  const AckLevel required = batch_.required();
  std::optional<SessionKey> first_use;
  if (required != AckLevel::kMemory) [[unlikely]]
    first_use = AskForFirstUse(ctx);
  const bool is_lone_read =
      (ctx.command.spec->flags & kReadonly) != 0 && !of_script && !ctx.client.multi.in_exec;
  const bool only_extends = is_lone_read && ctx.extension.entry != nullptr;
  if (only_extends || (is_lone_read && OnlySlides(batch_))) ++read_slides_;
  if (only_extends)
    ctx.client.reply.written = shard_.CommitExtension(batch_, ctx.extension);
  else
    ctx.client.reply.written = of_script ? scripts_->Commit(batch_) : shard_.Commit(batch_);
  acks_.RecordChange(ctx.ack);
  if (required != AckLevel::kMemory) [[unlikely]] {
    AskForRequired(shard_, acks_, required);
    if (first_use) first_uses_.Add(*first_use, shard_.last_change(), required);
  }
  if (ctx.free_at_once) [[unlikely]]
    shard_.keys().SweepDetached();
  if (ctx.restored_clock) [[unlikely]]
    RestoreAccessClock(ctx, args[static_cast<size_t>(ctx.command.spec->keys.first)]);
}

/// The state of one command, shared by the three steps of Executor::Call. The steps are inlined,
/// because they are on the hot path.
struct Executor::CallState {
  ClientState& client;
  const Command& command;
  const Args args;
  std::string& out;
  const size_t start;  // the offset of this command's reply in `out`
  // A blocking command is counted when it starts to wait, and any other command in its last run.
  bool is_counted;
  const bool is_audited;

  [[nodiscard]] bool of_script() const { return client.origin.is_script; }
};

/// Runs the handler, and checks that its reply and batch fit the limits of memory and the log.
[[gnu::always_inline]] inline Result<void> Executor::RunHandler(const CallState& call,
                                                                CommandContext& ctx, Reply& reply) {
  Result<void> done = call.command.spec->handler(ctx, call.args, reply);
  reply.Flush();
  if (reply.is_cut() && reply.bytes_max() < call.client.reply.bytes_max && done) [[unlikely]] {
    done = EnsureReplyFits(ctx, call.args, reply, call.start);
    reply.Flush();
  }
  if (buffers_.has_hard_limit() && !batch_.empty() && done)
    done = CheckHardLimit(shard_, ctx, call.args, reply, call.start);
  if (shard_.budgets().limited() && done && !call.client.multi.in_exec &&
      MayGrow(*call.command.spec) && !ctx.needs_no_memory) {
    // Reserve log space first, so that nothing is evicted for a write that a full log would reject.
    if (!FitsLog(ctx.batches)) done = EnsureLogSpace(shard_, ctx, call.args);
    if (done) done = EnsureMemory(shard_, ctx, call.args, reply, call.start);
    reply.Flush();  // EnsureMemory may have rerun the handler, which wrote a new reply
  }
  if (done && !FitsLog(ctx.batches)) [[unlikely]]
    done = EnsureLogSpace(shard_, ctx, call.args);
  return done;
}

/// Commits the batch and records what the reply must wait for, or replaces the reply with an error.
[[gnu::always_inline]] inline void Executor::CommitOrFail(CallState& call, CommandContext& ctx,
                                                          const Result<void>& done) {
  if (!done) [[unlikely]] {
    batch_.Clear();
    call.out.resize(call.start);
    key_events_.pending().KeepMisses();
    AppendError(call.out, done.error());
  } else if (!batch_.empty()) {
    Commit(ctx, call.args, call.of_script());
    if (ctx.on_commit != nullptr) [[unlikely]] {
      ctx.on_commit(ctx, call.args);
      // A command that now waits for keys has done nothing that it could not repeat.
      Wait& wait = call.client.wait;
      const bool is_midway = wait.suspended() && wait.pop_stage() != Wait::Pop::kOnKeys;
      call.is_counted = !is_midway;
      if (wait.suspended()) wait.Admit(/*has_committed=*/is_midway);
    }
  }
  if (((call.command.spec->flags & (kEndsSessions | kTableCommand)) != 0 || ctx.ends_login) && done)
      [[unlikely]]
    AskForSafety(ctx, call.start, call.out.size());
  if (ctx.awaited != nullptr && done) [[unlikely]]
    acks_.Await(*ctx.awaited, shard_.durability().promised(), call.start, call.out.size());
}

/// Reports a finished command to client tracking, the audit log, error statistics and subscribers.
[[gnu::always_inline]] inline void Executor::Report(const CallState& call,
                                                    const CommandContext& ctx) {
  if ((call.of_script() ? scripts_->caller() : call.client).tracking != nullptr) [[unlikely]]
    TrackRead(call.client, *call.command.spec, call.args);
  if (shard_.replica_acks().readers_lag() &&
      ReportsSessionChange(ctx, std::string_view(call.out).substr(call.start))) [[unlikely]]
    acks_.AwaitReaders();
  if (!first_uses_.empty()) [[unlikely]]
    AskForEarlierUse(ctx);
  if (call.is_audited) [[unlikely]]
    audit_.EndRun(call.of_script() ? scripts_->caller() : call.client,
                  std::string_view(call.out).substr(call.start));
  // A handler can succeed and still write an error reply, in which case its batch is committed.
  if (call.out.size() > call.start && call.out[call.start] == '-') [[unlikely]] {
    ++call.command.stats.failed;
    if ((call.command.spec->flags & kRunsScripts) == 0 || !scripts_->ReplyWasCounted())
      meter_.CountError(std::string_view(call.out).substr(call.start));
  }
  const size_t shift = pubsub_.HasConfirmations() ? pubsub_.Place(call.out, call.start) : 0;
  if (shift != 0) acks_.Shift(call.start, shift);
  if (ctx.events != nullptr) [[unlikely]]
    key_events_.PublishPending();
}

void Executor::Call(ClientState& client, Args args, const Command& command, const KeyRef& first_key,
                    const SessionKey* first_token, std::string& out) {
  const int64_t began_us = StartTiming();
  const size_t start = out.size();
  const uint32_t db = client.db;  // MONITOR shows SELECT in the old database

  Reply reply(out, client.protocol,
              client.reply.budget == SIZE_MAX ? client.reply.bytes_max
                                              : ReplyLimit(client, *command.spec, start),
              double_style_);
  CommandContext ctx(shard_, batch_, shard_.now(), shard_.wall_offset_ms(), client, random_,
                     server_, *this, services_, command, lookups_, first_key);
  ctx.first_token = first_token;
  ctx.events = key_events_.List();
  acks_.ForgetToken();
  CallState call{.client = client,
                 .command = command,
                 .args = args,
                 .out = out,
                 .start = start,
                 .is_counted = client.wait.pop_stage() != Wait::Pop::kOnKeys,
                 .is_audited = audit_.Concerns(*command.spec)};
  if (call.is_audited) [[unlikely]]
    BeginAudit(client, command, args);
  Result<void> done = RunHandler(call, ctx, reply);
  if (done && reply.is_cut()) [[unlikely]] {
    if (call.of_script())
      done = Fail(Code::kOutOfRange, "the reply of '{}' is larger than script-memory-max",
                  command.full_name);
    else
      client.reply.is_cut = true;
  }
  DCHECK(IsSuspended(done) == client.wait.suspended());
  if (client.wait.suspended()) [[unlikely]] {
    CHECK(!client.multi.in_exec);
    client.wait.Admit(/*has_committed=*/false);
    batch_.Clear();
    static_cast<void>(services_.rows().outbox().TakeDelivery());
    key_events_.pending().Clear();
    out.resize(start);
    if (call.is_audited) audit_.EndRun(client, {});
    StopTiming();
    if (client.wait.pop_stage() == Wait::Pop::kOnKeys && call.is_counted)
      Observe(client, db, args, command, last_reading_us_ - began_us);
    return;
  }
  CommitOrFail(call, ctx, done);
  Report(call, ctx);
  StopTiming();
  if (call.is_counted) Observe(client, db, args, command, last_reading_us_ - began_us);
  if ((command.spec->flags & kRunsScripts) != 0) [[unlikely]]
    scripts_->EndCall();
}

void Executor::BeginAudit(const ClientState& client, const Command& command, Args args) {
  const ClientState& caller = client.origin.is_script ? scripts_->caller() : client;
  audit_.BeginRun(caller, *command.spec, args);
  if ((command.spec->flags & kAudited) == 0) return;
  // A command for all shards is audited by the node that sends it.
  const Routing& routing = command.spec->routing;
  const bool is_part = client.origin.is_forwarded && !client.multi.in_exec &&
                       (routing.asks_all() || (routing.may_scatter() && client.route.is_gathered));
  if (!is_part) audit_.BeginCommand(caller, command, args);
}

void Executor::TrackRead(const ClientState& client, const CommandSpec& spec, Args args) {
  if (!Tracking::ReadsKeys(spec)) return;
  if (client.origin.is_script)
    services_.tracking().RecordRead(scripts_->caller(), spec, args, scripts_->TakeDeclaredKeys());
  else
    services_.tracking().RecordRead(client, spec, args, {});
}

void Executor::Observe(const ClientState& client, uint32_t db, Args args, const Command& command,
                       int64_t duration_us) {
  if (ShardForecast::Concerns(*command.spec))
    meter_.forecast().RecordCommand(client, command, args);
  meter_.CountCall(command, duration_us);
  const uint64_t flags = command.spec->flags;
  const int64_t threshold_us = server_.slow_log.threshold_us();
  const bool is_slow =
      threshold_us >= 0 && duration_us >= threshold_us && (flags & kSkipSlowlog) == 0;
  // Redis shows EVAL in MONITOR even though the command has the skip_monitor flag.
  const bool hidden = (flags & (kSkipMonitor | kAdmin)) != 0 && (flags & kRunsScripts) == 0;
  const bool is_shown = server_.clients.HasMonitors() && !hidden;
  if (!is_slow && !is_shown) [[likely]]
    return;
  std::vector<std::string_view> argv;
  const bool runs_script = (flags & kRunsScripts) != 0;
  const bool by_script = scripts_ != nullptr && scripts_->Is(client);
  if (runs_script || by_script) {
    const bool is_secret =
        scripts_->MayHaveSecrets() || (runs_script && !scripts_->has_succeeded());
    if (is_secret) args = WithoutArguments(args, runs_script, argv);
  }
  if (is_slow)
    server_.slow_log.Add(MakeSlowLogEntry(client, command, args, shard_.wall(), duration_us));
  if (!is_shown) return;
  // Memory per byte of a MONITOR line: escaping can quadruple it, and the buffer grows by doubling.
  constexpr size_t kLineGrowth = 12;
  size_t bytes = 0;
  for (const std::string_view arg : args.all()) bytes += arg.size();
  std::vector<std::string_view> fewer;
  if (!buffers_.TakeScratch(kLineGrowth * bytes)) args = WithoutArguments(args, false, fewer);
  const std::string line = MonitorLine(client, db, command, args, shard_.wall());
  if (by_script) return scripts_->Monitor(line);
  server_.clients.FeedMonitors(line);
  if (runs_script)
    if (const std::string called = scripts_->TakeMonitored(); !called.empty())
      server_.clients.FeedMonitors(called);
}

void Executor::ResetStats() {
  lookups_ = {};
  meter_.Reset(shard_.keys().counters());
  shard_.evictor().ResetCounters();
  for (const auto& command : registry_.commands()) {
    command->stats = {};
    for (const auto& sub : command->subcommands) sub->stats = {};
  }
  if (scripts_ != nullptr) scripts_->engine().ResetEvictions();
  server_.process.ResetStats();
  if (server_.warnings != nullptr) server_.warnings->Reset();
}

uint64_t Executor::UndoLogin(const UndeliveredToken& undelivered) {
  CHECK(batch_.empty() && !shard_.following());
  undelivered.operation(std::as_const(shard_).keys().sessions(), undelivered.token, shard_.now(),
                        batch_);
  return batch_.empty() ? 0 : shard_.Commit(batch_);
}

Result<void> Executor::ExecuteForPrimary(ClientState& client, Args args, const Command& command,
                                         const KeyRef& first_key, TimeMs wall_offset_ms) {
  const CommandSpec& spec = *command.spec;
  CHECK((spec.flags & (kWrite | kReadonly)) != 0 && shard_.time_held() && batch_.empty());
  if (!ArityFits(spec.arity, args.size()))
    return Fail(Code::kInvalid, "wrong number of arguments for '{}' command", command.full_name);
  LookupCounters uncounted;  // replicated commands do not count as keyspace hits or misses
  ClearBuffer(dropped_, ScriptHost::kKeptBytesMax);
  Reply reply(dropped_, client.protocol);
  CommandContext ctx(shard_, batch_, shard_.newest().time_ms, wall_offset_ms, client, random_,
                     server_, *this, services_, command, uncounted, first_key);
  ctx.events = key_events_.List();
  Result<void> done = spec.handler(ctx, args, reply);
  CHECK(!IsSuspended(done));
  meter_.CountCall(command, 0);
  if (!done) {
    ++command.stats.failed;
    batch_.Clear();
    key_events_.pending().Clear();
    return done;
  }
  if (!batch_.empty()) shard_.Commit(batch_);
  if (ctx.restored_clock) RestoreAccessClock(ctx, args[static_cast<size_t>(spec.keys.first)]);
  if (ctx.events != nullptr) key_events_.PublishPending();
  return {};
}

ScriptRunner& Executor::scripts() {
  if (scripts_ == nullptr)
    scripts_ = std::make_unique<ScriptRunner>(
        ScriptRunner::Parts{registry_, shard_, server_, clock_, pubsub_, gate_, acks_, meter_,
                            audit_},
        [this](ClientState& client, Args args, const Command& command, const KeyRef& first_key,
               std::string& out) { Call(client, args, command, first_key, nullptr, out); },
        ScriptEngine::Options{.redis_version = server_.options.RedisVersion(),
                              .double_style = double_style_,
                              .memory_bytes_max = server_.options.ScriptMemoryMax()});
  // Lua's tables and buffers double as they grow, and the allocator rounds them up.
  constexpr size_t kScriptBytesMin = size_t{256} << 10;
  ScriptEngine& engine = scripts_->engine();
  engine.set_memory_bytes_max(
      std::min(server_.options.ScriptMemoryMax(),
               engine.memory_bytes() + std::max(buffers_.HardCapacity() / 4, kScriptBytesMin)));
  return *scripts_;
}

Executor::ScriptFigures Executor::script_figures() const {
  if (scripts_ == nullptr) return {};
  const ScriptEngine& engine = std::as_const(*scripts_).engine();
  return {engine.memory_bytes(), engine.text_bytes(), engine.size(), engine.evictions()};
}

void Executor::ExecuteQueue(ClientState& client, const Command& exec, Reply& reply) {
  forecast().RecordQueue(client, exec);
  if (scripts_ != nullptr) scripts_->BeginTransaction();
  transactions_.Execute(client, reply,
                        [&](const Command& command, Args args, std::optional<Error> refusal) {
                          if (refusal)
                            return Refuse(client, &command, *std::move(refusal), reply.out());
                          Call(client, args, command, KeyRef{}, nullptr, reply.out());
                        });
}

void Executor::Leave(ClientState& client) {
  Forget(client);
  services_.Leave(client);
}

void Executor::Abandon(const ClientState& client) {
  if (!client.wait.suspended() || server_.cluster == nullptr) return;
  if (UserChecks* const checks = server_.cluster->user_checks()) checks->End(client.id);
}

Result<void> Executor::EnsureQueueFits(const CommandContext& ctx) {
  if (ctx.client.multi.queue.AnyHas(kRunsScripts)) scripts_->FreeMemory();
  return cloakroom::EnsureQueueFits(shard_, ctx);
}

}  // namespace cloakroom
