#include "store/snapshot/snapshot_loader.h"

#include <string_view>
#include <utility>

namespace cloakroom {
namespace {

/// Reads the next block. Returns false at the end of the snapshot, after verifying the end marker.
Result<bool> ReadBlock(SnapshotReader& reader, SnapshotDecoder& decoder) {
  TRY(const std::optional<std::string_view> items, reader.Next());
  const Result<void> read = items ? decoder.Decode(*items) : decoder.Finish();
  if (!read) return reader.Damaged(read.error().message, read.error().code);
  if (!items && reader.end().entries != decoder.entries())
    return reader.Damaged("the entry count in the end block does not match");
  return items.has_value();
}

}  // namespace

Result<SnapshotLoader> SnapshotLoader::Open(Disk& disk, const std::string& path, TimeMs now) {
  TRY(SnapshotReader reader, SnapshotReader::Open(disk, path));
  return SnapshotLoader(std::move(reader), now);
}

Result<bool> SnapshotLoader::Step(Keyspace& keys, size_t bytes) {
  if (done_) return false;
  if (!decoder_) {
    loader_ = std::make_unique<KeyspaceLoader>(keys, header().time_ms);
    decoder_.emplace(header().time_ms, loader_.get(), now_);
  }
  const uint64_t until = read_bytes() + bytes;
  constexpr size_t kItemBytesPerBlock = 64 << 10;  // the approximate uncompressed size of a block
  size_t blocks = bytes / kItemBytesPerBlock;
  do {
    TRY(const bool more, ReadBlock(reader_, *decoder_));
    if (more) continue;
    done_ = true;
    loader_.reset();
    return false;
  } while (read_bytes() < until && blocks-- > 0);
  return true;
}

Result<SnapshotInfo> CheckSnapshot(Disk& disk, const std::string& path) {
  TRY(SnapshotReader reader, SnapshotReader::Open(disk, path));
  const SnapshotHeader& header = reader.header();
  SnapshotDecoder decoder(header.time_ms, nullptr);
  while (true) {
    TRY(const bool more, ReadBlock(reader, decoder));
    if (!more) break;
  }
  return SnapshotInfo{header.sequence, header.time_ms, reader.size_bytes(), decoder.entries()};
}

}  // namespace cloakroom
