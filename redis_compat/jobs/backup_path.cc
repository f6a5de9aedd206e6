#include "redis_compat/jobs/backup_path.h"

#include <algorithm>
#include <filesystem>

#include "store/env/disk_path.h"
#include "store/persistence/persistence.h"

namespace cloakroom {
namespace {

constexpr size_t kFileNameMax = 200;

/// Resolves `path` against `base`, and removes ".", ".." and any trailing slash. Does not access
/// the disk.
std::string Normal(const std::string& base, const std::string& path) {
  std::string normal = (std::filesystem::path(base) / path).lexically_normal().string();
  while (normal.size() > 1 && normal.ends_with('/')) normal.pop_back();
  return normal;
}

/// Whether `directory` holds the server's snapshots or its log.
bool HoldsData(const Settings& settings, const std::string& working_directory,
               const std::string& directory) {
  const std::string data = Normal(working_directory, settings.persistence.directory);
  return directory == data || directory == Normal(data, settings.persistence.log_name);
}

}  // namespace

// Backup paths are confined to backup-dir, so that a client cannot write to other files.
Result<std::string> PrepareBackup(Disk& disk, const Settings& settings,
                                  const std::string& working_directory, std::string_view name) {
  if (settings.backup_dir.empty())
    return Fail(Code::kUnavailable, "backup-dir is not set: set it to a directory for backups");
  const std::string directory = Normal(working_directory, settings.backup_dir);
  if (HoldsData(settings, working_directory, directory))
    return Fail(Code::kUnavailable,
                "backup-dir is {}, where the server keeps its own files: give backups a directory "
                "of their own",
                directory);
  const auto refused = [&](std::string_view why) {
    return Fail(Code::kInvalid, "'{}' is not a valid backup name in {}: {}",
                name.substr(0, kFileNameMax), directory, why);
  };
  // Reject control characters, because the name appears in INFO and in the server log.
  if (std::any_of(name.begin(), name.end(), [](unsigned char byte) { return byte < ' '; }))
    return refused("it has a control character");
  std::string_view file = name;
  if (const size_t slash = name.rfind('/'); slash != name.npos) {
    // Also accept the directory as it is spelled in the configuration, because `dir` may be a
    // symbolic link to the working directory.
    const std::string parent = Normal("", DirectoryOf(std::string(name)));
    if (parent != directory && parent != Normal("", settings.backup_dir) &&
        parent != Normal(settings.dir, settings.backup_dir))
      return refused("it must be a file name, or the path of a file in that directory");
    file.remove_prefix(slash + 1);
  }
  if (file.empty() || file.starts_with('.') || file.size() > kFileNameMax)
    return refused("a name must have 1 to 200 bytes, and must not start with '.'");
  if (Persistence::IsOwnName(file))
    return refused("the name is reserved for the server's own files");
  TRY_VOID(disk.MakeDirectoryNow(directory));  // the backup job syncs the parent directory
  std::string path = Normal(directory, std::string(file));
  const Result<DiskFilePtr> found = disk.OpenNow(path, Disk::Mode::kRead);
  if (found) return refused("the file already exists");
  if (found.error().code != Code::kNotFound) return tl::unexpected(found.error());
  return path;
}

}  // namespace cloakroom
