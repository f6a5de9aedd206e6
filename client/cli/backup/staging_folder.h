#pragma once

#include <string>
#include <vector>

#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom::backups {

/// Returns the names of all files and folders in `directory`.
[[nodiscard]] Result<std::vector<std::string>> ListDirectory(const std::string& directory);

/// A hidden folder that holds a backup in progress. It stays locked while the process runs, and
/// the destructor removes it unless it was published.
class StagingFolder {
 public:
  explicit StagingFolder(Disk& disk) : disk_(disk) {}
  ~StagingFolder();
  StagingFolder(const StagingFolder&) = delete;
  StagingFolder& operator=(const StagingFolder&) = delete;

  /// Creates the folder, and `directory` if needed. Removes folders left by killed processes.
  [[nodiscard]] Result<void> Create(const std::string& directory);
  [[nodiscard]] const std::string& path() const { return path_; }
  /// Renames the folder durably, and returns its new path. Its files must be synced and closed,
  /// because an SMB server refuses to rename a folder with open files.
  ///   errors  kBusy  the name is taken; the folder stays, and can be published under another
  [[nodiscard]] Result<std::string> Publish(const std::string& name);

  /// Deletes a folder. Renames it first, so that a partial folder is never listed or published.
  [[nodiscard]] static Result<void> Discard(const std::string& path);

 private:
  void Unlock();

  Disk& disk_;
  std::string path_;  // empty: there is nothing to remove
  int lock_ = -1;
};

}  // namespace cloakroom::backups
