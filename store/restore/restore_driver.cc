#include "store/restore/restore_driver.h"

#include <algorithm>
#include <set>

#include "store/base/text/utf8.h"

namespace cloakroom {
namespace {

using RestoreOperation = RestoreRequest::Operation;

/// Sends `request` to every shard marked by this restore. Only the last shard gets the settings.
Result<void> SendToMarked(TargetShards& target, const RestoreRequest& request) {
  std::vector<TargetShard*> marked;
  for (TargetShard& shard : target.all())
    if (target.IsOurs(shard)) marked.push_back(&shard);
  for (TargetShard* const shard : marked)
    TRY_VOID(
        target.Send(*shard, shard == marked.back() ? request : RestoreRequest{request.operation}));
  return {};
}

/// Fences off earlier restore attempts, so that they can no longer change the shards' restore
/// marks.
Result<void> TakeOverMarks(TargetShards& target) {
  for (TargetShard& shard : target.all())
    if (const RestoreMark mark = shard.status.mark; mark.exists())
      TRY_VOID(target.Send(shard, {.operation = RestoreOperation::kTakeOver, .body = mark.name}));
  return {};
}

/// Whether an earlier restore attempt loaded all data. Shards without a restore mark have then
/// already been reopened to clients.
bool IsFullyLoaded(const TargetShards& target) {
  using enum RestoreMark::Stage;
  return target.IsAnyMarked() && target.CountAt(kLoading) == 0 &&
         (target.CountAt(kNone) == 0 || target.CountAt(kLoaded) == 0);
}

Result<void> CheckRestorable(TargetShards& target, const std::string& name) {
  std::set<std::string> obstacles;
  for (const TargetShard& shard : target.all()) {
    const RestoreMark& mark = shard.status.mark;
    if (mark.exists() && mark.name != name)
      return Fail(Code::kUnavailable, "the target has an unfinished restore of {}, and this is {}",
                  mark.name, name);
    if (mark.exists() || shard.status.is_empty || IsFullyLoaded(target)) continue;
    TRY(const RestoreContents contents, target.ContentsOf(shard));
    obstacles.insert(contents.obstacles.begin(), contents.obstacles.end());
  }
  if (obstacles.empty()) return {};
  std::string lines;
  for (const std::string& obstacle : obstacles) AppendPrintable(lines += "\n  ", obstacle);
  return Fail(Code::kUnavailable,
              "the target is not empty. It has{}\nBack that data up and delete it, which keeps the "
              "blocks, or restore into a new server",
              lines);
}

/// Marks all shards for the restore. Slots can migrate until then, so their owners are reread.
Result<void> MarkAllShards(TargetShards& target, const RestoreRequest& begin) {
  const auto is_ours = [&target](const TargetShard& shard) { return target.IsOurs(shard); };
  // Mark all shards at once, so that none stays open to clients if the restore tool dies.
  target.Broadcast(begin);
  do {
    for (TargetShard& shard : target.all()) TRY_VOID(target.Send(shard, begin));
    TRY_VOID(target.Discover());
  } while (!std::ranges::all_of(target.all(), is_ours));
  return {};
}

}  // namespace

Result<RestoreReport> RestoreBackup(Disk& disk, const RestoreOptions& options,
                                    TargetShards& target) {
  TRY_VOID(target.Discover());
  uint32_t databases = UINT32_MAX;
  for (const TargetShard& shard : target.all())
    databases = std::min(databases, shard.status.databases);
  BackupSender backup(disk, options);
  TRY_VOID(backup.Open(databases));
  RestoreReport report{backup.Name()};
  TRY_VOID(CheckRestorable(target, report.name));
  TRY_VOID(backup.Check());
  auto settings = backup.Settings();
  TRY_VOID(options.merge_accounts(settings));

  TRY_VOID(TakeOverMarks(target));
  if (!IsFullyLoaded(target)) {
    const bool is_rerun = target.IsAnyMarked();
    const Result<void> marked = MarkAllShards(
        target, {.operation = RestoreOperation::kBegin, .body = report.name, .settings = settings});
    // Undo the marks on failure, since a client may have written to a shard before it was marked.
    if (!marked && !is_rerun && target.Discover())
      static_cast<void>(SendToMarked(target, {RestoreOperation::kOpen}));
    TRY_VOID(marked);
    TRY_VOID(SendToMarked(target, {RestoreOperation::kClear}));
    TRY(report.blocks, backup.Send(target));
    TRY_VOID(target.CheckOwners());
    TRY_VOID(SendToMarked(target, {RestoreOperation::kSeal}));
  }
  TRY_VOID(SendToMarked(target, {RestoreOperation::kSettle}));
  TRY_VOID(SendToMarked(target, {.operation = RestoreOperation::kPrepare, .settings = settings}));
  settings = backup.Settings();
  // Merge the accounts again, because a password may have changed during the restore.
  TRY_VOID(options.merge_accounts(settings));
  TRY_VOID(SendToMarked(target, {.operation = RestoreOperation::kOpen, .settings = settings}));
  for (const TargetShard& shard : target.all()) report.warning += shard.status.warning;
  return report;
}

Result<RestoreReport> AbortRestore(TargetShards& target) {
  TRY_VOID(target.Discover());
  if (!target.IsAnyMarked()) return Fail(Code::kNotFound, "the target has no unfinished restore");
  TRY_VOID(TakeOverMarks(target));
  RestoreReport report;
  for (const TargetShard& shard : target.all())
    if (target.IsOurs(shard)) report.name = shard.status.mark.name;
  if (IsFullyLoaded(target) && target.CountAt(RestoreMark::Stage::kNone) > 0)
    report.warning = "The data was complete and in use, so it stays. The accounts may be missing";
  else
    TRY_VOID(SendToMarked(target, {RestoreOperation::kClear}));
  TRY_VOID(SendToMarked(target, {RestoreOperation::kOpen}));
  return report;
}

}  // namespace cloakroom
