#include "redis_compat/migrate/shard_target.h"

#include <algorithm>
#include <cstdlib>
#include <utility>
#include <vector>

#include "redis_compat/command/error_reply.h"
#include "store/base/check.h"
#include "store/base/log.h"
#include "store/base/number.h"
#include "store/base/shown_text.h"

namespace cloakroom {
namespace {

// If the primary's clock differs by less than this, the clocks are assumed to be equal. The
// difference may only be the delay of the answer.
constexpr TimeMs kSameClockMs = 500;
// How many old entries to free for each record of a dump. A record has fewer new ones.
constexpr size_t kFreeEach = 4096;

/// The first word after the name, which nearly always is a key. Errors show the beginning of a key,
/// but never a value.
std::string_view FirstKey(Args args) { return args.size() > 1 ? args[1] : std::string_view(); }

/// The error for a command that cannot be executed here. The copy would be wrong after it.
tl::unexpected<Error> Refused(const StreamCommand& command, std::string_view key,
                              std::string_view why) {
  return Fail(Code::kUnavailable, "command {}{}{} (db {}) {}", command.args[0],
              key.empty() ? "" : " of key ", key.empty() ? "" : ShownKey(key), command.db, why);
}

/// The error for EVAL, which a Redis below 7 sends if lua-replicate-commands is off.
Result<void> RefuseScript(const StreamCommand& command) {
  return Fail(Code::kUnavailable,
              "command {} has a script instead of what that changes; from Redis 5 on, CONFIG SET "
              "lua-replicate-commands yes there mends that (in an append-only file with the next "
              "BGREWRITEAOF)",
              command.args[0]);
}

}  // namespace

ShardTarget::ShardTarget(Shard& shard, Dispatcher& dispatcher, const Options& options)
    : shard_(shard),
      dispatcher_(dispatcher),
      options_(options),
      ahead_ms_(shard.ahead()),
      flush_all_(dispatcher.registry().Find("flushall")) {
  client_.authenticated = true;
  client_.address = "primary";
  shard_.set_time_held(true);
}

ShardTarget::~ShardTarget() {
  if (syncing_) shard_.set_loading(false);
  shard_.set_time_held(false);
}

void ShardTarget::SetPrimaryTime(TimeMs wall) {
  const TimeMs heard = wall - shard_.now();
  ahead_ms_ = std::abs(heard - shard_.ahead()) <= kSameClockMs ? shard_.ahead() : heard;
}

// While the disk accepts no data, input waits in the kernel and not in our memory.
bool ShardTarget::Ready() const {
  return !shard_.Congested() && !shard_.Refuses() && !(options_.is_saving && options_.is_saving());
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

// A loading shard is not swept. Without this, memory would hold the old keys and the new ones.
void ShardTarget::Commit(WriteBatch& batch) {
  shard_.Commit(batch);
  if (syncing_) shard_.keys().DrainDetached(kFreeEach);
}

void ShardTarget::EndFullSync(const RdbImport::Report& report) {
  skipped_.keys = report.other_keys;
  skipped_.description = DescribeOthers(report);
  if (skipped_.keys > 0) Log(LogLevel::kWarning, "Left out: {}", skipped_.description);
  if (std::exchange(syncing_, false)) shard_.set_loading(false);
}

void ShardTarget::AbortFullSync(bool retries) {
  EndAllKeys();
  if (!retries && std::exchange(syncing_, false)) shard_.set_loading(false);
}

/// Deletes the keys of all databases. Sessions stay.
void ShardTarget::EndAllKeys() {
  keys().ForEachDatabase([this](uint32_t db) { batch_.FlushDb(db); });
  shard_.Commit(batch_);
}

/// The command that does here what `args` did in the Redis, or nullptr if there is none. A Redis
/// has no sessions, and a script may change other keys here than it did there.
const Command* ShardTarget::Resolve(Args args) const {
  const Command* const found = dispatcher_.registry().Resolve(args);
  const bool foreign = found != nullptr && (found->full_name.starts_with("session.") ||
                                            (found->spec->flags & kRunsScripts) != 0);
  return foreign ? nullptr : found;
}

void ShardTarget::Expect(StreamCommand& command) {
  if (command.args.size() < 2 || command.db >= keys().databases()) return;
  command.first_key = keys().Ref(command.args[1]);
  keys().PrefetchBucket(command.db, command.first_key.position);
}

Result<void> ShardTarget::Execute(const StreamCommand& command) {
  const Command* const found = Resolve(command.args);
  if (found == nullptr) {
    TRY_VOID(Admit(command));
    return SkipUnsupported(command);
  }
  if ((found->spec->flags & kWrite) == 0) return {};  // a command that only reads
  return Change(command, *found);
}

Result<void> ShardTarget::Admit(const StreamCommand& command) const {
  if (Resolve(command.args) != nullptr) return {};
  const UnsupportedCommand& unsupported = FindUnsupportedCommand(command.args);
  if (unsupported.effect == UnsupportedCommand::Effect::kNothing) return {};
  if (unsupported.effect == UnsupportedCommand::Effect::kScript) return RefuseScript(command);
  if (!options_.refuse_unsupported) return {};
  if (unsupported.type.empty())
    return Refused(command, FirstKey(command.args), "is not known here");
  return Refused(command, WrittenKey(unsupported, command.args),
                 "is for a type that there is not here (" + std::string(unsupported.type) +
                     "); option import-other-types skip leaves such out");
}

Result<void> ShardTarget::Change(const StreamCommand& command, const Command& found) {
  if (&found == flush_all_) {
    EndAllKeys();
    return {};
  }
  if (command.db >= keys().databases())
    return Refused(
        command, FirstKey(command.args),
        "needs more than " + std::to_string(keys().databases()) + " databases (option databases)");
  if (!options_.refuse_unsupported && SkipIfSourceMissing(command)) return {};
  client_.db = command.db;
  const Args args = absolute_.Rewrite(command.args, ToWall(shard_.now(), ahead_ms_));
  const Command* const made =
      args.words().data() == command.args.words().data() ? &found : Resolve(args);
  CHECK(made != nullptr);
  Result<void> done =
      dispatcher_.ExecuteForPrimary(client_, args, *made, command.first_key, ahead_ms_);
  if (done) return {};
  if (!options_.refuse_unsupported && done.error().code == Code::kUnavailable &&
      command.args.size() > 1) {  // its value has an unsupported type
    CountSkipped(command.args);
    EndKey(command.db, command.args[1]);
    return {};
  }
  return Refused(command, FirstKey(command.args), "fails here: " + ErrorLine(done.error()));
}

/// Handles a RENAME or COPY whose source does not exist here, because its type is unsupported:
/// deletes the key at the destination. Returns false for any other command.
bool ShardTarget::SkipIfSourceMissing(const StreamCommand& command) {
  const Args args = command.args;
  if (args.size() < 3) return false;
  const bool copies = args.Is(0, "COPY");
  if (!copies && !args.Is(0, "RENAME") && !args.Is(0, "RENAMENX")) return false;
  if (keys().FindStored(command.db, keys().Ref(args[1])) != nullptr) return false;
  int64_t db = command.db;
  for (size_t i = 3; copies && i + 1 < args.size(); ++i)
    if (args.Is(i, "DB")) static_cast<void>(ParseInteger(args[i + 1], db));
  CountSkipped(args);
  if (db >= 0 && db < keys().databases()) EndKey(static_cast<uint32_t>(db), args[2]);
  return true;
}

/// Leaves out an unsupported command. The key or the fields that it writes are deleted, so that no
/// old value stays.
Result<void> ShardTarget::SkipUnsupported(const StreamCommand& command) {
  const UnsupportedCommand& unsupported = FindUnsupportedCommand(command.args);
  if (unsupported.effect == UnsupportedCommand::Effect::kNothing) return {};
  CountSkipped(command.args);
  if (command.db >= keys().databases()) return {};
  if (unsupported.effect == UnsupportedCommand::Effect::kFields)
    EndFields(command);
  else if (const std::string_view key = WrittenKey(unsupported, command.args); !key.empty())
    EndKey(command.db, key);
  return {};
}

void ShardTarget::EndKey(uint32_t db, std::string_view key) {
  const KeyRef ref = keys().Ref(key);
  if (keys().FindStored(db, ref) == nullptr) return;
  batch_.Delete(db, ref);
  shard_.Commit(batch_);
}

/// Deletes the fields of NAME key ... FIELDS count field ... HSETEX has a value after each field.
void ShardTarget::EndFields(const StreamCommand& command) {
  const Args args = command.args;
  const size_t stride = args.Is(0, "HSETEX") ? 2 : 1;
  size_t at = 2;
  while (at < args.size() && !args.Is(at, "FIELDS")) ++at;
  std::vector<std::string_view> fields;
  for (at += 2; at < args.size(); at += stride) fields.push_back(args[at]);
  if (fields.empty()) return;
  const KeyRef key = keys().Ref(args[1]);
  const Entry* const entry = keys().FindStored(command.db, key);
  if (entry == nullptr || entry->type() != ValueType::kHash) return;
  batch_.HashDelete(command.db, key, fields);
  shard_.Commit(batch_);
}

void ShardTarget::CountSkipped(Args args) {
  ++skipped_.commands;
  const auto at = skipped_.by_name.find(args[0]);
  if (at != skipped_.by_name.end()) {
    ++at->second;
    return;
  }
  if (skipped_.by_name.size() >= kNamesMax) return;
  skipped_.by_name.emplace(args[0], 1);
  Log(LogLevel::kWarning, "Left out: command {}, the first of key {}", args[0],
      ShownKey(FirstKey(args)));
}

Result<void> ShardTarget::ExecuteTransaction(std::span<const StreamCommand> commands) {
  shard_.OpenRecord();
  Result<void> done;
  for (const StreamCommand& command : commands) {
    done = Execute(command);
    if (!done) break;
  }
  shard_.CloseRecord();
  return done;
}

void ShardTarget::Publish(std::string_view channel, std::string_view message, bool sharded) {
  if (published_) published_(channel, message, sharded);
}

}  // namespace cloakroom
