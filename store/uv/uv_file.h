#pragma once

#include <sys/statvfs.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>

#include "store/env/disk.h"
#include "store/uv/disk_job.h"

namespace cloakroom {

/// Builds an Error from the errno value of a failed operation on `path`.
[[nodiscard]] tl::unexpected<Error> FileFailure(const char* operation, const std::string& path,
                                                int error);

/// Fails with kUnavailable for a file system that reports no size, such as ramfs.
[[nodiscard]] Result<uint64_t> FreeBytesOf(const struct statvfs& status);

/// Implements DiskFile. Slow calls run on libuv's thread pool.
///
/// The kernel reports a writeback error only once per open file, to the first call that checks.
/// Only SyncNow and WriteOut check. An error seen by either fails all running and later syncs.
class UvFile final : public DiskFile, public JobOwner {
 public:
  /// For `is_bulk`, see Disk::Mode::kCreateBulk.
  UvFile(uv_loop_t* loop, int fd, std::string path, bool is_bulk)
      : loop_(loop), fd_(fd), path_(std::move(path)), is_bulk_(is_bulk) {}
  UvFile(const UvFile&) = delete;
  UvFile& operator=(const UvFile&) = delete;

  void WriteParts(uint64_t offset, Parts parts, Then then, PartsDone done) override;
  void Read(uint64_t offset, size_t size_bytes, ReadDone done) override;
  void Sync(Done done) override;
  void Forget(uint64_t begin, uint64_t end) override;
  void Allocate(uint64_t end, Fill fill, Done done) override;
  void Truncate(uint64_t size_bytes, Done done) override;

  [[nodiscard]] Result<size_t> ReadNow(uint64_t offset, std::span<char> space) override;
  [[nodiscard]] Result<void> WriteNow(uint64_t offset, std::string_view bytes) override;
  [[nodiscard]] Result<void> SyncNow() override;
  [[nodiscard]] Result<void> AllocateNow(uint64_t end) override;
  [[nodiscard]] Result<void> TruncateNow(uint64_t size_bytes) override;
  [[nodiscard]] Result<uint64_t> SizeNow() override;
  void Close() override { CloseOwner(); }

 protected:
  ~UvFile() override;

 private:
  [[nodiscard]] Result<void> WriteZeros(uint64_t begin, uint64_t end);
  void WriteOut(uint64_t begin, size_t size_bytes);

  // Shared between threads.
  uv_loop_t* const loop_;
  const int fd_;
  const std::string path_;
  const bool is_bulk_;
  std::atomic<int> lost_ = 0;                // errno of a lost write, or 0
  std::atomic<uint32_t> write_outs_ = 0;     // counts WriteOut starts and ends; odd while one runs
  std::atomic<uint64_t> reserved_end_ = 0;   // the file has no hole before this offset
  std::atomic<bool> wrote_quickly_ = false;  // whether the last Write took only microseconds
};

}  // namespace cloakroom
