#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/cli/backup/manifest.h"
#include "store/base/function_ref.h"

namespace cloakroom::backups {

/// The folder of one backup.
struct Backup {
  std::string path;
  TimeMs created_ms = 0;      // from the manifest, or else from the name; 0: unknown
  Result<Manifest> manifest;  // or why it cannot be read
  std::string newest_of{};    // the directory from which FindBackup has picked it, if any

  [[nodiscard]] std::string PathOf(const Manifest::File& file) const {
    return path + '/' + file.name();
  }
};

/// The name of a new backup's folder, such as "20261125T033000.123Z".
[[nodiscard]] std::string FolderName(TimeMs created_ms);

/// The backups in `directory`, newest first. Hidden folders and unrelated entries are left out.
[[nodiscard]] Result<std::vector<Backup>> ListBackups(const std::string& directory);
/// The backup at `path`, or the newest one in it, even if that is damaged.
[[nodiscard]] Result<Backup> FindBackup(const std::string& path);

enum class Depth : uint8_t { kSizes, kChecksums };
/// Checks that the manifest can be read, and that the files match it. The error names all that
/// do not. If the backup was picked as the newest, it also names the newest intact one.
[[nodiscard]] Result<void> VerifyBackup(const Backup& backup, Depth depth = Depth::kChecksums);
/// The SHA-256 of a file, in hexadecimal.
[[nodiscard]] Result<std::string> HashFile(const std::string& path);

/// Deletes the backups in `directory` that `keep` newer, intact ones supersede. `newest` is the
/// first of those. Backups from before a loss of data stay, as do renamed ones
/// and those of another cluster. `say` gets a line for each deleted, spared or damaged backup.
///   errors  kIo  a backup could not be deleted; the others were
[[nodiscard]] Result<void> PruneBackups(const std::string& directory, const Backup& newest,
                                        uint32_t keep, FunctionRef<void(const std::string&)> say);

}  // namespace cloakroom::backups
