#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/env/closer.h"

namespace cloakroom {

// Errors of all functions here:
//   kNotFound    no such file or directory
//   kNoSpace     the disk is full, or a quota of it
//   kSyncFailed  a sync failed. What was written since the last good sync may be lost, and a later
//                sync that succeeds proves nothing. The owner must stop the process.
//   kUnavailable the file system cannot do it
//   kIo          anything else, with the system's message
// Each message names the file.

/// An open file. Operations that overlap may take effect in any order. A caller that needs an order
/// waits for each to end. Each `done` is called once, from the loop, and never within the call that
/// began the operation.
class DiskFile {
 public:
  using Done = std::function<void(Result<void> result)>;
  using WriteDone = std::function<void(Result<void> result, std::string bytes)>;
  using ReadDone = std::function<void(Result<std::string> bytes)>;

  enum class Then : uint8_t { kNothing, kSync };
  enum class Fill : uint8_t { kNothing, kZeros };

  // While serving.

  /// Writes `bytes` at `offset`, and with kSync then syncs the file. If it fails, a part may have
  /// been written. `done` gets `bytes` back, so that their memory can be reused.
  virtual void Write(uint64_t offset, std::string bytes, Then then, WriteDone done) = 0;
  /// Reads `size_bytes` from `offset` on. `done` gets fewer only where the file ends.
  virtual void Read(uint64_t offset, size_t size_bytes, ReadDone done) = 0;
  /// Syncs the bytes and the size of the file, but not its name. Operations that ended before this
  /// call survive a power cut once `done` is called without an error.
  virtual void Sync(Done done) = 0;
  /// Hints that the bytes from `begin` to `end` are synced and will hardly be read again. So the
  /// kernel need not keep them in memory. This reports nothing.
  virtual void Forget(uint64_t begin, uint64_t end) = 0;
  /// Reserves space up to `end`, so that no write below it meets a full disk. A shorter file is
  /// extended to `end` with zeros. kZeros also writes them. Then later writes there are synced in
  /// little more than half the time, because the file's block map does not change any more.
  ///   precondition  no write beyond the file's end is under way
  virtual void Allocate(uint64_t end, Fill fill, Done done) = 0;
  /// Cuts the file to `size_bytes`, or extends it with zeros. Gives up space reserved beyond that.
  virtual void Truncate(uint64_t size_bytes, Done done) = 0;

  // Blocking: for start-up and tools.

  /// Fills `space` from `offset` on. Returns how many bytes were read, which is less only where the
  /// file ends.
  [[nodiscard]] virtual Result<size_t> ReadNow(uint64_t offset, std::span<char> space) = 0;
  [[nodiscard]] virtual Result<void> WriteNow(uint64_t offset, std::string_view bytes) = 0;
  [[nodiscard]] virtual Result<void> SyncNow() = 0;
  [[nodiscard]] virtual Result<void> TruncateNow(uint64_t size_bytes) = 0;
  [[nodiscard]] virtual Result<uint64_t> SizeNow() = 0;

  /// Closes the file once its operations have ended. No further `done` is called. The pointer is
  /// invalid.
  virtual void Close() = 0;

 protected:
  ~DiskFile() = default;
};
using DiskFilePtr = std::unique_ptr<DiskFile, Closer>;

/// The machine's files. A change of names is durable only after its directory was synced.
///
/// Calls that concern the same name take effect in the order in which they were made, even if an
/// earlier one has not called back by then, or never will because its owner was destroyed. ListNow
/// concerns all names of its directory.
class Disk {
 public:
  using Done = DiskFile::Done;
  using OpenDone = std::function<void(Result<DiskFilePtr> file)>;

  enum class Mode : uint8_t {
    kRead,    // an existing file, not to be written
    kWrite,   // an existing file
    kCreate,  // created, or emptied if it exists; only its owner may read it (0600)
  };

  virtual ~Disk() = default;

  // While serving.
  virtual void Open(std::string path, Mode mode, OpenDone done) = 0;
  /// Renames a file atomically. Replaces any file at `to`.
  virtual void Rename(std::string from, std::string to, Done done) = 0;
  virtual void Remove(std::string path, Done done) = 0;
  virtual void SyncDirectory(std::string directory, Done done) = 0;

  // Blocking: for start-up and tools.
  [[nodiscard]] virtual Result<DiskFilePtr> OpenNow(const std::string& path, Mode mode) = 0;
  [[nodiscard]] virtual Result<void> RenameNow(const std::string& from, const std::string& to) = 0;
  [[nodiscard]] virtual Result<void> RemoveNow(const std::string& path) = 0;
  [[nodiscard]] virtual Result<void> SyncDirectoryNow(const std::string& directory) = 0;
  /// Lets those read the file at `path` who may read the one at `model`, as far as the
  /// process can. A disk without permissions does nothing.
  virtual void ShareLikeNow(const std::string& /*path*/, const std::string& /*model*/) {}
  /// Makes a directory in an existing one. Succeeds if it exists already.
  [[nodiscard]] virtual Result<void> MakeDirectoryNow(const std::string& directory) = 0;
  /// The sorted names of the files in `directory`, without directories.
  [[nodiscard]] virtual Result<std::vector<std::string>> ListNow(const std::string& directory) = 0;
};

}  // namespace cloakroom
