#include "redis_compat/dispatch/script_runner.h"

#include <algorithm>
#include <utility>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/error_reply.h"
#include "redis_compat/dispatch/redirection.h"
#include "redis_compat/dispatch/unknown_command.h"
#include "store/base/check.h"
#include "store/base/clear_buffer.h"
#include "store/base/hash.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/cluster/renames/outgoing_values.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

constexpr int64_t kBusySliceUs = 5000;  // how long a slow script runs between two pauses
// Time slice in a cluster before a script counts as slow.
constexpr int64_t kClusterSliceUs = 20'000;
// A script's changes are in memory twice: in the open record and in the log.
constexpr size_t kRecordCopies = 2;

size_t DataBytes(const Keyspace& keys) {
  // The estimated memory per namespace, which Keyspace::Use() does not count.
  constexpr size_t kNamespaceBytes = 1024;
  return keys.Use().used + keys.sessions().NamespaceCount() * kNamespaceBytes;
}

/// Whether the text of a script, or one of its arguments, names a SESSION.* command.
bool NamesSessions(std::string_view text) {
  constexpr std::string_view kFamily = "SESSION";
  for (size_t dot = text.find('.', kFamily.size()); dot != std::string_view::npos;
       dot = text.find('.', dot + 1))
    if (EqualsIgnoreCase(text.substr(dot - kFamily.size(), kFamily.size()), kFamily)) return true;
  return false;
}

/// A generic write command that represents a script in the checks for writes.
constexpr CommandSpec kAnyWrite = {.name = "eval",
                                   .arity = -1,
                                   .flags = kWrite | kDenyOom,
                                   .keys = {},
                                   .categories = "",
                                   .group = "",
                                   .since = "",
                                   .summary = "",
                                   .syntax = "",
                                   .handler = nullptr};

}  // namespace

ScriptRunner::ScriptRunner(const Parts& parts, CallHandler call,
                           const ScriptEngine::Options& options)
    : parts_(parts), call_(std::move(call)), engine_(*this, options) {
  client_.origin.address = "lua";
  client_.auth.logged_in = true;
  client_.multi.in_exec = client_.origin.is_script = true;
}

// Running a command on the script's fiber, so that a slow script can pause

bool ScriptRunner::Begin(ClientState& client, Args args, const Command& command,
                         const KeyRef& first_key, int64_t began_us) {
  known_key_ = first_key.bytes;
  known_position_ = first_key.position;
  size_t bytes = 0;
  for (const std::string_view arg : args.all()) bytes += arg.size();
  ClearBuffer(bytes_, kKeptBytesMax);
  bytes_.reserve(bytes);
  args_.clear();
  for (const std::string_view arg : args.all()) {
    args_.emplace_back(bytes_.data() + bytes_.size(), arg.size());
    bytes_ += arg;
  }
  told_ = false;
  began_us_ = began_us;
  const int64_t patience_ms = parts_.server.options.BusyThresholdMs();
  slow_us_ = patience_ms == 0 || patience_ms > INT64_MAX / 2000 ? INT64_MAX
                                                                : began_us_ + patience_ms * 1000;
  pause_us_ = NextPause(began_us_);
  caller_ = &client;
  command_ = &command;
  return fiber_.Run(
      [](void* self) {
        auto& runner = *static_cast<ScriptRunner*>(self);
        runner.call_(*runner.caller_, Args(runner.args_), *runner.command_, KeyRef{},
                     runner.output_);
      },
      this);
}

void ScriptRunner::MoveOutputTo(std::string& out) {
  // Swap the buffers, because copying the reply would double its memory.
  if (output_.size() > std::max(out.size(), kKeptBytesMax))
    out.swap(output_.insert(0, out));
  else
    out += output_;
  ClearBuffer(output_, kKeptBytesMax);
}

int64_t ScriptRunner::NextPause(int64_t now_us) const {
  if (told_) return now_us + kBusySliceUs;
  const bool in_cluster = parts_.server.cluster != nullptr;
  return in_cluster ? std::min(slow_us_, now_us + kClusterSliceUs) : slow_us_;
}

bool ScriptRunner::LetOthersRun() {
  const int64_t now_us = parts_.clock.MonotonicUs();
  if (killed_ || now_us < pause_us_) return killed_;
  if (now_us >= slow_us_ && !std::exchange(told_, true))
    Log(LogLevel::kWarning,
        "A script has run for {} ms: other clients get BUSY until it ends. SCRIPT KILL ends it if "
        "it has changed nothing",
        (now_us - began_us_) / 1000);
  fiber_.Pause();
  pause_us_ = NextPause(parts_.clock.MonotonicUs());
  return killed_;
}

Result<void> ScriptRunner::Kill() {
  if (!busy()) return Fail(Code::kVerbatim, "NOTBUSY No scripts in execution right now.");
  if (writes_)
    return Fail(Code::kVerbatim,
                "UNKILLABLE Sorry the script already executed write commands against the dataset. "
                "You can either wait the script termination or kill the server in a hard way using "
                "the SHUTDOWN NOSAVE command.");
  killed_ = true;
  return {};
}

// Running a script

std::optional<Error> ScriptRunner::Refusal(const ClientState& client, const ScriptCall& call) {
  const Shebang& says = call.script.shebang;
  const RoleLimits::Lag& lag = parts_.gate.role_limits().lag;
  if (parts_.shard.following() && lag.cut_off && !says.Has(Shebang::kAllowStale))
    return Error{Code::kPrimaryLost, ""};
  if (!says.given || says.Has(Shebang::kNoWrites)) return std::nullopt;
  Command any;
  any.spec = &kAnyWrite;
  any.full_name = "eval";
  constexpr std::string_view kArgs[] = {"eval"};
  if (parts_.shard.durability().Refuses() && !parts_.gate.TakesWrite(client, Args(kArgs), any))
    return parts_.shard.durability().refusal();
  if (parts_.gate.guarded())
    if (std::optional<Error> refusal = parts_.gate.RoleRefusal(client, Args(kArgs), any))
      return refusal;
  if (lacks_memory_ && !says.Has(Shebang::kAllowOom) &&
      !(parts_.shard.evictor().MayEvictUnused() && NamesSessions(call.script.text)))
    return Error{Code::kNoMemory, ""};
  if (call.reads_only)
    return Error{Code::kInvalid, "Can not execute a script with write flag using *_ro command."};
  return std::nullopt;
}

void ScriptRunner::FreeMemory() {
  Shard& shard = parts_.shard;
  lacks_key_memory_ = shard.budgets().keys.IsOver() && !shard.FreeMemory(MemoryLimit::kKeys);
  lacks_memory_ = shard.budget().IsOver() && !shard.FreeMemory();
}

Result<void> ScriptRunner::Run(CommandContext& ctx, const ScriptCall& call, Reply& reply) {
  const Shebang& says = call.script.shebang;
  ClientState& caller = ctx.client;
  in_exec_ = caller.multi.in_exec;
  if (AwaitsSlots(caller, call)) return ctx.Suspend(await::Slot{});
  TRY_VOID(AwaitLogSpace(caller, call));
  if (!in_exec_) FreeMemory();
  if (std::optional<Error> refusal = Refusal(caller, call))
    return tl::unexpected(*std::move(refusal));
  const MemoryBudgets& budgets = parts_.shard.budgets();
  const bool has_margin = lacks_key_memory_ && FitsWorkerMargin(parts_.server, caller, budgets);
  if (key_growth_.Stops(call.script, budgets) && !has_margin) return tl::unexpected(KeysAreFull());
  allows_oom_ = says.Has(Shebang::kAllowOom);
  refuses_keys_ = lacks_key_memory_ && !allows_oom_ && !has_margin;
  reads_only_ = call.reads_only || says.Has(Shebang::kNoWrites);
  revoked_users_.clear();
  writes_ = record_open_ = killed_ = calls_ = calls_secret_command_ = failed_ = false;
  if (!in_exec_) built_bytes_ = 0;
  unmeasured_bytes_ = 0;
  measured_bytes_.reset();
  script_ = &call.script;
  keys_ = call.keys;
  slot_.reset();
  if (!call.keys.empty()) slot_ = SlotOf(call.keys.front());
  declared_slot_ = slot_;
  knows_local_keys_ = false;
  crosses_slots_ =
      caller.origin.cluster_aware && (!says.given || says.Has(Shebang::kAllowCrossSlotKeys));
  arguments_ = call.arguments;
  names_sessions_.reset();
  engine_.SetAccount(caller.auth.user);
  client_.auth.user = caller.auth.user;
  client_.auth.rights = caller.auth.rights;
  client_.db = caller.db;
  client_.options.no_touch = caller.options.no_touch;
  client_.options.lag_max_ms = caller.options.lag_max_ms;
  client_.reply.written = caller.reply.written;  // WAIT also covers the caller's earlier writes

  std::string& out = reply.out();
  const size_t start = out.size();
  const size_t awaited = parts_.acks.awaited().size();
  const size_t key_bytes = lacks_key_memory_ ? parts_.shard.keys().Use().keys : 0;
  engine_.Run(call.script, call.keys, call.arguments, reply.protocol(), out, reply.bytes_max());
  if (lacks_key_memory_) key_growth_.Record(call.script, key_bytes, parts_.shard.keys().Use().keys);
  failed_ = out[start] == '-';
  if (record_open_) parts_.shard.CloseRecord();
  if (client_.reply.written != 0) caller.reply.written = client_.reply.written;
  parts_.acks.Merge(awaited, start, out.size());
  return {};
}

/// On cluster-client-port, a script without keys may use any slot of this shard, so it must wait
/// while any slot is changing its owner.
bool ScriptRunner::AwaitsSlots(const ClientState& client, const ScriptCall& call) const {
  if (!client.origin.cluster_aware || !call.keys.empty() || in_exec_) return false;
  const SlotSet* const held = parts_.server.cluster->held_slots();
  return held != nullptr && held->any() && !parts_.shard.following();
}

/// Reserves as much log space as the script's arguments need, and makes the client wait for it.
/// EnsureLogSpace takes the rest as the script writes.
Result<void> ScriptRunner::AwaitLogSpace(ClientState& client, const ScriptCall& call) {
  if (in_exec_ || call.reads_only || parts_.shard.following()) return {};
  uint64_t bytes = kLoggedBesidesCommand;
  for (const std::string_view arg : call.keys) bytes += arg.size() + kLoggedBesidesArg;
  for (const std::string_view arg : call.arguments) bytes += arg.size() + kLoggedBesidesArg;
  if (parts_.shard.HasLogSpace(bytes) ||
      parts_.shard.durability().ReserveLogSpace(bytes) != LogSpace::kLater)
    return {};
  return client.wait.Suspend(await::Capacity{.log_bytes = bytes});
}

bool ScriptRunner::MayHaveSecrets() {
  // A script that was rejected has not been inspected, so assume that it contains secrets.
  if (script_ == nullptr) return true;
  if (!names_sessions_) {
    const auto names = [](std::string_view arg) { return NamesSessions(arg); };
    names_sessions_ = names(script_->text) || std::any_of(keys_.begin(), keys_.end(), names) ||
                      std::any_of(arguments_.begin(), arguments_.end(), names);
  }
  return *names_sessions_ || calls_secret_command_;
}

uint64_t ScriptRunner::Commit(WriteBatch& batch) {
  // Measuring memory costs more than a small write, so it is done once for many writes.
  constexpr size_t kUnmeasuredMax = size_t{64} << 10;
  constexpr size_t kBesidesOp = 1024;
  if (!in_exec_ && !std::exchange(record_open_, true)) parts_.shard.OpenRecord();
  built_bytes_ += kRecordCopies * batch.bytes().size();
  unmeasured_bytes_ += batch.reach() + kBesidesOp;
  if (unmeasured_bytes_ <= kUnmeasuredMax) [[likely]]
    return parts_.shard.Commit(batch);
  const Keyspace& keys = std::as_const(parts_.shard).keys();
  const size_t before = measured_bytes_ ? *measured_bytes_ : DataBytes(keys);
  const uint64_t record = parts_.shard.Commit(batch);
  measured_bytes_ = DataBytes(keys);
  built_bytes_ += std::max(*measured_bytes_, before) - before;
  unmeasured_bytes_ = 0;
  return record;
}

// Commands that a script calls

std::optional<Error> ScriptRunner::CallRefusal(Args args, size_t args_bytes, const Command* command,
                                               size_t free_bytes) {
  if (command == nullptr) return UnknownCommandInScript(parts_.registry, args);
  if (!ArityFits(command->spec->arity, args.size()))
    return Error{Code::kInvalid, "Wrong number of args calling Redis command from script"};
  const uint64_t flags = command->spec->flags;
  if ((flags & kNoScript) != 0)
    return Error{Code::kInvalid, "This Redis command is not allowed from script"};
  if (caller_->auth.rights != nullptr) [[unlikely]]
    if (auto refusal =
            parts_.server.users.RightsRefusal(*caller_, *command, args, CheckedAt::kScript))
      return refusal;
  if (std::optional<Error> refusal = SlotRefusal(args, *command->spec)) return refusal;
  const bool writes = Writes(*command->spec, args.size());
  if (reads_only_ && (writes || (flags & kMayReplicate) != 0))
    return Error{Code::kInvalid, "Write commands are not allowed from read-only scripts."};
  if (writes && kRecordCopies * args_bytes > free_bytes)  // the log record may hold all arguments
    return Error{Code::kOutOfRange, "the changes are larger than script-memory-max"};
  // Only now is it known that the script writes a session. All other eviction has been done.
  if (lacks_memory_ && parts_.shard.evictor().MayEvictUnused() &&
      GrowsSessions(*command->spec, args)) {
    if (const CommandSpec& spec = *command->spec; spec.token_key != nullptr)
      parts_.shard.evictor().ProtectOnly(
          spec.token_key(args[static_cast<size_t>(spec.keys.first)]).position());
    lacks_memory_ = !parts_.shard.FreeMemory(MemoryLimit::kAllForSession);
  }
  // Once a script has written, transient conditions such as low memory must not abort it.
  if (!writes_) {
    if (std::optional<Error> refusal = parts_.gate.Refusal(client_, args, command)) return refusal;
    if (refuses_keys_ && GrowsKeys(*command->spec, args)) return KeysAreFull();
    if (lacks_memory_ && !allows_oom_ && (flags & kDenyOom) != 0) {
      parts_.audit.RecordNoMemory(*caller_, *command->spec, args);
      return Error{Code::kNoMemory, ""};
    }
  }
  writes_ = writes_ || writes;
  return std::nullopt;
}

/// In a cluster of several shards, a script uses keys of one slot, which this shard must have. At
/// cluster-client-port the rules are those of Redis Cluster: SCAN, KEYS and the like see the keys
/// of this shard, and the slot may differ from command to command. With one shard, what would be
/// refused is only counted.
std::optional<Error> ScriptRunner::SlotRefusal(Args args, const CommandSpec& spec) {
  const Keyspace& keys = std::as_const(parts_.shard).keys();
  const bool has_many = !keys.sessions().OwnsAll();
  const bool is_scattered = has_many && spec.routing.may_scatter() &&
                            spec.routing.IsScattered(*parts_.server.cluster->topology(), args) &&
                            !InjectBug(Bug::kScriptLeavesShardOut);
  const bool is_confined = !caller_->origin.cluster_aware && spec.routing.IsConfined(args);
  if ((spec.routing.asks_all() || spec.routing.has_cursor() || is_scattered) && !is_confined &&
      (spec.flags & kPubsub) == 0 &&
      !(caller_->origin.cluster_aware && (spec.flags & kReadonly) != 0 && !UsesNamespace(spec))) {
    if (has_many)
      return Error{Code::kVerbatim,
                   "CROSSSLOT This command spans several shards, so a script cannot call it"};
    parts_.meter.forecast().RecordInScript(Obstacle::kScriptAsksAll);
  }
  // A script without keys, or with computed command names, was not forwarded to the primary.
  if (parts_.shard.following() && parts_.server.cluster != nullptr && UsesNamespace(spec) &&
      NeedsPrimary(spec) &&
      (UsesSessions(spec) || (caller_->origin.cluster_aware && !caller_->options.reads_here)))
    return Error{Code::kInvalid, "Script attempted to access sessions on a replica"};
  if (crosses_slots_) slot_.reset();
  const bool has_plain_keys = (spec.flags & kSessionKeys) == 0;
  key_args_.clear();
  if ((spec.keys.first == 1 && has_plain_keys && !ShardForecast::Concerns(spec)) || is_confined)
      [[likely]]
    key_args_.push_back(1);
  else if (!FindKeys(spec, args, key_args_))
    return std::nullopt;
  if (key_args_.empty() && (spec.flags & (kWrite | kReadonly)) != 0) knows_local_keys_ = true;
  for (const size_t at : key_args_) {
    const bool is_hashed = has_plain_keys && static_cast<int>(at) == spec.keys.first;
    const uint32_t slot = is_hashed ? FirstKey(spec, args).position.slot : SlotOf(args[at]);
    const bool is_open = !has_many || keys.sessions().IsOpen(slot);
    if (!slot_ && is_open) slot_ = slot;
    const bool is_another = slot_ != slot;
    if (!has_many) {
      // Only the slot of KEYS is certain to belong to the shard that runs the script.
      if (is_another || (slot != declared_slot_ && !knows_local_keys_))
        parts_.meter.forecast().RecordInScript(Obstacle::kScriptKeys);
      continue;
    }
    if (!is_open)
      return Error{Code::kInvalid, "Script attempted to access a non local key in a cluster node"};
    if (is_another)
      return Error{Code::kInvalid,
                   "Script attempted to access keys that do not hash to the same slot"};
    // Only an undeclared key can still be locked, because a script waits for the keys in KEYS.
    if (has_plain_keys && OutgoingValues::IsLocked(keys, args[at]))
      return Error{Code::kVerbatim, "TRYAGAIN The key's value is migrating to another shard"};
  }
  return std::nullopt;
}

void ScriptRunner::CountError(std::string_view reply) { parts_.meter.CountError(reply); }

size_t ScriptRunner::CallFromScript(std::span<const std::string_view> argv, size_t args_bytes,
                                    int protocol, size_t free_bytes, std::string& out) {
  const Args args(argv);
  const Command* const command = parts_.registry.Resolve(args);
  client_.protocol = protocol;
  // An unknown command may be a misspelling of one that takes secrets.
  calls_secret_command_ =
      calls_secret_command_ || command == nullptr || command->spec->redact != nullptr;
  // At a script's first call, `free_bytes` does not yet account for the transaction's earlier
  // scripts.
  if (!std::exchange(calls_, true)) free_bytes -= std::min(free_bytes, built_bytes_);
  if (const std::optional<Error> refusal = CallRefusal(args, args_bytes, command, free_bytes)) {
    if (command != nullptr) ++command->stats.rejected;
    AppendError(out, *refusal);
    parts_.meter.CountError(out);
  } else {
    client_.reply.bytes_max = free_bytes;
    client_.received_ms = revoked_users_.Pass(*command->spec, args, caller_->received_ms);
    // Setting cluster_aware limits SCAN to this shard. It is reset below, so that the script's next
    // command is not redirected.
    client_.origin.cluster_aware = caller_->origin.cluster_aware &&
                                   command->spec->routing.has_cursor() &&
                                   !UsesNamespace(*command->spec);
    call_(client_, args, *command, FirstKey(*command->spec, args), out);
    client_.origin.cluster_aware = false;
  }
  return built_bytes_ + monitored_.size() + parts_.pubsub.kept_bytes();
}

/// Caches the hash of the last key, because most scripts call several commands with the same key.
KeyRef ScriptRunner::FirstKey(const CommandSpec& spec, Args args) {
  if (spec.keys.first <= 0 || (spec.flags & kSessionKeys) != 0) return {};
  const std::string_view key = args[static_cast<size_t>(spec.keys.first)];
  if (key != known_key_ || key.empty()) {  // an empty known_key_ means that no key is cached
    known_key_ = key;
    known_position_ = std::as_const(parts_.shard).keys().Ref(key).position;
  }
  return {key, known_position_};
}

std::optional<bool> ScriptRunner::MayCall(std::span<const std::string_view> argv) const {
  const Args args(argv);
  const Command* const command = parts_.registry.Resolve(args);
  if (command == nullptr) return std::nullopt;
  if (caller_->auth.rights == nullptr) return true;
  return ArityFits(command->spec->arity, args.size()) &&
         !parts_.server.users.RightsRefusal(*caller_, *command, args, CheckedAt::kTrial);
}

void ScriptRunner::LogFromScript(int level, std::string_view line) {
  constexpr LogLevel kLevels[] = {LogLevel::kDebug, LogLevel::kVerbose, LogLevel::kNotice,
                                  LogLevel::kWarning};
  Log(kLevels[level], "{}", line);
}

}  // namespace cloakroom
