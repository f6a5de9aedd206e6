#include "store/uv/uv_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

namespace cloakroom {
namespace {

// A write into the kernel's cache takes microseconds, unless it is large or the disk is in trouble.
constexpr size_t kWriteUnitBytes = size_t{64} << 10;
constexpr size_t kQuickWriteUnitsMax = 2;
constexpr uint64_t kQuickUnitNsMax = 200'000;

Result<void> Allocate(int fd, uint64_t begin, uint64_t end, const std::string& path) {
  while (begin < end &&
         fallocate(fd, 0, static_cast<off_t>(begin), static_cast<off_t>(end - begin)) != 0) {
    if (errno == EINTR) continue;
    if (errno == EOPNOTSUPP || errno == ENOSYS)
      return Fail(Code::kUnavailable, "cannot reserve space for {}: {}", path,
                  std::strerror(errno));
    return FileFailure("reserve space for", path, errno);
  }
  return {};
}

/// Whether `error` means that a system call was unsupported or forbidden, and so had no effect.
bool IsRefusal(int error) {
  return error == ENOSYS || error == EPERM || error == EINVAL || error == ESPIPE ||
         error == EOPNOTSUPP;
}

}  // namespace

tl::unexpected<Error> FileFailure(const char* operation, const std::string& path, int error) {
  Code code = Code::kIo;
  if (error == ENOSPC || error == EDQUOT || error == EFBIG) code = Code::kNoSpace;
  if (error == ENOENT || error == ENOTDIR) code = Code::kNotFound;
  return Fail(code, "cannot {} {}: {}", operation, path, std::strerror(error));
}

Result<uint64_t> FreeBytesOf(const struct statvfs& status) {
  if (status.f_blocks == 0) return Fail(Code::kUnavailable, "the file system reports no size");
  return uint64_t{status.f_bavail} * status.f_frsize;
}

// Errors from close are ignored, because all important data has already been synced.
UvFile::~UvFile() { close(fd_); }

void UvFile::WriteParts(uint64_t offset, Parts parts, Then then, PartsDone done) {
  struct Outcome {
    Result<void> result;
    Parts parts;
  };
  const size_t units = 1 + SizeOf(parts) / kWriteUnitBytes;
  const bool is_quick = then == Then::kNothing && units <= kQuickWriteUnitsMax && wrote_quickly_;
  SubmitJob(
      loop_, *this,
      [this, offset, then, units, parts = std::move(parts)]() mutable -> Outcome {
        const uint64_t began_ns = uv_hrtime();
        Result<void> result;
        for (size_t i = 0; result && i < parts.size(); offset += parts[i++].size())
          result = WriteNow(offset, parts[i]);
        wrote_quickly_ =
            uv_hrtime() - began_ns <= std::min(units, kQuickWriteUnitsMax) * kQuickUnitNsMax;
        if (result && then == Then::kSync) result = SyncNow();
        return {std::move(result), std::move(parts)};
      },
      [done = std::move(done)](Outcome outcome) {
        done(std::move(outcome.result), std::move(outcome.parts));
      },
      is_quick ? UvLoop::Length::kMicroseconds : UvLoop::Length::kAny);
}

void UvFile::Read(uint64_t offset, size_t size_bytes, ReadDone done) {
  SubmitJob(
      loop_, *this,
      [this, offset, size_bytes]() -> Result<std::string> {
        std::string bytes(size_bytes, '\0');
        TRY(const size_t got, ReadNow(offset, bytes));
        bytes.resize(got);
        return bytes;
      },
      std::move(done));
}

void UvFile::Sync(Done done) {
  SubmitJob(
      loop_, *this, [this] { return SyncNow(); }, std::move(done));
}

void UvFile::Forget(uint64_t begin, uint64_t end) {
  // POSIX_FADV_DONTNEED writes out dirty pages without reporting errors, so exclude the last
  // partial page, which may hold unsynced bytes.
  end -= end % static_cast<uint64_t>(getpagesize());
  if (end <= begin) return;
  const auto forget = [this, begin, end] {
    return posix_fadvise(fd_, static_cast<off_t>(begin), static_cast<off_t>(end - begin),
                         POSIX_FADV_DONTNEED);
  };
  SubmitJob(loop_, *this, forget, [](int /*error*/) {});
}

void UvFile::Allocate(uint64_t end, Fill fill, Done done) {
  SubmitJob(
      loop_, *this,
      [this, end, fill]() -> Result<void> {
        TRY(const uint64_t size_bytes, SizeNow());
        // Allocate only the new range, or the file system would walk all existing extents.
        TRY_VOID(cloakroom::Allocate(fd_, reserved_end_, end, path_));
        reserved_end_ = end;
        return fill == Fill::kZeros ? WriteZeros(size_bytes, end) : Result<void>();
      },
      std::move(done));
}

/// Writes zeros in chunks and flushes each one, so a concurrent fsync waits for at most one chunk.
Result<void> UvFile::WriteZeros(uint64_t begin, uint64_t end) {
  static constexpr std::array<char, size_t{128} << 10> kZeros{};
  while (begin < end) {
    const size_t size_bytes = std::min<uint64_t>(end - begin, kZeros.size());
    TRY_VOID(WriteNow(begin, {kZeros.data(), size_bytes}));
    WriteOut(begin, size_bytes);
    begin += size_bytes;
  }
  return {};
}

/// Writes back a range of the file and waits for it. This speeds up a later fsync, but does not
/// make the data durable. It may consume the error of any write to the file, which the kernel
/// reports only once. As with Allocate, only one call may run at a time.
void UvFile::WriteOut(uint64_t begin, size_t size_bytes) {
  ++write_outs_;
  const int failed = sync_file_range(fd_, static_cast<off_t>(begin), static_cast<off_t>(size_bytes),
                                     SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
  if (failed != 0 && !IsRefusal(errno)) lost_ = errno;
  ++write_outs_;
  write_outs_.notify_all();
}

void UvFile::Truncate(uint64_t size_bytes, Done done) {
  SubmitJob(
      loop_, *this, [this, size_bytes] { return TruncateNow(size_bytes); }, std::move(done));
}

Result<size_t> UvFile::ReadNow(uint64_t offset, std::span<char> space) {
  size_t filled = 0;
  while (filled < space.size()) {
    const ssize_t got = pread(fd_, space.data() + filled, space.size() - filled,
                              static_cast<off_t>(offset + filled));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return FileFailure("read", path_, errno);
    if (got == 0) break;
    filled += static_cast<size_t>(got);
  }
  return filled;
}

Result<void> UvFile::WriteNow(uint64_t offset, std::string_view bytes) {
  if (struct statvfs status{}; is_bulk_ && fstatvfs(fd_, &status) == 0) {
    const uint64_t needed = bytes.size() + Disk::BulkSpareBytes(offset + bytes.size());
    if (FreeBytesOf(status).value_or(needed) < needed)
      return FileFailure("write to", path_, ENOSPC);
  }
  while (!bytes.empty()) {
    const ssize_t put = pwrite(fd_, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (put < 0 && errno == EINTR) continue;
    if (put < 0) return FileFailure("write to", path_, errno);
    bytes.remove_prefix(static_cast<size_t>(put));
    offset += static_cast<uint64_t>(put);
  }
  return {};
}

Result<void> UvFile::SyncNow() {
  // Never retry fdatasync, even after EINTR, because the kernel may have dropped the failed pages.
  if (fdatasync(fd_) != 0) lost_ = errno;
  // Wait for a concurrent WriteOut, which may have consumed a write error instead of this sync.
  if (const uint32_t begun = write_outs_; begun % 2 == 1) write_outs_.wait(begun);
  const int lost = lost_;
  if (lost == 0) return {};
  return Fail(Code::kSyncFailed, "cannot sync {}: {}", path_, std::strerror(lost));
}

Result<void> UvFile::AllocateNow(uint64_t end) { return cloakroom::Allocate(fd_, 0, end, path_); }

Result<void> UvFile::TruncateNow(uint64_t size_bytes) {
  reserved_end_ = 0;
  while (ftruncate(fd_, static_cast<off_t>(size_bytes)) != 0)
    if (errno != EINTR) return FileFailure("truncate", path_, errno);
  return {};
}

Result<uint64_t> UvFile::SizeNow() {
  struct stat status {};
  if (fstat(fd_, &status) != 0) return FileFailure("stat", path_, errno);
  return static_cast<uint64_t>(status.st_size);
}

}  // namespace cloakroom
