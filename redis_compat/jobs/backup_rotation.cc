#include "redis_compat/jobs/backup_rotation.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>

#include "store/base/log.h"
#include "store/env/disk_path.h"
#include "store/snapshot/snapshot_format.h"

namespace cloakroom {
namespace {

/// Whether `path` is a symbolic link, which Disk::ListNow() does not report. Rotation must not
/// remove a link to a backup stored elsewhere.
bool IsLink(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_symlink(path, ignored);
}

struct BackupSummary {
  uint64_t sequence = 0;
  uint64_t entries = 0;
};

/// Reads only the header and the trailer of a backup.
Result<BackupSummary> Summarize(Disk& disk, const std::string& path) {
  TRY(const DiskFilePtr file, disk.OpenNow(path, Disk::Mode::kRead));
  std::string bytes(kSnapshotHeaderBytes, '\0');
  TRY_VOID(file->ReadNow(0, bytes));
  TRY(const SnapshotHeader header, DecodeSnapshotHeader(bytes));
  const uint32_t salt = SnapshotSalt(bytes);
  bytes.resize(kSnapshotBlockBytes + SnapshotEnd::kBytes);
  TRY(const uint64_t size, file->SizeNow());
  TRY_VOID(file->ReadNow(size - bytes.size(), bytes));
  if (!BlockChecksumMatches(bytes, salt)) return Fail(Code::kDamaged, "{} is truncated", path);
  return BackupSummary{header.sequence, DecodeEnd(bytes.substr(kSnapshotBlockBytes)).entries};
}

/// Whether the server seems to have lost its data between two backups: it is empty, or its log has
/// started over and it has less than half of the entries.
bool ShowsDataLoss(const BackupSummary& old, const BackupSummary& newest) {
  return (newest.entries == 0 || newest.sequence < old.sequence) &&
         2 * newest.entries < old.entries;
}

}  // namespace

void BackupRotation::OnBackupEnded(const Result<void>& saved) {
  if (!saved) return done_(saved);
  if (Result<void> found = FindOld(); !found) return End(std::move(found));
  RemoveNext();
}

Result<void> BackupRotation::FindOld() {
  const std::string directory = DirectoryOf(plan_.path);
  const std::string prefix = directory + "/";
  const std::string newest = plan_.path.substr(plan_.path.rfind('/') + 1);
  TRY(const std::vector<std::string> names, disk_.ListNow(directory));
  std::vector<std::pair<TimeMs, std::string>> others;
  for (const std::string& name : names) {
    if (name == newest) continue;  // Always keep the new backup, even if the clock was set back.
    const std::string path = prefix + name;
    const std::optional<TimeMs> time = plan_.pattern.TimeOf(name);
    if (time && !IsLink(path)) others.emplace_back(*time, path);
  }
  std::sort(others.rbegin(), others.rend());
  const BackupSummary saved = Summarize(disk_, plan_.path).value_or(BackupSummary());
  for (size_t i = plan_.keep - 1; i < others.size(); ++i) {
    std::string& path = others[i].second;
    if (const auto old = Summarize(disk_, path); old && ShowsDataLoss(*old, saved))
      Log(LogLevel::kWarning, "Keeping {}: it has {} entries, but the new backup has only {}", path,
          old->entries, saved.entries);
    else
      old_.push_back(std::move(path));
  }
  return {};
}

void BackupRotation::RemoveNext() {
  if (old_.empty()) return End({});
  const std::string path = std::move(old_.back());
  old_.pop_back();
  disk_.Remove(path, [this, path](Result<void> removed) {
    if (!removed && removed.error().code != Code::kNotFound) return End(std::move(removed));
    if (removed) Log(LogLevel::kNotice, "Removed {}: {} newer backups are kept", path, plan_.keep);
    RemoveNext();
  });
}

void BackupRotation::End(Result<void> result) {
  if (!result) {
    result = Fail(Code::kIo, "the backup {} is safe, but not all older ones could be deleted: {}",
                  plan_.path, result.error().message);
    Log(LogLevel::kWarning, "{}", result.error().message);
  }
  done_(result);
}

}  // namespace cloakroom
