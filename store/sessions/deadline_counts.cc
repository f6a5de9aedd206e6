#include "store/sessions/deadline_counts.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "store/base/check.h"

namespace cloakroom {
namespace {

constexpr size_t kChunkCellsMax = 512;
constexpr size_t kChunkNodeBytes = 128;  // per-chunk overhead of the map node and malloc

uint64_t DeadlineKeyOf(const CountedSession& session) {
  return 2 * static_cast<uint64_t>(session.deadline) + (session.anonymous ? 1 : 0);
}

SessionCounts CountsAtKey(uint64_t key, uint64_t sessions, uint64_t bytes) {
  const uint64_t anonymous = key % 2;
  return {sessions, anonymous * sessions, bytes, anonymous * bytes};
}

/// The index of the first cell whose offset is at least `offset`.
size_t FirstCellFrom(const auto& cells, uint64_t offset) {
  const auto is_before = [offset](const auto& cell) { return uint64_t{cell.offset} < offset; };
  return static_cast<size_t>(std::ranges::partition_point(cells, is_before) - cells.begin());
}

size_t CellsFor(uint64_t sum, uint32_t bits_each) {
  return (static_cast<size_t>(std::bit_width(sum)) + bits_each - 1) / bits_each;
}

}  // namespace

DeadlineCounts::DeadlineCounts(DeadlineCounts&& other) noexcept
    : memory_bytes_(other.memory_bytes_),
      chunks_(std::exchange(other.chunks_, {})),
      total_(std::exchange(other.total_, {})),
      expired_(std::exchange(other.expired_, {})) {}

void DeadlineCounts::Clear() {
  for (auto at = chunks_.begin(); at != chunks_.end(); at = chunks_.erase(at))
    Reserve(at->second, 0);
  total_ = {};
  expired_ = {};
}

void DeadlineCounts::Replace(const CountedSession& before, const CountedSession& after) {
  if (before == after) return;
  if (DeadlineKeyOf(before) == DeadlineKeyOf(after))
    return Change(DeadlineKeyOf(after), 0, after.bytes - before.bytes);
  if (!after.empty()) Change(DeadlineKeyOf(after), 1, after.bytes);
  if (!before.empty()) Change(DeadlineKeyOf(before), -uint64_t{1}, -before.bytes);
}

void DeadlineCounts::DrainFrom(DeadlineCounts& whole) {
  if (chunks_.empty()) return;
  auto& [first, chunk] = *chunks_.begin();
  for (size_t index = 0; index < chunk.cells.size();) {
    const Key key = (first & ~kOffsetMask) | chunk.cells[index].offset;
    const SessionCounts sums = Read(chunk, index);
    whole.Change(key, -sums.live, -sums.bytes);
    if (key < expired_.end) expired_.sum -= sums;
  }
  total_ -= chunk.sum;
  Reserve(chunk, 0);
  chunks_.erase(chunks_.begin());
}

SessionCounts DeadlineCounts::Read(const Chunk& chunk, size_t& index) {
  const Key offset = chunk.cells[index].offset;
  const size_t first = index;
  while (index < chunk.cells.size() && Key{chunk.cells[index].offset} == offset) ++index;
  uint64_t sessions = 0;
  uint64_t bytes = 0;
  for (size_t i = index; i-- > first;) {
    sessions = sessions << kSessionsBits | chunk.cells[i].sessions;
    bytes = bytes << kBytesBits | chunk.cells[i].bytes;
  }
  return CountsAtKey(offset, sessions, bytes);
}

void DeadlineCounts::Change(Key key, uint64_t sessions, uint64_t bytes) {
  const Key offset = key & kOffsetMask;
  auto at = chunks_.upper_bound(key);
  if (at == chunks_.begin() || (--at)->first < key - offset)
    at = chunks_.try_emplace(key - offset).first;
  Chunk& chunk = at->second;
  SessionCounts sums = CountsAtKey(key, sessions, bytes);
  chunk.sum += sums;
  total_ += sums;
  if (key < expired_.end)
    expired_.sum += sums;
  else
    expired_.next = std::min(expired_.next, key);

  std::vector<Cell>& cells = chunk.cells;
  const size_t first = FirstCellFrom(cells, offset);
  size_t old_end = first;
  if (first < cells.size() && Key{cells[first].offset} == offset) sums += Read(chunk, old_end);
  // The counts must not underflow, because a session is removed only after it was added.
  DCHECK(sums.live <= total_.live && (sums.live == 0) == (sums.bytes == 0));
  const size_t end =
      first + std::max(CellsFor(sums.live, kSessionsBits), CellsFor(sums.bytes, kBytesBits));
  const auto cell = [&cells](size_t i) { return cells.begin() + static_cast<ptrdiff_t>(i); };
  if (end > old_end) {
    Reserve(chunk, cells.size() + end - old_end);
    cells.insert(cell(old_end), end - old_end, Cell{});
  } else {
    cells.erase(cell(end), cell(old_end));
  }
  for (size_t i = first; i < end; ++i, sums.live >>= kSessionsBits, sums.bytes >>= kBytesBits)
    cells[i] = {static_cast<uint32_t>(offset),
                static_cast<uint32_t>(sums.live % (1U << kSessionsBits)),
                static_cast<uint16_t>(sums.bytes)};
  if (end != old_end) Rebalance(at);
}

void DeadlineCounts::Rebalance(Chunks::iterator at) {
  Chunk& chunk = at->second;
  std::vector<Cell>& cells = chunk.cells;
  const Key high_bits = at->first & ~kOffsetMask;
  const auto move_tail = [&](size_t from, Chunk& to) {
    Reserve(to, to.cells.size() + cells.size() - from);
    to.cells.insert(to.cells.end(), cells.begin() + static_cast<ptrdiff_t>(from), cells.end());
    SessionCounts moved;
    for (size_t index = from; index < cells.size();) moved += Read(chunk, index);
    to.sum += moved;
    chunk.sum -= moved;
    cells.resize(from);
  };
  if (cells.size() > kChunkCellsMax) {
    const Key middle = cells[cells.size() / 2].offset;
    move_tail(FirstCellFrom(cells, middle), chunks_[high_bits | middle]);
  } else if (cells.size() < kChunkCellsMax / 4 && at != chunks_.begin()) {
    auto& [first, previous] = *std::prev(at);
    if (first >= high_bits && previous.cells.size() < kChunkCellsMax / 2) move_tail(0, previous);
  }
  Reserve(chunk, cells.size());
  if (cells.empty()) chunks_.erase(at);
}

void DeadlineCounts::Reserve(Chunk& chunk, size_t size) {
  const size_t spare = size == 0 ? 0 : size / 16 + 4;
  if (size <= chunk.cells.capacity() && chunk.cells.capacity() <= size + 2 * spare) return;
  std::vector<Cell> cells;
  cells.reserve(size + spare);
  if (size > 0) cells.assign(chunk.cells.begin(), chunk.cells.end());
  const auto bytes_of = [](const std::vector<Cell>& some) {
    return some.capacity() == 0 ? 0 : kChunkNodeBytes + some.capacity() * sizeof(Cell);
  };
  memory_bytes_ += bytes_of(cells) - bytes_of(chunk.cells);
  chunk.cells = std::move(cells);
}

SessionCounts DeadlineCounts::LiveAt(TimeMs time) const {
  const Key end = DeadlineKeyOf({.deadline = time + 1});
  if (end < expired_.end) expired_ = {.sum = {}, .end = 0, .next = 0};
  if (end > expired_.next) ExtendExpired(end);
  SessionCounts live = total_;
  return live -= expired_.sum;
}

void DeadlineCounts::ExtendExpired(Key end) const {
  const Key from = std::exchange(expired_.next, UINT64_MAX);
  expired_.end = end;
  auto at = chunks_.upper_bound(from);
  if (at != chunks_.begin()) --at;
  while (at != chunks_.end()) {
    const auto& [first, chunk] = *at++;
    if (first >= from && at != chunks_.end() && at->first <= end) {
      expired_.sum += chunk.sum;
      continue;
    }
    const Key high_bits = first & ~kOffsetMask;
    size_t index = FirstCellFrom(chunk.cells, std::max(from, first) - high_bits);
    while (index < chunk.cells.size()) {
      if (const Key key = high_bits | chunk.cells[index].offset; key >= end) {
        expired_.next = key;
        return;
      }
      expired_.sum += Read(chunk, index);
    }
  }
}

void TombstoneCount::Add(uint64_t count, TimeMs until, TimeMs now) {
  if (until <= now) return;
  const auto step_ms = static_cast<TimeMs>(
      std::bit_floor(static_cast<uint64_t>(std::max<TimeMs>((until - now) / 16, 1))));
  total_ = At(now) + count;
  by_end_[(until + step_ms - 1) / step_ms * step_ms] += count;
}

uint64_t TombstoneCount::At(TimeMs now) {
  for (; !by_end_.empty() && by_end_.begin()->first <= now; by_end_.erase(by_end_.begin()))
    total_ -= by_end_.begin()->second;
  return total_;
}

}  // namespace cloakroom
