#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// What a dump file says of itself before its first key.
struct DumpHead {
  bool is_dump = false;    // it begins like a dump file of Redis or Valkey
  int64_t saved_s = 0;     // unix seconds; 0: it has no time
  bool is_own = false;     // a DumpScan has made it
  bool has_image = false;  // see DumpScan
};

/// Reads the beginning of the file at `path`, whatever it holds. Blocks.
///   errors  those of the disk
[[nodiscard]] Result<DumpHead> ReadDumpHead(Disk& disk, const std::string& path);

/// Copies the image that the dump file at `path` holds into a new file at `to`. Blocks.
///   errors  kInvalid  the dump file is damaged; those of the disk. Nothing is left at `to`
[[nodiscard]] Result<void> ExtractImage(Disk& disk, const std::string& path, const std::string& to);

/// Writes a dump file without blocking. The file has another name until it is complete and durable.
/// Then it replaces an earlier dump of this server. Any other file at its path is renamed first.
class DumpSaver {
 public:
  /// `wake` is called from the loop when ready() or result() has changed.
  DumpSaver(Disk& disk, std::string path, std::function<void()> wake);
  /// Removes the file if it is unfinished.
  ~DumpSaver();
  DumpSaver(const DumpSaver&) = delete;
  DumpSaver& operator=(const DumpSaver&) = delete;

  [[nodiscard]] bool ready() const;
  /// Appends `bytes`. `last`: they end the file.
  ///   precondition  ready()
  void Write(std::string bytes, bool last);
  /// No value: the file is under way.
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
