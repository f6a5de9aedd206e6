#include "store/persistence/state_directory.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/persistence/directory_files.h"
#include "store/snapshot/snapshot_files.h"
#include "store/wal/wal_format.h"

namespace cloakroom {
namespace {

// The marker files:
//   kReplaced  the data directory is incomplete
//   kSynced    a full resync replaced the data, and nothing was persisted since
//   kRenaming  the files with kPreviousSuffix belong to the current data
using file_name::kRenaming;
using file_name::kReplaced;
using file_name::kSynced;

constexpr std::string_view kPreviousSuffix = ".before-resync";

bool IsSegmentFile(std::string_view name) { return ParseWalSegmentName(name).has_value(); }
bool IsPreviousFile(std::string_view name) { return name.ends_with(kPreviousSuffix); }

}  // namespace

StateDirectory::StateDirectory(Clock& clock, Random& random, Disk& disk, Shard& shard,
                               const PersistenceOptions& options)
    : disk_(disk),
      random_(random),
      shard_(shard),
      options_(options),
      clock_file_(clock, disk, options.directory),
      newest_state_(disk, options.directory) {
  BeginHistory();
}

SnapshotHeader StateDirectory::HeaderNow() const {
  const RecordHeader newest = shard_.newest();
  return {history_,
          newest.sequence,
          newest.epoch,
          newest.time_ms,
          shard_.clock().offsets().At(newest.time_ms),
          shard_.clock().clock_skew_ms()};
}

Result<void> StateDirectory::BeginKeeping() {
  TRY_VOID(Claim());
  if (foreign_) {
    // Remove the files of the unrelated data set. Its snapshots may have higher sequence numbers,
    // and the next startup would then load them.
    TRY_VOID(BeginReplacing());
    TRY_VOID(RemoveAll());
  }
  keeps_clock_ = true;
  return {};
}

Result<void> StateDirectory::FinishReplacing() {
  TRY(const std::vector<std::string> previous, PathsOf(IsPreviousFile));
  TRY(const bool is_half, IsHalfReplaced(disk_, path()));
  if (is_half) {
    Log(LogLevel::kWarning, "A full sync was interrupted: {}",
        previous.empty() ? "deleting the remains of the old and the new data"
                         : "returning to the previous data");
    if (!InjectBug(Bug::kIgnoresSyncMark)) TRY_VOID(RemoveAll());
    TRY_VOID(CreateMarker(disk_, path(), previous.empty() ? kSynced : kRenaming));
    TRY_VOID(RemoveMarker(disk_, path(), kReplaced));
    if (std::exchange(replacing_, false)) shard_.durability().set_disk_incomplete(false);
  }
  has_previous_ = !previous.empty();
  TRY(const bool is_renaming, HasFile(disk_, path(), kRenaming));
  if (!is_renaming) {
    DropPrevious();
    return {};
  }
  for (const std::string& file : previous)
    TRY_VOID(disk_.RenameNow(file, file.substr(0, file.size() - kPreviousSuffix.size())));
  has_previous_ = false;
  TRY_VOID(SyncDirectories());
  return RemoveMarker(disk_, path(), kRenaming);
}

Result<void> StateDirectory::SetAside() {
  TRY_VOID(CreateMarker(disk_, path(), kRenaming));
  has_previous_ = true;
  TRY(std::vector<std::string> files, PathsOf(IsSegmentFile));
  TRY(const SnapshotList snapshots, ListSnapshots(disk_, path()));
  for (const SnapshotFile& snapshot : snapshots.snapshots) files.push_back(snapshot.path);
  for (const std::string& file : files)
    TRY_VOID(disk_.RenameNow(file, file + std::string(kPreviousSuffix)));
  TRY_VOID(SyncDirectories());
  TRY_VOID(BeginReplacing());
  return RemoveMarker(disk_, path(), kRenaming);
}

/// A file that remains after an error is removed at the next start.
void StateDirectory::DropPrevious() {
  if (!std::exchange(has_previous_, false)) return;
  for (const std::string& file : PathsOf(IsPreviousFile).value_or(std::vector<std::string>()))
    if (const Result<void> removed = disk_.RemoveNow(file); !removed)
      Log(LogLevel::kWarning, "{}", removed.error().message);
  static_cast<void>(SyncDirectories());
}

/// The files in the data directory and the log's directory whose names match.
Result<std::vector<std::string>> StateDirectory::PathsOf(bool (*matches)(std::string_view name)) {
  std::vector<std::string> paths;
  for (const std::string& directory : {path(), log_path()}) {
    const Result<std::vector<std::string>> names = disk_.ListNow(directory);
    if (!names && names.error().code != Code::kNotFound) return tl::unexpected(names.error());
    for (const std::string& name : names.value_or(std::vector<std::string>()))
      if (matches(name)) paths.push_back(fmt::format("{}/{}", directory, name));
  }
  return paths;
}

Result<void> StateDirectory::SyncDirectories() {
  Result<void> synced = disk_.SyncDirectoryNow(log_path());
  if (!synced && synced.error().code != Code::kNotFound) return synced;
  return disk_.SyncDirectoryNow(path());
}

Result<void> StateDirectory::BeginReplacing() {
  TRY_VOID(newest_state_.Forget());
  if (Result<void> marked = CreateMarker(disk_, path(), kReplaced); !marked) {
    // The old data stays in use, but a restart would ignore it if the marker file reached the disk.
    if (!replacing_ && !RemoveMarker(disk_, path(), kReplaced))
      shard_.durability().set_disk_incomplete(true);
    return marked;
  }
  shard_.durability().set_disk_incomplete(true);
  replacing_ = true;
  return {};
}

Result<void> StateDirectory::Replace() {
  BeginHistory();
  if (!replacing_) {
    foreign_ = true;
    shard_.durability().set_disk_incomplete(false);
    return {};
  }
  TRY_VOID(RemoveAll());
  if (options_.keeps()) return {};
  replacing_ = false;  // Persistence is now disabled.
  shard_.durability().set_disk_incomplete(false);
  return disk_.RemoveNow(PathIn(path(), kReplaced));
}

/// Removes the marker file synchronously, because a background removal could delete the marker of
/// the next full resync.
bool StateDirectory::EndReplacing() {
  if (const Result<void> removed = RemoveMarker(disk_, path(), kReplaced); !removed) {
    Log(LogLevel::kWarning, "{}", removed.error().message);
    return false;
  }
  replacing_ = false;
  DropPrevious();
  return true;
}

Result<void> StateDirectory::RemoveAll() {
  // Unfinished snapshots are removed first, so that a SnapshotSaver can no longer rename one.
  TRY(const SnapshotList before, ListSnapshots(disk_, path()));
  for (const std::string& unfinished : before.unfinished) TRY_VOID(disk_.RemoveNow(unfinished));
  TRY(const std::vector<std::string> files, disk_.ListNow(path()));
  for (const std::string& name : files)
    if (ParseLooseLogMark(name)) TRY_VOID(disk_.RemoveNow(path() + "/" + name));
  TRY(const SnapshotList snapshots, ListSnapshots(disk_, path()));
  for (const SnapshotFile& snapshot : snapshots.snapshots) TRY_VOID(disk_.RemoveNow(snapshot.path));
  TRY_VOID(RemoveSegments(0, UINT64_MAX));
  TRY_VOID(disk_.SyncDirectoryNow(path()));
  foreign_ = false;
  return {};
}

Result<void> StateDirectory::SaveClock() {
  TRY_VOID(clock_file_.SaveNow(shard_.clock()));
  keeps_clock_ = true;
  return {};
}

void StateDirectory::SaveClockIfChanged() {
  if (keeps_clock_) clock_file_.SaveIfChanged(shard_.clock());
}

Result<void> StateDirectory::RemoveSegments(uint64_t from, uint64_t before) {
  const std::string directory = log_path() + "/";
  const Result<std::vector<std::string>> names = disk_.ListNow(log_path());
  if (!names)
    return names.error().code == Code::kNotFound ? Result<void>() : tl::unexpected(names.error());
  for (const std::string& name : *names)
    if (const auto first = ParseWalSegmentName(name); first && *first >= from && *first < before)
      TRY_VOID(disk_.RemoveNow(directory + name));
  return disk_.SyncDirectoryNow(log_path());
}

Result<bool> WasReplaced(Disk& disk, const std::string& directory) {
  TRY(const bool is_half, IsHalfReplaced(disk, directory));
  return is_half ? true : HasFile(disk, directory, kSynced);
}

Result<bool> IsHalfReplaced(Disk& disk, const std::string& directory) {
  return HasFile(disk, directory, kReplaced);
}

}  // namespace cloakroom
