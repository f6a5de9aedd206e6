#include "redis_compat/migrate/shard_target.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "redis_compat/command/error_reply.h"
#include "redis_compat/migrate/list_moves.h"
#include "store/base/log.h"
#include "store/base/text/shown_text.h"

namespace cloakroom {
namespace {

// A clock offset from the primary below this threshold is ignored, because it may just be network
// latency.
constexpr TimeMs kSameClockMs = 500;
// How many old entries to free per log record while loading a dump. This is more than a record
// adds.
constexpr size_t kFreeEach = 4096;
// The approximate size of each log record when the keys of whole slots are deleted.
constexpr size_t kDeletionBytes = size_t{64} << 10;

/// Returns a command's first argument, which is nearly always a key. Error messages may show a
/// key's prefix, but never a value.
std::optional<std::string_view> FirstKey(Args args) {
  return args.size() > 1 ? std::optional(args[1]) : std::nullopt;
}

/// Returns the error for a command that Cloakroom cannot execute, and without which the copy would
/// diverge from the source.
tl::unexpected<Error> Refused(const StreamCommand& command, std::optional<std::string_view> key,
                              std::string_view why) {
  return Fail(Code::kUnavailable, "command {}{}{} (db {}) {}", command.args[0],
              key ? " of key " : "", key ? RedactedKey(*key) : "", command.db, why);
}

/// Returns the error for a replicated EVAL, which Redis before 7 sends if lua-replicate-commands is
/// off.
Result<void> RefuseScript(const StreamCommand& command) {
  return Fail(
      Code::kUnavailable,
      "command {} replicates a script instead of its effects; on Redis 5 or later, run CONFIG SET "
      "lua-replicate-commands yes on the source (then BGREWRITEAOF for an append-only file)",
      command.args[0]);
}

}  // namespace

ShardTarget::ShardTarget(Shard& shard, Dispatcher& dispatcher, const Options& options)
    : shard_(shard),
      dispatcher_(dispatcher),
      options_(options),
      wall_offset_ms_(shard.wall_offset_ms()),
      flush_all_(dispatcher.registry().FindOriginal("flushall")),
      left_out_(shard) {
  client_.auth.logged_in = true;
  client_.origin.decides_expiry = true;
  client_.origin.address = "primary";
  shard_.set_time_held(true);
}

ShardTarget::~ShardTarget() {
  if (syncing_) shard_.set_loading(false);
  shard_.set_time_held(false);
}

void ShardTarget::SetPrimaryTime(TimeMs wall) {
  const TimeMs offset = wall - shard_.now();
  wall_offset_ms_ =
      std::abs(offset - shard_.wall_offset_ms()) <= kSameClockMs ? shard_.wall_offset_ms() : offset;
}

// While the disk accepts no data, input waits in the kernel and not in our memory.
bool ShardTarget::Ready() const {
  return !shard_.durability().Congested() && !shard_.durability().Refuses() &&
         !(options_.is_saving && options_.is_saving());
}

Result<bool> ShardTarget::Release() {
  size_t entries = 0;
  keys().ForEachDatabase([&](uint32_t db) { entries += keys().Size(db); });
  return entries == 0 || !options_.save_state ? Result<bool>(true) : options_.save_state();
}

const Keyspace& ShardTarget::keys() const { return std::as_const(shard_).keys(); }

void ShardTarget::BeginFullSync() {
  skipped_ = {};
  syncing_ = true;
  shard_.set_loading(true);
  EndAllKeys();
}

// Commits a batch, and frees old entries during a full sync. A loading shard is not swept, so
// memory would otherwise hold both the old and the new keys.
void ShardTarget::Commit(WriteBatch& batch) {
  shard_.Commit(batch);
  if (!syncing_) return;
  shard_.keys().DrainDetached(kFreeEach);
  shard_.keys().RelieveLoading();
}

void ShardTarget::LeftOut(const RdbKey& key) {
  if (!options_.refuse_unsupported) left_out_.Dumped(key);
}

void ShardTarget::EndFullSync(const RdbImport::Report& report) {
  skipped_.keys = report.other_keys;
  skipped_.description = DescribeOthers(report);
  if (skipped_.keys > 0) Log(LogLevel::kWarning, "Left out: {}", skipped_.description);
  shard_.keys().RelieveLoading(true);
  shard_.WarnOfExcessKeys();
  if (std::exchange(syncing_, false)) shard_.set_loading(false);
}

void ShardTarget::AbortFullSync(bool retries) {
  EndAllKeys();
  if (!retries && std::exchange(syncing_, false)) shard_.set_loading(false);
}

/// Deletes the keys of all databases. Sessions stay.
void ShardTarget::EndAllKeys() {
  left_out_.Clear();
  keys().ForEachDatabase([this](uint32_t db) { batch_.FlushDb(db); });
  shard_.Commit(batch_);
}

/// Deletes the keys of `slots` in all databases.
void ShardTarget::EndSlots(const SlotSet& slots) {
  left_out_.ClearSlots(slots);
  for (uint32_t db = 0; db < keys().databases(); ++db) {
    if (keys().Size(db) == 0) continue;
    uint64_t cursor = 0;
    do {
      cursor =
          keys().ScanSlots(db, slots, cursor, shard_.newest().time_ms,
                           [&](const Entry& entry) { batch_.Delete(db, keys().Ref(entry.key())); });
      if (batch_.bytes().size() >= kDeletionBytes) shard_.Commit(batch_);
    } while (cursor != 0);
  }
  if (!batch_.empty()) shard_.Commit(batch_);
}

/// Returns the local equivalent of a replicated Redis command, or nullptr. Session commands are
/// excluded because Redis has no sessions, cluster commands because they concern the source's
/// cluster, and scripts because they might change different keys here.
const Command* ShardTarget::Resolve(Args args) const {
  const Command* const found = dispatcher_.registry().ResolveOriginal(args);
  const bool foreign = found != nullptr && (found->full_name.starts_with("session.") ||
                                            found->full_name.starts_with("cluster") ||
                                            (found->spec->flags & kRunsScripts) != 0);
  return foreign ? nullptr : found;
}

std::string_view ShardTarget::OriginalName(std::string_view name) const {
  return dispatcher_.registry().OriginalName(name).value_or(name);
}

void ShardTarget::Expect(StreamCommand& command) {
  if (command.args.size() < 2 || command.db >= keys().databases()) return;
  command.first_key = keys().Ref(command.args[1]);
  keys().PrefetchBucket(command.db, command.first_key.position);
}

Result<void> ShardTarget::Execute(const StreamCommand& command) {
  if (DecidedConditions::IsRepeatedEntry(command.args)) return {};
  if (const std::optional<NewerStreamWrite> write = NewerStreamWrite::Of(command.args))
    return EditGroups(command, *write);
  const Args args =
      absolute_.Rewrite(decided_.Rewrite(command.args), ToWall(shard_.now(), wall_offset_ms_));
  const Command* const found = Resolve(args);
  if (found == nullptr) return TakeUnsupported(command);
  // PFCOUNT is the one read that changes a value: it caches the count.
  if ((found->spec->flags & kWrite) == 0 && found->spec->name != "pfcount") return {};
  return Change(command, args, *found);
}

Result<void> ShardTarget::Admit(const StreamCommand& command) const {
  using enum UnsupportedCommand::Effect;
  const Args args = command.args;
  const std::string_view name = DecidedConditions::PlainName(args[0]);
  if (Resolve(name == args[0] ? args : Args({&name, 1})) != nullptr) return {};
  const UnsupportedCommand& unsupported = FindUnsupportedCommand(args);
  switch (unsupported.effect) {
    case kNothing:
    case kMovesItems:
      return {};
    case kEmptiesSlots:
      if (EmptiedSlots(args)) return {};
      return Refused(command, std::nullopt, "lists its slots in an unknown format");
    case kEditsGroups:
      if (NewerStreamWrite::Of(args)) return {};
      return Refused(command, FirstKey(args), "has arguments in an unknown format");
    case kScript:
      return RefuseScript(command);
    case kUnknown:
      return Refused(command, FirstKey(args),
                     "is unknown, so it can be neither executed nor skipped");
    default:
      break;
  }
  if (!options_.refuse_unsupported) return {};
  return Refused(command, WrittenKey(unsupported, args),
                 "is for an unsupported data type (" + std::string(unsupported.type) +
                     "); option import-other-types skip leaves such commands out");
}

/// Executes a replicated write. `args` is `command`, rewritten for the local command `found`.
Result<void> ShardTarget::Change(const StreamCommand& command, Args args, const Command& found) {
  if (&found == flush_all_) {
    EndAllKeys();
    return {};
  }
  if (command.db >= keys().databases())
    return Refused(
        command, FirstKey(args),
        "needs more than " + std::to_string(keys().databases()) + " databases (option databases)");
  if (!options_.refuse_unsupported) {
    const SkippedKeys::Verdict verdict =
        left_out_.Take(command.db, args, *found.spec, wall_offset_ms_);
    if (verdict.left_out) CountSkipped(command.args[0], verdict.left_out);
    if (verdict.done) return {};
  }
  client_.db = command.db;
  const Result<void> done = dispatcher_.executor().ExecuteForPrimary(
      client_, args, found, command.first_key, wall_offset_ms_);
  if (done) return {};
  return Refused(command, FirstKey(args), "fails here: " + ErrorLine(done.error()));
}

Result<void> ShardTarget::EditGroups(const StreamCommand& command, const NewerStreamWrite& write) {
  if (write.addition().size() > 0)
    TRY_VOID(Execute({command.db, write.addition(), command.first_key}));
  const KeyRef key = keys().Ref(command.args[1]);
  const Entry* const entry =
      command.db < keys().databases() ? keys().FindStored(command.db, key) : nullptr;
  if (entry == nullptr || entry->type() != ValueType::kStream)
    return Refused(command, key.bytes, "fails here: the key is not a stream");
  write.AddOps({command.db, key, entry}, batch_);
  shard_.Commit(batch_);
  return {};
}

/// Applies the known effects of an unsupported command, if Admit() allows skipping it.
Result<void> ShardTarget::TakeUnsupported(const StreamCommand& command) {
  TRY_VOID(Admit(command));
  const UnsupportedCommand& unsupported = FindUnsupportedCommand(command.args);
  if (unsupported.effect == UnsupportedCommand::Effect::kNothing) return {};
  if (unsupported.effect == UnsupportedCommand::Effect::kMovesItems) return MoveItems(command);
  if (unsupported.effect == UnsupportedCommand::Effect::kEmptiesSlots) {
    if (const std::optional<SlotSet> slots = EmptiedSlots(command.args)) EndSlots(*slots);
    return {};
  }
  CountSkipped(command.args[0], WrittenKey(unsupported, command.args));
  left_out_.Skip(command.db, command.args, unsupported);
  return {};
}

/// Executes LMOVEM as a push and a pop, in one record.
Result<void> ShardTarget::MoveItems(const StreamCommand& command) {
  if (!in_transaction_) return ExecuteTransaction({&command, 1});
  const std::optional<std::string_view> key = FirstKey(command.args);
  const auto steps =
      ListMoveCommands(command.args, key && command.db < keys().databases()
                                         ? keys().FindStored(command.db, keys().Ref(*key))
                                         : nullptr);
  if (!steps) return Refused(command, key, "has an effect that is unknown here");
  for (const std::vector<std::string>& step : *steps) {
    const std::vector<std::string_view> args(step.begin(), step.end());
    TRY_VOID(Execute({command.db, Args(args), keys().Ref(args[1])}));
  }
  return {};
}

void ShardTarget::CountSkipped(std::string_view name, std::optional<std::string_view> key) {
  ++skipped_.commands;
  std::string upper(name);
  for (char& letter : upper)
    if (letter >= 'a' && letter <= 'z') letter = static_cast<char>(letter - 'a' + 'A');
  const auto at = skipped_.by_name.find(upper);
  if (at != skipped_.by_name.end()) {
    ++at->second;
    return;
  }
  if (skipped_.by_name.size() >= kNamesMax) return;
  skipped_.by_name.emplace(upper, 1);
  Log(LogLevel::kWarning, "Left out: command {}{}{}", upper, key ? ", the first of key " : "",
      key ? RedactedKey(*key) : "");
}

Result<void> ShardTarget::ExecuteTransaction(std::span<const StreamCommand> commands) {
  shard_.OpenRecord();
  in_transaction_ = true;
  Result<void> done;
  for (const StreamCommand& command : commands) {
    done = Execute(command);
    if (!done) break;
  }
  in_transaction_ = false;
  shard_.CloseRecord();
  return done;
}

void ShardTarget::Publish(std::string_view channel, std::string_view message, bool sharded) {
  if (published_) published_(channel, message, sharded);
}

}  // namespace cloakroom
