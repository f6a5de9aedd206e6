#include "store/snapshot/snapshot_verifier.h"

#include <string>
#include <utility>

namespace cloakroom {
namespace {

// The number of bytes read or decompressed per event loop iteration.
constexpr uint64_t kVerifyStepBytes = uint64_t{1} << 20;

}  // namespace

SnapshotVerifier::SnapshotVerifier(Disk& disk, const SnapshotFile& snapshot, Done done)
    : file_bytes_(snapshot.bytes), done_(std::move(done)) {
  disk.Open(snapshot.path, Disk::Mode::kRead,
            [this, alive = std::weak_ptr(alive_)](Result<DiskFilePtr> file) {
              if (alive.expired()) return;
              if (!file) return End(tl::unexpected(file.error()));
              file_ = *std::move(file);
              // Drop cached pages, which would hide disk corruption.
              file_->Forget(0, file_bytes_);
              Read();
            });
}

void SnapshotVerifier::Read() {
  file_->Read(offset_, part_bytes_ + kVerifyStepBytes, [this](const Result<std::string>& bytes) {
    if (!bytes) return End(tl::unexpected(bytes.error()));
    const Result<bool> more = VerifyParts(*bytes);
    if (!more) return End(Fail(Code::kDamaged, "at offset {}: {}", offset_, more.error().message));
    if (!*more) return End({});
    Read();
  });
}

/// Verifies one or more parts at the start of `bytes`. Returns whether another block follows.
Result<bool> SnapshotVerifier::VerifyParts(std::string_view bytes) {
  uint64_t raw_bytes = 0;
  do {
    const uint64_t size = part_bytes_;
    TRY(const bool more, VerifyPart(bytes));
    if (!more) return false;
    bytes.remove_prefix(size);
    raw_bytes += DecodeBlock(bytes).raw_bytes;
  } while (raw_bytes < kVerifyStepBytes && bytes.size() >= part_bytes_ + kSnapshotBlockBytes);
  return true;
}

/// Verifies one part of the snapshot. Returns whether another block follows, in which case `bytes`
/// must include that block's header.
Result<bool> SnapshotVerifier::VerifyPart(std::string_view bytes) {
  if (bytes.size() < part_bytes_) return Fail(Code::kDamaged, "the file is truncated");
  const std::string_view part = bytes.substr(0, part_bytes_);
  const std::string_view next = bytes.substr(part_bytes_);
  if (blocks_) {
    TRY(const std::optional<std::string_view> items, blocks_->Read(part));
    if (!items && !next.empty()) return Fail(Code::kDamaged, "unexpected bytes after the end");
    if (!items) return false;
  } else {
    TRY_VOID(DecodeSnapshotHeader(part));
    blocks_.emplace(SnapshotSalt(part));
  }
  offset_ += part_bytes_;
  if (next.size() < kSnapshotBlockBytes) return Fail(Code::kDamaged, "the file is truncated");
  part_bytes_ = kSnapshotBlockBytes + uint64_t{DecodeBlock(next).size_bytes};
  if (offset_ + part_bytes_ > file_bytes_)
    return Fail(Code::kDamaged, "the block is longer than the file");
  return true;
}

void SnapshotVerifier::End(const Result<void>& result) { std::exchange(done_, nullptr)(result); }

}  // namespace cloakroom
