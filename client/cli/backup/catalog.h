#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/cli/backup/manifest.h"
#include "store/base/function_ref.h"

namespace cloakroom::backups {

/// A backup on disk: one folder with a manifest and a snapshot per shard.
struct Backup {
  std::string path;
  TimeMs created_ms = 0;      // from the manifest, or else from the name; 0: unknown
  Result<Manifest> manifest;  // or the error from reading it
  std::string newest_of{};    // the directory that FindBackup searched, if any

  [[nodiscard]] std::string PathOf(const Manifest::File& file) const {
    return path + '/' + file.name();
  }
};

/// The name of a new backup's folder, such as "20261125T033000.123Z".
[[nodiscard]] std::string FolderName(TimeMs created_ms);

/// Lists the backups in `directory`, newest first. Skips hidden folders and unrelated entries.
[[nodiscard]] Result<std::vector<Backup>> ListBackups(const std::string& directory);
/// Returns the backup at `path`, or the newest backup under it, even if that one is damaged.
[[nodiscard]] Result<Backup> FindBackup(const std::string& path);

enum class Depth : uint8_t { kSizes, kChecksums };
/// Checks that the manifest is readable and the files match it. The error lists every mismatch
/// and, if FindBackup chose the backup as the newest, names the newest intact backup.
[[nodiscard]] Result<void> VerifyBackup(const Backup& backup, Depth depth = Depth::kChecksums);
/// Returns the file's SHA-256 in hexadecimal.
[[nodiscard]] Result<std::string> HashFile(const std::string& path);

/// Deletes all but the `keep` newest intact backups in `directory`, counting from `newest`.
/// Spares backups that predate a data loss, were renamed, or belong to another cluster. Calls
/// `say` with a line for each deleted, spared or damaged backup.
///   errors  kIo  a backup could not be deleted; the rest were still pruned
[[nodiscard]] Result<void> PruneBackups(const std::string& directory, const Backup& newest,
                                        uint32_t keep, FunctionRef<void(const std::string&)> say);

}  // namespace cloakroom::backups
