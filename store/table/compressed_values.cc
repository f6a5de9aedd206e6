#include "store/table/compressed_values.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "store/base/check.h"

namespace cloakroom {
namespace {

static_assert(BlockCodec::kPlainBytesMax == CompressedTrailer::kPlainBytesMax);

std::string_view CompressedBlock(const Entry& entry, size_t kept) {
  const std::string_view stored = entry.stored();
  CHECK(kept + CompressedTrailer::kBytes < stored.size() && kept < entry.plain_size());
  return stored.substr(kept, stored.size() - kept - CompressedTrailer::kBytes);
}

}  // namespace

std::optional<uint8_t> CompressedValues::Add(std::shared_ptr<const Dictionary> dictionary) {
  const auto slot = std::find_if(slots_.begin(), slots_.end(),
                                 [](const Slot& each) { return each.dictionary == nullptr; });
  if (slot == slots_.end()) return std::nullopt;
  if (buffers_ == nullptr) buffers_ = std::make_unique<Buffers>();
  ++figures_.dictionaries;
  figures_.overhead_bytes += dictionary->memory_bytes();
  *slot = {std::move(dictionary)};
  return static_cast<uint8_t>(slot - slots_.begin());
}

void CompressedValues::Retire(uint8_t number) {
  slots_[number].retired = true;
  may_free_ = true;
}

void CompressedValues::FreeUnused() {
  if (!std::exchange(may_free_, false)) return;
  for (Slot& slot : slots_) {
    if (!slot.retired || slot.entries > 0) continue;
    --figures_.dictionaries;
    figures_.overhead_bytes -= slot.dictionary->memory_bytes();
    slot = {};
    // Invalidate the cached block, because another dictionary may reuse the number.
    buffers_->rest_block.clear();
  }
  if (figures_.dictionaries == 0) buffers_.reset();
}

const Entry& CompressedValues::PlainCopy(const Entry& entry, size_t kept) {
  buffers_->newest_copy ^= 1;
  std::string& bytes = buffers_->copies[buffers_->newest_copy];
  const uint32_t size = entry.plain_size();
  if (bytes.size() < entry.FixedBytes() + size) bytes.resize(entry.FixedBytes() + size);
  std::memcpy(bytes.data(), &entry, entry.FixedBytes() + kept);
  auto& copy = *reinterpret_cast<Entry*>(bytes.data());
  copy.set_form(ValueForm::kPlain);
  copy.set_value_size(size);
  Expand(entry, kept, copy.value_data() + kept);
  return copy;
}

std::string_view CompressedValues::PlainRest(const Entry& entry, size_t kept) {
  Buffers& buffers = *buffers_;
  const CompressedTrailer trailer = entry.trailer();
  const std::string_view block = CompressedBlock(entry, kept);
  const size_t size = trailer.plain_bytes - kept;
  if (block != buffers.rest_block || trailer.dictionary != buffers.rest_dictionary ||
      size != buffers.rest.size()) {
    buffers.rest.resize(size);
    Expand(entry, kept, buffers.rest.data());
    buffers.rest_block = block;
    buffers.rest_dictionary = trailer.dictionary;
  }
  return buffers.rest;
}

std::string_view CompressedValues::Compress(uint8_t dictionary, std::string_view plain) {
  if (plain.size() < kPlainBytesMin) return {};
  const std::string_view block = buffers_->codec.Compress(
      *At(dictionary), plain, StoredBytesMax(plain.size()) - CompressedTrailer::kBytes);
  ++(block.empty() ? figures_.refused : figures_.compressed);
  return block;
}

void CompressedValues::Expand(const Entry& entry, size_t kept, char* out) {
  const CompressedTrailer trailer = entry.trailer();
  const Dictionary* const dictionary = At(trailer.dictionary).get();
  const bool packed_value_is_whole =
      dictionary != nullptr && buffers_->codec.Expand(*dictionary, CompressedBlock(entry, kept),
                                                      {out, trailer.plain_bytes - kept});
  CHECK(packed_value_is_whole);
  ++figures_.expanded;
}

void CompressedValues::Count(const Entry& entry) {
  const CompressedTrailer trailer = entry.trailer();
  ++slots_[trailer.dictionary].entries;
  ++figures_.entries;
  figures_.plain_bytes += trailer.plain_bytes;
  figures_.stored_bytes += entry.value_size();
}

void CompressedValues::Uncount(const Entry& entry) {
  const CompressedTrailer trailer = entry.trailer();
  Slot& slot = slots_[trailer.dictionary];
  CHECK(slot.entries > 0);
  if (--slot.entries == 0) may_free_ = true;
  --figures_.entries;
  figures_.plain_bytes -= trailer.plain_bytes;
  figures_.stored_bytes -= entry.value_size();
}

CompressedValues::Figures CompressedValues::figures() const {
  Figures figures = figures_;
  if (buffers_ != nullptr)
    figures.overhead_bytes += buffers_->codec.memory_bytes() + buffers_->copies[0].capacity() +
                              buffers_->copies[1].capacity() + buffers_->rest.capacity() +
                              buffers_->rest_block.capacity();
  return figures;
}

}  // namespace cloakroom
