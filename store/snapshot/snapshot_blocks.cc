#include "store/snapshot/snapshot_blocks.h"

namespace cloakroom {

Result<std::optional<std::string_view>> SnapshotBlocks::Read(std::string_view whole) {
  const SnapshotBlock block = DecodeBlock(whole);
  if (!BlockChecksumMatches(whole, salt_)) return Fail(Code::kDamaged, "checksum mismatch");
  if (block.number != blocks_) return Fail(Code::kDamaged, "the block is out of sequence");
  ++blocks_;
  const std::string_view contents = whole.substr(kSnapshotBlockBytes);
  if (block.form == BlockForm::kEnd) {
    if (contents.size() != SnapshotEnd::kBytes)
      return Fail(Code::kDamaged, "the end block is malformed");
    end_ = DecodeEnd(contents);
    if (end_.raw_bytes != raw_bytes_)
      return Fail(Code::kDamaged, "the end block does not match the preceding blocks");
    return std::nullopt;
  }
  raw_bytes_ += block.raw_bytes;
  if (block.form == BlockForm::kStored) {
    if (block.raw_bytes != contents.size())
      return Fail(Code::kDamaged, "its sizes are inconsistent");
    return contents;
  }
  if (block.form != BlockForm::kZstd) return Fail(Code::kDamaged, "its encoding is unknown");
  if (block.raw_bytes > kZstdRawMax || !decompressor_.Decompress(contents, block.raw_bytes, items_))
    return Fail(Code::kDamaged, "it cannot be decompressed");
  return items_;
}

}  // namespace cloakroom
