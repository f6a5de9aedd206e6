#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/snapshot/image_loader.h"
#include "store/snapshot/image_scan.h"

namespace cloakroom {

/// Takes an image of a keyspace and writes it to a file, while the keyspace continues to change.
/// The file has another name (kUnfinishedSuffix) until it is complete and durable. Then it replaces
/// the file at its path. So at any moment, and after a power cut, the path holds either the whole
/// old file or the whole new one.
class ImageSaver {
 public:
  struct Options {
    std::string path;
    int zstd_level = kZstdLevel;  // 0: not compressed
    std::function<void()> wake;   // called on the loop when Step has work again
  };
  /// Called once, from the loop and never within Step. It may destroy the saver. After an error the
  /// unfinished file is removed, and the old file is still at the path.
  using Done = std::function<void(Result<ImageInfo> result)>;

  /// Begins an image. The preconditions are those of ImageScan.
  ImageSaver(Disk& disk, Keyspace& keys, const ImageHeader& header, Options options, Done done);
  /// Gives up an image that is not done. Its unfinished file is removed, perhaps only when the disk
  /// has caught up. Until then, another image for the same path may fail with kNotFound, and must
  /// be tried again.
  ~ImageSaver();
  ImageSaver(const ImageSaver&) = delete;
  ImageSaver& operator=(const ImageSaver&) = delete;

  /// Scans about `units` (see ImageScan::Step) and hands bytes to the disk. Call it once or more in
  /// a turn, while there is time. False: there is nothing to do until `wake` is called, because the
  /// disk is behind or the scan is done.
  bool Step(size_t units);

  [[nodiscard]] bool is_open() const { return file_ != nullptr; }
  [[nodiscard]] uint64_t entries() const { return info_.entries; }
  [[nodiscard]] uint64_t entries_expected() const { return expected_; }
  /// About how much memory the image takes. The scan waits for the disk, but changes of keys add to
  /// the image nevertheless. While the disk stalls, only the caller can limit that.
  [[nodiscard]] size_t MemoryBytes() const;
  /// MemoryBytes without the present write, and without one value as large as the largest so far.
  [[nodiscard]] size_t WaitingBytes() const;
  /// How many bytes have been written to the disk.
  [[nodiscard]] uint64_t written_bytes() const { return offset_; }

 private:
  [[nodiscard]] std::string Unfinished() const;
  void Open();
  void Opened(Result<DiskFilePtr> file);
  void AddPending(std::string bytes);
  void WriteIfPossible();
  void Written(Result<void> result, size_t bytes);
  void Rename();
  void Fail(Error error);
  void Complete(Result<ImageInfo> result);
  void Wake();
  template <typename Call>
  [[nodiscard]] auto WhileAlive(Call call) const;

  Disk& disk_;
  Options options_;
  Done done_;
  ImageInfo info_;
  std::unique_ptr<ImageScan> scan_;  // nullptr once it is done
  uint64_t expected_ = 0;
  std::deque<std::string> pending_;  // not handed to the disk yet; a write each
  size_t pending_bytes_ = 0;
  DiskFilePtr file_;
  size_t writing_bytes_ = 0;  // of the present write
  size_t largest_ = 0;  // see ImageEncoder::largest_bytes; or the most that one Step has brought
  uint64_t offset_ = 0;
  uint64_t synced_ = 0;  // how far the last write with a sync went
  bool writing_ = false;
  bool ended_ = false;        // the last write is under way, or done
  bool was_refused_ = false;  // Step has returned false, and `wake` was not called since
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace cloakroom
