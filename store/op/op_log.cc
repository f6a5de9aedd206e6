#include "store/op/op_log.h"

#include <algorithm>
#include <cstring>
#include <deque>
#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr uint64_t kChunkBytesMax = 64 << 10;
// A full backlog has at least this many chunks, so dropping one loses few records.
constexpr uint64_t kChunksMin = 8;

/// A buffer of complete, consecutive log records.
struct Chunk {
  std::unique_ptr<char[]> bytes;
  size_t capacity = 0;
  size_t used = 0;
  uint64_t first = 0;  // the sequence number of the chunk's first record
  // Caches where the last read started. The next read usually starts at or after that record.
  uint64_t sought = 0;
  size_t sought_at = 0;

  [[nodiscard]] size_t available() const { return capacity - used; }
};

void WriteRecord(char* out, const RecordHeader& header, std::string_view ops) {
  StoreInt(out, static_cast<uint32_t>(ops.size()));
  StoreInt(out + 4, header.sequence);
  StoreInt(out + 12, header.epoch);
  StoreInt(out + 20, header.time_ms);
  if (!ops.empty()) std::memcpy(out + OpLog::kHeaderBytes, ops.data(), ops.size());
}

/// Visits the records of `chunk`, starting at `sequence`. Returns false as soon as `visit` does.
bool ReadChunk(Chunk& chunk, uint64_t sequence,
               FunctionRef<bool(const RecordHeader& header, std::string_view ops)> visit) {
  for (size_t offset = sequence >= chunk.sought ? chunk.sought_at : 0; offset < chunk.used;) {
    const char* const at = chunk.bytes.get() + offset;
    const std::string_view ops(at + OpLog::kHeaderBytes, LoadInt<uint32_t>(at));
    const RecordHeader header{.sequence = LoadInt<uint64_t>(at + 4),
                              .epoch = LoadInt<uint64_t>(at + 12),
                              .time_ms = LoadInt<TimeMs>(at + 20)};
    if (header.sequence == sequence) {
      chunk.sought = sequence;
      chunk.sought_at = offset;
    }
    offset += OpLog::kHeaderBytes + ops.size();
    if (header.sequence >= sequence && !visit(header, ops)) return false;
  }
  return true;
}

}  // namespace

struct OpLog::Impl {
  /// The chunk with space for a record of `size`, or nullptr if the record is too large to keep.
  Chunk* ChunkFor(size_t size, uint64_t sequence);
  void DropOldest();
  void Shrink(uint64_t capacity_max);
  void EnsureCapacity(uint64_t wanted, uint64_t next);

  uint64_t bytes_max = 0;
  uint64_t held_from = kHoldNone;
  uint64_t held_bytes_max = 0;
  std::deque<Chunk> chunks;
  Chunk spare;            // the most recently dropped chunk, kept for reuse
  uint64_t capacity = 0;  // the total capacity of the chunks, excluding the spare
  uint64_t bytes = 0;     // the total size of the stored records
  uint64_t last = 0;
  TimeMs last_time = 0;
};

Chunk* OpLog::Impl::ChunkFor(size_t size, uint64_t sequence) {
  if (!chunks.empty() && chunks.back().available() >= size) [[likely]]
    return &chunks.back();
  const uint64_t most = held_from == kHoldNone ? bytes_max : std::max(bytes_max, held_bytes_max);
  if (size > most || size - kHeaderBytes > UINT32_MAX) {
    Shrink(0);
    return nullptr;
  }
  const uint64_t usual = std::min(kChunkBytesMax, std::max(bytes_max / kChunksMin, uint64_t{1}));
  const uint64_t wanted = std::max<uint64_t>(usual, size);
  EnsureCapacity(wanted, sequence);
  Chunk chunk{.bytes = spare.capacity == wanted ? std::exchange(spare, Chunk{}).bytes
                                                : std::make_unique_for_overwrite<char[]>(wanted),
              .capacity = wanted,
              .first = sequence};
  capacity += chunk.capacity;
  chunks.push_back(std::move(chunk));
  return &chunks.back();
}

/// Drops the oldest chunks until `wanted` more bytes fit. Records that a reader holds may exceed
/// the normal limit. `next` is the first record not yet stored in a chunk.
void OpLog::Impl::EnsureCapacity(uint64_t wanted, uint64_t next) {
  while (!chunks.empty() && capacity + wanted > bytes_max) {
    const uint64_t end = chunks.size() == 1 ? next : chunks[1].first;
    if (end > held_from && capacity + wanted <= held_bytes_max) return;
    DropOldest();
  }
}

void OpLog::Impl::DropOldest() {
  Chunk& oldest = chunks.front();
  capacity -= oldest.capacity;
  bytes -= oldest.used;
  if (oldest.capacity <= kChunkBytesMax) spare = std::move(oldest);
  chunks.pop_front();
}

void OpLog::Impl::Shrink(uint64_t capacity_max) {
  while (capacity > capacity_max) DropOldest();
}

OpLog::OpLog(uint64_t backlog_bytes_max) : impl_(std::make_unique<Impl>()) {
  impl_->bytes_max = backlog_bytes_max;
}
OpLog::~OpLog() = default;

void OpLog::Append(const RecordHeader& header, std::string_view ops) {
  Impl& impl = *impl_;
  // Invariant: sequence numbers have no gaps or repeats, and timestamps never decrease.
  // Why: a reader that resumes from a sequence number relies on getting every record.
  CHECK(header.sequence == impl.last + 1 && header.time_ms >= impl.last_time);
  impl.last = header.sequence;
  impl.last_time = header.time_ms;
  const size_t size = kHeaderBytes + ops.size();
  Chunk* const chunk = impl.ChunkFor(size, header.sequence);
  if (chunk == nullptr) return;
  WriteRecord(chunk->bytes.get() + chunk->used, header, ops);
  chunk->used += size;
  impl.bytes += size;
}

void OpLog::Continue(const RecordHeader& newest) {
  CHECK(newest.sequence >= impl_->last && newest.time_ms >= impl_->last_time);
  Restart(newest);
}

void OpLog::Restart(const RecordHeader& newest) {
  impl_->Shrink(0);
  impl_->last = newest.sequence;
  impl_->last_time = newest.time_ms;
}

uint64_t OpLog::first() const {
  return impl_->chunks.empty() ? impl_->last + 1 : impl_->chunks.front().first;
}
uint64_t OpLog::last() const { return impl_->last; }
TimeMs OpLog::last_time() const { return impl_->last_time; }
uint64_t OpLog::capacity_bytes() const { return impl_->capacity + impl_->spare.capacity; }
uint64_t OpLog::held_bytes() const {
  return impl_->capacity - std::min(impl_->capacity, impl_->bytes_max);
}
uint64_t OpLog::bytes() const { return impl_->bytes; }

void OpLog::set_backlog_bytes_max(uint64_t bytes_max) {
  impl_->bytes_max = bytes_max;
  impl_->EnsureCapacity(0, impl_->last + 1);
  impl_->spare = Chunk{};
}

void OpLog::HoldFrom(uint64_t sequence, uint64_t bytes_max) {
  impl_->held_from = sequence;
  impl_->held_bytes_max = bytes_max;
  impl_->EnsureCapacity(0, impl_->last + 1);
}

bool OpLog::Read(uint64_t sequence,
                 FunctionRef<void(const RecordHeader& header, std::string_view ops)> visit) const {
  const auto visit_all = [&visit](const RecordHeader& header, std::string_view ops) {
    visit(header, ops);
    return true;
  };
  return ReadSome(sequence, visit_all);
}

bool OpLog::ReadSome(
    uint64_t sequence,
    FunctionRef<bool(const RecordHeader& header, std::string_view ops)> visit) const {
  if (sequence < first()) return false;
  auto& chunks = impl_->chunks;
  auto chunk = std::upper_bound(chunks.begin(), chunks.end(), sequence,
                                [](uint64_t wanted, const Chunk& c) { return wanted < c.first; });
  if (chunk != chunks.begin()) --chunk;
  while (chunk != chunks.end() && ReadChunk(*chunk, sequence, visit)) ++chunk;
  return true;
}

}  // namespace cloakroom
