#include "redis_compat/jobs/backup_rotation.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>

#include "store/base/log.h"
#include "store/env/disk_path.h"

namespace cloakroom {
namespace {

/// Disk::ListNow follows links. A link to a backup elsewhere must not be removed.
bool IsLink(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_symlink(path, ignored);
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
    if (name == newest) continue;  // the new backup stays, even if the clock was set back
    const std::string path = prefix + name;
    const std::optional<TimeMs> time = plan_.pattern.TimeOf(name);
    if (time && !IsLink(path)) others.emplace_back(*time, path);
  }
  std::sort(others.rbegin(), others.rend());
  for (size_t i = plan_.keep - 1; i < others.size(); ++i)
    old_.push_back(std::move(others[i].second));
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
    result = Fail(Code::kIo, "the backup {} is safe, but not all older ones are gone: {}",
                  plan_.path, result.error().message);
    Log(LogLevel::kWarning, "{}", result.error().message);
  }
  done_(result);
}

}  // namespace cloakroom
