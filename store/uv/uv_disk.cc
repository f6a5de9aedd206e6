#include "store/uv/uv_disk.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <type_traits>
#include <utility>

#include "store/env/disk_path.h"
#include "store/uv/disk_job.h"
#include "store/uv/uv_file.h"

namespace cloakroom {
namespace {

Result<DiskFilePtr> OpenFile(uv_loop_t* loop, const std::string& path, Disk::Mode mode) {
  int flags = O_CLOEXEC;
  flags |= mode == Disk::Mode::kRead ? O_RDONLY : O_RDWR;
  if (Disk::Creates(mode)) flags |= O_CREAT | O_TRUNC;
  int fd = -1;
  while ((fd = open(path.c_str(), flags, S_IRUSR | S_IWUSR)) < 0)
    if (errno != EINTR) return FileFailure("open", path, errno);
  return DiskFilePtr(new UvFile(loop, fd, path, mode == Disk::Mode::kCreateBulk));
}

Result<void> RenameFile(const std::string& from, const std::string& to) {
  if (std::rename(from.c_str(), to.c_str()) == 0) return {};
  return FileFailure("rename", from, errno);
}

Result<void> RemoveFile(const std::string& path) {
  if (unlink(path.c_str()) == 0) return {};
  return FileFailure("remove", path, errno);
}

Result<void> SyncNames(const std::string& directory) {
  const int fd = open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return FileFailure("open", directory, errno);
  const int error = fsync(fd) == 0 ? 0 : errno;
  close(fd);
  if (error == 0) return {};
  return Fail(Code::kSyncFailed, "cannot sync {}: {}", directory, std::strerror(error));
}

Result<uint64_t> FreeBytesIn(const std::string& directory) {
  struct statvfs status {};
  if (statvfs(directory.c_str(), &status) != 0) return FileFailure("measure", directory, errno);
  return FreeBytesOf(status);
}

}  // namespace

struct UvDisk::Calls final : JobOwner {};

/// A directory operation, such as a rename, that is queued for a worker thread. If a later call
/// uses one of its paths before the worker has run it, that call runs it first.
struct UvDisk::NameChange {
  std::string from;
  std::string to;              // the target path, or empty if the operation has only one path
  std::mutex mutex;            // The mutex is held while the operation runs.
  std::function<void()> make;  // the operation, or nullptr once it has run

  void Finish() {
    const std::lock_guard lock(mutex);
    if (make) std::exchange(make, nullptr)();
  }
};

UvDisk::UvDisk(UvLoop& loop) : loop_(loop.raw()), calls_(new Calls) {}
UvDisk::~UvDisk() { calls_->CloseOwner(); }

/// Blocks until all queued directory operations on `path` have completed.
void UvDisk::FinishChangesOf(const std::string& path) {
  for (const auto& change : changes_)
    if (change->from == path || change->to == path) change->Finish();
}

/// Runs `work`, a directory operation on the paths `from` and `to`, on a worker thread.
template <typename Work, typename Callback>
void UvDisk::SubmitChange(std::string from, std::string to, Work work, Callback done) {
  FinishChangesOf(from);
  if (!to.empty()) FinishChangesOf(to);
  const auto result = std::make_shared<std::optional<std::invoke_result_t<Work&>>>();
  const auto change = std::make_shared<NameChange>();
  change->from = std::move(from);
  change->to = std::move(to);
  change->make = [result, work = std::move(work)]() mutable { result->emplace(work()); };
  changes_.push_back(change);
  SubmitJob(
      loop_, *calls_,
      [change, result] {
        change->Finish();
        return std::move(**result);
      },
      [this, change, done = std::move(done)](auto made) {
        std::erase(changes_, change);
        done(std::move(made));
      });
}

void UvDisk::Open(std::string path, Mode mode, OpenDone done) {
  const auto open = [loop = loop_, path, mode] { return OpenFile(loop, path, mode); };
  if (Creates(mode)) return SubmitChange(std::move(path), "", open, std::move(done));
  FinishChangesOf(path);
  SubmitJob(loop_, *calls_, open, std::move(done));
}

void UvDisk::Rename(std::string from, std::string to, Done done) {
  const auto rename = [from, to] { return RenameFile(from, to); };
  SubmitChange(std::move(from), std::move(to), rename, std::move(done));
}

void UvDisk::Remove(std::string path, Done done) {
  const auto remove = [path] { return RemoveFile(path); };
  SubmitChange(std::move(path), "", remove, std::move(done));
}

void UvDisk::SyncDirectory(std::string directory, Done done) {
  SubmitJob(
      loop_, *calls_, [directory = std::move(directory)] { return SyncNames(directory); },
      std::move(done));
}

void UvDisk::MeasureFree(std::string directory, MeasureDone done) {
  SubmitJob(
      loop_, *calls_, [directory = std::move(directory)] { return FreeBytesIn(directory); },
      std::move(done));
}

Result<uint64_t> UvDisk::MeasureFreeNow(const std::string& directory) {
  return FreeBytesIn(directory);
}

Result<DiskFilePtr> UvDisk::OpenNow(const std::string& path, Mode mode) {
  FinishChangesOf(path);
  return OpenFile(loop_, path, mode);
}

void UvDisk::CopyPermissionsNow(const std::string& path, const std::string& model) {
  struct stat wanted {};
  if (stat(model.c_str(), &wanted) != 0) return;
  // Copy the group permissions only if the group itself can be copied.
  const bool has_group = chown(path.c_str(), static_cast<uid_t>(-1), wanted.st_gid) == 0;
  const mode_t shared = wanted.st_mode & (has_group ? S_IRGRP | S_IROTH : S_IROTH);
  static_cast<void>(chmod(path.c_str(), S_IRUSR | S_IWUSR | shared));
}

Result<void> UvDisk::RenameNow(const std::string& from, const std::string& to) {
  FinishChangesOf(from);
  FinishChangesOf(to);
  return RenameFile(from, to);
}

Result<void> UvDisk::ExchangeNow(const std::string& one, const std::string& other) {
  FinishChangesOf(one);
  FinishChangesOf(other);
  if (renameat2(AT_FDCWD, one.c_str(), AT_FDCWD, other.c_str(), RENAME_EXCHANGE) == 0) return {};
  return FileFailure("exchange", one, errno);
}

Result<void> UvDisk::RemoveNow(const std::string& path) {
  FinishChangesOf(path);
  return RemoveFile(path);
}

Result<void> UvDisk::SyncDirectoryNow(const std::string& directory) { return SyncNames(directory); }

Result<void> UvDisk::MakeDirectoryNow(const std::string& directory) {
  if (mkdir(directory.c_str(), S_IRWXU) == 0 || errno == EEXIST) return {};
  return FileFailure("make", directory, errno);
}

Result<std::vector<std::string>> UvDisk::ListNow(const std::string& directory) {
  for (const auto& change : changes_)
    if (DirectoryOf(change->from) == directory || DirectoryOf(change->to) == directory)
      change->Finish();
  DIR* const stream = opendir(directory.c_str());
  if (stream == nullptr) return FileFailure("list", directory, errno);
  std::vector<std::string> names;
  errno = 0;
  while (const dirent* const found = readdir(stream)) {
    struct stat status {};
    if (fstatat(dirfd(stream), found->d_name, &status, 0) == 0 && S_ISREG(status.st_mode))
      names.emplace_back(found->d_name);
    errno = 0;
  }
  const int error = errno;
  closedir(stream);
  if (error != 0) return FileFailure("list", directory, error);
  std::sort(names.begin(), names.end());
  return names;
}

}  // namespace cloakroom
