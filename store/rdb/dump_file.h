#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// The metadata before the first key of an RDB file.
struct DumpHead {
  bool is_dump = false;       // starts like a Redis server or Valkey RDB file
  int64_t saved_s = 0;        // unix seconds; 0: unknown
  bool is_own = false;        // written by DumpScan
  bool has_snapshot = false;  // embeds a snapshot; see DumpScan
};

/// Reads the start of the file at `path`, which need not be an RDB file. Blocks.
[[nodiscard]] Result<DumpHead> ReadDumpHead(Disk& disk, const std::string& path);

/// Extracts the snapshot embedded in the RDB file at `path` to a new file `to`. Blocks.
///   errors  kInvalid  the RDB file is damaged; also disk errors. No file is left at `to`
[[nodiscard]] Result<void> ExtractSnapshot(Disk& disk, const std::string& path,
                                           const std::string& to);

/// Writes an RDB file without blocking, under a temporary name until it is complete and durable. It
/// then replaces this server's previous dump. Any other file at that path is renamed first.
class DumpSaver {
 public:
  /// `wake` is called from the loop when ready() or result() has changed.
  DumpSaver(Disk& disk, std::string path, std::function<void()> wake);
  /// Removes the file if it is unfinished.
  ~DumpSaver();
  DumpSaver(const DumpSaver&) = delete;
  DumpSaver& operator=(const DumpSaver&) = delete;

  [[nodiscard]] bool ready() const;
  /// Appends `bytes`. `last` marks the end of the file.
  ///   precondition  ready()
  void Write(std::string bytes, bool last);
  /// No value while the file is being written.
  [[nodiscard]] const std::optional<Result<void>>& result() const { return result_; }
  [[nodiscard]] uint64_t size_bytes() const { return size_bytes_; }

 private:
  void SyncIfDue();
  void PutInPlace();
  [[nodiscard]] Result<void> SetForeignAside();
  void End(Result<void> result);

  Disk& disk_;
  const std::string path_;
  const std::string unfinished_;
  const std::function<void()> wake_;
  DiskFilePtr file_;
  uint64_t size_bytes_ = 0;
  uint64_t synced_bytes_ = 0;
  // After a failure, `writing_` or `syncing_` stays set, so the file is never put in place.
  bool writing_ = false;
  bool syncing_ = false;
  bool ended_ = false;  // the last write has begun
  std::optional<Result<void>> result_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace cloakroom
