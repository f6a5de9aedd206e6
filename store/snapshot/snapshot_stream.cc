#include "store/snapshot/snapshot_stream.h"

namespace cloakroom {

Result<bool> SnapshotStream::Feed(std::string_view bytes) {
  if (done_) return Fail(Code::kDamaged, "unexpected bytes after the end of the snapshot");
  bytes_ += bytes.size();
  buffer_.erase(0, at_);
  at_ = 0;
  buffer_.append(bytes);
  if (!header_) {
    TRY(const bool read, ReadHeader());
    if (!read) return false;
  }
  while (true) {
    TRY(const bool read, ReadBlock());
    if (!read || done_) break;
  }
  if (done_ && at_ != buffer_.size())
    return Fail(Code::kDamaged, "unexpected bytes after the end of the snapshot");
  return done_;
}

Result<bool> SnapshotStream::ReadHeader() {
  if (buffer_.size() < kSnapshotHeaderBytes) return false;
  const std::string_view bytes = std::string_view(buffer_).substr(0, kSnapshotHeaderBytes);
  TRY(const SnapshotHeader header, DecodeSnapshotHeader(bytes));
  header_ = header;
  blocks_.emplace(SnapshotSalt(bytes));
  loader_ = std::make_unique<KeyspaceLoader>(keys_, header.time_ms);
  decoder_.emplace(header.time_ms, loader_.get());
  at_ = kSnapshotHeaderBytes;
  return true;
}

/// Reads the next block. Returns false if more bytes are needed.
Result<bool> SnapshotStream::ReadBlock() {
  const std::string_view left = std::string_view(buffer_).substr(at_);
  if (left.size() < kSnapshotBlockBytes) return false;
  const uint64_t size = kSnapshotBlockBytes + uint64_t{DecodeBlock(left).size_bytes};
  if (left.size() < size) return false;
  TRY(const std::optional<std::string_view> items, blocks_->Read(left.substr(0, size)));
  at_ += size;
  if (items) {
    TRY_VOID(decoder_->Decode(*items));
    keys_.RelieveLoading();
    return true;
  }
  TRY_VOID(decoder_->Finish());
  if (blocks_->end().entries != decoder_->entries())
    return Fail(Code::kDamaged, "the entry count in the end block does not match");
  loader_.reset();
  keys_.RelieveLoading(true);
  done_ = true;
  return true;
}

}  // namespace cloakroom
