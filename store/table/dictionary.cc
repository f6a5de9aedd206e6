#include "store/table/dictionary.h"

#include <zdict.h>
#include <zstd.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <vector>

#include "store/base/allocation.h"
#include "store/base/check.h"

namespace cloakroom {
namespace {

// zstd level 3 compresses sessions only 1 to 3% better, and its tables take five times the memory.
constexpr int kLevel = 1;
constexpr size_t kContentBytesMax = 32 << 10;
constexpr size_t kTablesBytesMax = 1024;  // space for a dictionary's entropy tables

// The zstd frame format is defined in RFC 8878, section 3.1.1.
constexpr uint8_t kSingleSegment = 1 << 5;
// The flag for a two-byte content size, which zstd stores as an offset from 256.
constexpr uint8_t kSizeOfTwoBytes = 1 << 6;
constexpr size_t kTwoByteSizeMin = 256;
constexpr size_t kMagicBytes = 4;
constexpr size_t kBlockHeaderBytes = 3;
// The maximum size of the frame and block headers that Expand writes.
constexpr size_t kHeadersBytesMax = kMagicBytes + 1 + 2 + kBlockHeaderBytes;

/// Returns the header for a compressed block that ends a zstd frame.
uint32_t LastBlockHeader(size_t block_bytes) {
  return static_cast<uint32_t>(block_bytes << 3) | 2U << 1 | 1U;
}

size_t FrameHeaderBytes(uint8_t descriptor) {
  constexpr size_t kIdBytes[] = {0, 1, 2, 4};
  constexpr size_t kSizeBytes[] = {0, 2, 4, 8};
  const size_t size_bytes = kSizeBytes[descriptor >> 6];
  const bool is_single = (descriptor & kSingleSegment) != 0;
  return kMagicBytes + 1 + kIdBytes[descriptor & 3] +
         (is_single ? std::max<size_t>(size_bytes, 1) : size_bytes + 1);
}

char* PutLowBytes(char* at, uint32_t number, size_t bytes) {
  std::memcpy(at, &number, bytes);
  return at + bytes;
}

}  // namespace

// At most a quarter of the samples become dictionary content. The entropy statistics must come from
// the other samples, because a sample in the content compresses to one long match.
std::shared_ptr<const Dictionary> Dictionary::Learn(std::span<const std::string_view> samples) {
  size_t all_bytes = 0;
  for (const std::string_view sample : samples) all_bytes += sample.size();
  const size_t each = std::max<size_t>(4, all_bytes / kContentBytesMax + 1);
  // The leading zero rules out zstd's magic number, so zstd treats these bytes as raw content.
  std::string content(1, '\0');
  std::string others;
  std::vector<size_t> sizes;
  for (size_t i = 0; i < samples.size(); ++i) {
    const bool is_content = i % each == 0 && content.size() < kContentBytesMax;
    (is_content ? content : others) += samples[i];
    if (!is_content) sizes.push_back(samples[i].size());
  }
  std::string whole(content.size() + kTablesBytesMax, '\0');
  ZDICT_params_t parameters{};
  parameters.compressionLevel = kLevel;
  const size_t size = ZDICT_finalizeDictionary(whole.data(), whole.size(), content.data(),
                                               content.size(), others.data(), sizes.data(),
                                               static_cast<unsigned>(sizes.size()), parameters);
  if (ZDICT_isError(size) != 0) return std::make_shared<const Dictionary>(content);
  return std::make_shared<const Dictionary>(std::string_view(whole).substr(0, size));
}

Dictionary::Dictionary(std::string_view content)
    : for_compressing_(ZSTD_createCDict(content.data(), content.size(), kLevel)),
      for_expanding_(ZSTD_createDDict(content.data(), content.size())) {
  CheckAllocation(for_compressing_ != nullptr && for_expanding_ != nullptr);
}

size_t Dictionary::memory_bytes() const {
  return ZSTD_sizeof_CDict(for_compressing_.get()) + ZSTD_sizeof_DDict(for_expanding_.get());
}

std::string_view BlockCodec::Compress(const Dictionary& dictionary, std::string_view plain,
                                      size_t bytes_max) {
  CHECK(plain.size() <= kPlainBytesMax);
  if (compressor_ == nullptr) compressor_.reset(ZSTD_createCCtx());
  CheckAllocation(compressor_ != nullptr);
  frame_.resize(std::max(frame_.size(), ZSTD_compressBound(plain.size())));
  const size_t size =
      ZSTD_compress_usingCDict(compressor_.get(), frame_.data(), frame_.size(), plain.data(),
                               plain.size(), dictionary.for_compressing_.get());
  CHECK(ZSTD_isError(size) == 0);
  const size_t header_at = FrameHeaderBytes(static_cast<uint8_t>(frame_[kMagicBytes]));
  const std::string_view block =
      std::string_view(frame_.data(), size).substr(header_at + kBlockHeaderBytes);
  uint32_t header = 0;
  std::memcpy(&header, frame_.data() + header_at, kBlockHeaderBytes);
  if (header != LastBlockHeader(block.size()) || block.size() > bytes_max) return {};
  return block;
}

bool BlockCodec::Expand(const Dictionary& dictionary, std::string_view block,
                        std::span<char> plain) {
  if (expander_ == nullptr) expander_.reset(ZSTD_createDCtx());
  CheckAllocation(expander_ != nullptr);
  if (frame_.size() < kHeadersBytesMax + block.size())
    frame_.resize(kHeadersBytesMax + block.size());
  const auto size = static_cast<uint32_t>(plain.size());
  char* end = PutLowBytes(frame_.data(), ZSTD_MAGICNUMBER, kMagicBytes);
  if (size < kTwoByteSizeMin)
    end = PutLowBytes(end, kSingleSegment | size << 8, 2);
  else
    end = PutLowBytes(
        end, kSingleSegment | kSizeOfTwoBytes | (size - uint32_t{kTwoByteSizeMin}) << 8, 3);
  end = PutLowBytes(end, LastBlockHeader(block.size()), kBlockHeaderBytes);
  end = std::copy(block.begin(), block.end(), end);
  return ZSTD_decompress_usingDDict(expander_.get(), plain.data(), plain.size(), frame_.data(),
                                    static_cast<size_t>(end - frame_.data()),
                                    dictionary.for_expanding_.get()) == plain.size();
}

size_t BlockCodec::memory_bytes() const {
  return ZSTD_sizeof_CCtx(compressor_.get()) + ZSTD_sizeof_DCtx(expander_.get()) +
         frame_.capacity();
}

}  // namespace cloakroom
