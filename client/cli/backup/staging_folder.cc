#include "client/cli/backup/staging_folder.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <utility>

#include "store/env/disk_path.h"

namespace cloakroom::backups {
namespace {

namespace fs = std::filesystem;

constexpr const char* kStagingPrefix = ".cloakroom-partial-";
constexpr const char* kDiscardedSuffix = ".discarded";

/// Locks a folder. Returns the file descriptor that holds the lock, or -1 on failure.
int LockFolder(const fs::path& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0 || flock(fd, LOCK_EX | LOCK_NB) == 0) return fd;
  close(fd);
  return -1;
}

void RemoveIfAbandoned(const fs::path& path) {
  std::error_code error;
  // Keep an empty folder, because another process may have just created it and not locked it yet.
  if (fs::is_empty(path, error)) return;
  const int lock = LockFolder(path);
  if (lock < 0) return;
  close(lock);
  static_cast<void>(StagingFolder::Discard(path));
}

Result<void> MakeDirectories(Disk& disk, const std::string& directory) {
  std::error_code error;
  if (fs::exists(directory, error) || error) return {};
  if (const std::string parent = DirectoryOf(directory); parent != directory)
    TRY_VOID(MakeDirectories(disk, parent));
  return MakeDirectoryDurably(disk, directory);
}

}  // namespace

Result<std::vector<std::string>> ListDirectory(const std::string& directory) {
  std::vector<std::string> names;
  std::error_code error;
  for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error))
    names.push_back(at->path().filename());
  if (error) return Fail(Code::kIo, "cannot list {}: {}", directory, error.message());
  return names;
}

StagingFolder::~StagingFolder() {
  Unlock();
  std::error_code error;
  if (!path_.empty()) fs::remove_all(path_, error);
}

void StagingFolder::Unlock() {
  if (lock_ >= 0) close(std::exchange(lock_, -1));
}

Result<void> StagingFolder::Create(const std::string& directory) {
  TRY_VOID(MakeDirectories(disk_, directory));
  TRY(const std::vector<std::string> names, ListDirectory(directory));
  for (const std::string& name : names)
    if (name.starts_with(kStagingPrefix)) RemoveIfAbandoned(fs::path(directory) / name);
  std::string path = (fs::path(directory) / kStagingPrefix).string() + "XXXXXX";
  if (mkdtemp(path.data()) == nullptr)
    return Fail(Code::kIo, "cannot create a directory in {}: {}", directory, std::strerror(errno));
  path_ = std::move(path);
  // A failure to lock is harmless: on a file system without locks, no other process can lock the
  // folder and remove it.
  lock_ = LockFolder(path_);
  return {};
}

Result<std::string> StagingFolder::Publish(const std::string& name) {
  std::string published = fs::path(path_).replace_filename(name);
  TRY_VOID(disk_.SyncDirectoryNow(path_));
  Unlock();
  const Result<void> renamed = disk_.RenameNow(path_, published);
  if (std::error_code error; !renamed && fs::exists(published, error))
    return Fail(Code::kBusy, "{}", renamed.error().message);
  TRY_VOID(renamed);
  path_.clear();
  TRY_VOID(disk_.SyncDirectoryNow(DirectoryOf(published)));
  return published;
}

Result<void> StagingFolder::Discard(const std::string& path) {
  fs::path hidden(path);
  std::error_code error;
  if (!path.ends_with(kDiscardedSuffix)) {
    hidden.replace_filename(kStagingPrefix + hidden.filename().string() + kDiscardedSuffix);
    fs::rename(path, hidden, error);
  }
  if (!error) fs::remove_all(hidden, error);
  // A missing folder is not an error, because another run may have deleted it first.
  if (!error || error == std::errc::no_such_file_or_directory) return {};
  return Fail(Code::kIo, "cannot delete {}: {}", path, error.message());
}

}  // namespace cloakroom::backups
