#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/result.h"
#include "store/env/closer.h"

namespace cloakroom {

// All functions in this file report these errors, with the file name in the message:
//   kNotFound    no such file or directory
//   kNoSpace     the disk is full, or a quota is exceeded
//   kSyncFailed  writes since the last successful sync may be lost, even if a later sync
//                succeeds. The caller must stop the process.
//   kUnavailable the file system does not support the operation
//   kIo          anything else, with the system's message

/// An open file. Concurrent operations may take effect in any order, so a caller that needs
/// ordering must wait for each one. Each `done` is called once, from the event loop, and never from
/// within the call that started the operation.
class DiskFile {
 public:
  using Done = std::function<void(Result<void> result)>;
  using WriteDone = std::function<void(Result<void> result, std::string bytes)>;
  using Parts = std::vector<std::string>;
  using PartsDone = std::function<void(Result<void> result, Parts parts)>;
  using ReadDone = std::function<void(Result<std::string> bytes)>;

  enum class Then : uint8_t { kNothing, kSync };
  enum class Fill : uint8_t { kNothing, kZeros };

  [[nodiscard]] static size_t SizeOf(const Parts& parts) {
    size_t size_bytes = 0;
    for (const std::string& part : parts) size_bytes += part.size();
    return size_bytes;
  }

  // Asynchronous operations, for use while serving.

  /// Writes `parts` one after the other from `offset`, then syncs if `then` is kSync. A failed
  /// write may be partial. `done` gets the buffers back for reuse.
  virtual void WriteParts(uint64_t offset, Parts parts, Then then, PartsDone done) = 0;
  /// WriteParts with a single part.
  void Write(uint64_t offset, std::string bytes, Then then, WriteDone done) {
    Parts parts;
    parts.push_back(std::move(bytes));
    WriteParts(offset, std::move(parts), then,
               [done = std::move(done)](Result<void> result, Parts back) {
                 done(std::move(result), std::move(back[0]));
               });
  }
  /// Reads `size_bytes` at `offset`. The result is shorter only at the end of the file.
  virtual void Read(uint64_t offset, size_t size_bytes, ReadDone done) = 0;
  /// Syncs the file's contents and size, but not its directory entry. On success, all operations
  /// that completed before this call survive a power loss.
  virtual void Sync(Done done) = 0;
  /// Hints that [begin, end) is synced and unlikely to be read, so the page cache can drop it.
  virtual void Forget(uint64_t begin, uint64_t end) = 0;
  /// Reserves disk space up to `end`, so that writes below it cannot fail with kNoSpace. Extends a
  /// shorter file with zeros. kZeros also writes the zeros, which nearly halves the time of later
  /// syncs, because the file's block map no longer changes.
  ///   precondition  no write beyond the end of the file is in progress
  virtual void Allocate(uint64_t end, Fill fill, Done done) = 0;
  /// Truncates or zero-extends the file to `size_bytes`, and releases space reserved beyond that.
  virtual void Truncate(uint64_t size_bytes, Done done) = 0;

  // Blocking operations, for startup, tools and callers that cannot wait.

  /// Reads into `space` at `offset` and returns the byte count, which is short only at end of file.
  [[nodiscard]] virtual Result<size_t> ReadNow(uint64_t offset, std::span<char> space) = 0;
  [[nodiscard]] virtual Result<void> WriteNow(uint64_t offset, std::string_view bytes) = 0;
  [[nodiscard]] virtual Result<void> SyncNow() = 0;
  /// Like Allocate with Fill::kNothing. It may run beside any other operation.
  [[nodiscard]] virtual Result<void> AllocateNow(uint64_t end) = 0;
  [[nodiscard]] virtual Result<void> TruncateNow(uint64_t size_bytes) = 0;
  [[nodiscard]] virtual Result<uint64_t> SizeNow() = 0;

  /// Closes the file once pending operations finish, without calling their `done`. The object must
  /// not be used afterwards.
  virtual void Close() = 0;

 protected:
  ~DiskFile() = default;
};
using DiskFilePtr = std::unique_ptr<DiskFile, Closer>;

/// The file system. Creating, renaming or removing a file is durable only after a directory sync.
///
/// Calls on the same path take effect in call order, even if an earlier one has not called back
/// yet, or never will because its owner was destroyed. ListNow is ordered with all paths in its
/// directory.
class Disk {
 public:
  using Done = DiskFile::Done;
  using OpenDone = std::function<void(Result<DiskFilePtr> file)>;
  using MeasureDone = std::function<void(Result<uint64_t> free_bytes)>;

  enum class Mode : uint8_t {
    kRead,    // an existing file, read-only
    kWrite,   // an existing file
    kCreate,  // created or truncated, with mode 0600
    /// Like kCreate, for a large file that must not take the last free space from the log. A write
    /// fails with kNoSpace if it would leave less than BulkSpareBytes.
    kCreateBulk,
  };
  [[nodiscard]] static constexpr bool Creates(Mode mode) { return mode >= Mode::kCreate; }
  /// A small file leaves less, so that a small snapshot can still replace a long log.
  [[nodiscard]] static constexpr uint64_t BulkSpareBytes(uint64_t file_bytes) {
    return std::min(file_bytes, uint64_t{8} << 20);
  }

  virtual ~Disk() = default;

  // Asynchronous operations, for use while serving.
  virtual void Open(std::string path, Mode mode, OpenDone done) = 0;
  /// Renames a file atomically. Replaces any file at `to`.
  virtual void Rename(std::string from, std::string to, Done done) = 0;
  virtual void Remove(std::string path, Done done) = 0;
  virtual void SyncDirectory(std::string directory, Done done) = 0;
  /// Measures the free space of the file system that holds `directory`, as df shows it.
  virtual void MeasureFree(std::string directory, MeasureDone done) = 0;

  // Blocking operations, for startup and tools.
  [[nodiscard]] virtual Result<DiskFilePtr> OpenNow(const std::string& path, Mode mode) = 0;
  [[nodiscard]] virtual Result<void> RenameNow(const std::string& from, const std::string& to) = 0;
  /// Swaps two existing files atomically. Some file systems, such as NFS, cannot.
  [[nodiscard]] virtual Result<void> ExchangeNow(const std::string& one,
                                                 const std::string& other) = 0;
  [[nodiscard]] virtual Result<void> RemoveNow(const std::string& path) = 0;
  [[nodiscard]] virtual Result<void> SyncDirectoryNow(const std::string& directory) = 0;
  /// Copies the group and read permissions of `model` to `path`. Best effort.
  virtual void CopyPermissionsNow(const std::string& /*path*/, const std::string& /*model*/) {}
  /// Creates a directory, whose parent must exist. Succeeds if it already exists.
  [[nodiscard]] virtual Result<void> MakeDirectoryNow(const std::string& directory) = 0;
  [[nodiscard]] virtual Result<uint64_t> MeasureFreeNow(const std::string& directory) = 0;
  /// The sorted names of the files in `directory`, excluding subdirectories.
  [[nodiscard]] virtual Result<std::vector<std::string>> ListNow(const std::string& directory) = 0;
};

}  // namespace cloakroom
