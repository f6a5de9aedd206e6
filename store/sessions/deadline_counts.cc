#include "store/sessions/deadline_counts.h"

#include <algorithm>
#include <array>
#include <bit>
#include <iterator>
#include <utility>

#include "store/base/check.h"
#include "store/base/prefetch.h"

namespace cloakroom {
namespace {

constexpr size_t kChunkCellsMax = 512;
constexpr size_t kPendingMax = 32;
constexpr size_t kSessionsPerPending = 64;  // so pending changes take next to no memory per session
constexpr size_t kChunkNodeBytes = 128;     // a Chunk, its share of the tree, and malloc's overhead

uint64_t DeadlineKeyOf(const CountedSession& session) {
  return 2 * static_cast<uint64_t>(session.deadline) + (session.anonymous ? 1 : 0);
}

SessionCounts CountsAtKey(uint64_t key, uint64_t sessions, uint64_t bytes) {
  const uint64_t anonymous = key % 2;
  return {sessions, anonymous * sessions, bytes, anonymous * bytes};
}

size_t CellsFor(uint64_t sum, uint32_t bits_each) {
  return (static_cast<size_t>(std::bit_width(sum)) + bits_each - 1) / bits_each;
}

}  // namespace

DeadlineCounts::DeadlineCounts(DeadlineCounts&& other) noexcept
    : memory_bytes_(other.memory_bytes_),
      chunks_(std::exchange(other.chunks_, {})),
      total_(std::exchange(other.total_, {})),
      pending_(std::exchange(other.pending_, {})),
      pending_min_(std::exchange(other.pending_min_, UINT64_MAX)),
      expired_(std::exchange(other.expired_, {})) {}

void DeadlineCounts::Clear() {
  for (const auto& [first, chunk] : chunks_) Reserve(*chunk, 0);
  chunks_.clear();
  total_ = {};
  pending_.clear();
  pending_min_ = UINT64_MAX;
  expired_ = {};
}

void DeadlineCounts::Replace(const CountedSession& before, const CountedSession& after) {
  if (before == after) return;
  if (DeadlineKeyOf(before) == DeadlineKeyOf(after))
    return Add({DeadlineKeyOf(after), 0, after.bytes - before.bytes});
  if (!after.empty()) Add({DeadlineKeyOf(after), 1, after.bytes});
  if (!before.empty()) Add({DeadlineKeyOf(before), -uint64_t{1}, -before.bytes});
}

void DeadlineCounts::DrainFrom(DeadlineCounts& whole) {
  StorePending();
  if (chunks_.empty()) return;
  const Key high_bits = chunks_.begin()->first & ~kOffsetMask;
  Chunk& chunk = *chunks_.begin()->second;
  for (size_t index = 0; index < chunk.cells.size();) {
    const Key key = high_bits | chunk.cells[index].offset;
    const SessionCounts sums = chunk.Read(index);
    whole.Add({key, -sums.live, -sums.bytes});
    if (key < expired_.end) expired_.sum -= sums;
  }
  total_ -= chunk.sum;
  Reserve(chunk, 0);
  chunks_.erase(chunks_.begin());
}

SessionCounts DeadlineCounts::Chunk::Read(size_t& index) const {
  const Key offset = cells[index].offset;
  const size_t first = index;
  while (index < cells.size() && Key{cells[index].offset} == offset) ++index;
  uint64_t sessions = 0;
  uint64_t bytes = 0;
  for (size_t i = index; i-- > first;) {
    sessions = sessions << kSessionsBits | cells[i].sessions;
    bytes = bytes << kBytesBits | cells[i].bytes;
  }
  return CountsAtKey(offset, sessions, bytes);
}

size_t DeadlineCounts::Chunk::Guess(Key offset) const {
  const auto rise = static_cast<uint32_t>(std::clamp<Key>(offset, lowest, highest) - lowest);
  const double share = static_cast<double>(rise) / (highest - lowest + 1);
  return static_cast<uint32_t>(share * static_cast<uint32_t>(cells.size()));
}

// The steps away from the guess double, which keeps the search logarithmic for any spread.
size_t DeadlineCounts::Chunk::FirstCellFrom(Key offset) const {
  if (cells.empty() || offset <= lowest) return 0;
  if (offset > highest) return cells.size();
  const auto is_before = [&](size_t index) { return Key{cells[index].offset} < offset; };
  size_t low = Guess(offset);
  size_t high = low;
  for (size_t step = 8; is_before(high); step *= 2)
    low = std::exchange(high, std::min(high + step, cells.size() - 1));
  for (size_t step = 8; !is_before(low); step *= 2)
    high = std::exchange(low, low - std::min(low, step));
  for (size_t count = high - low; count > 1; count -= count / 2)
    low += is_before(low + count / 2) ? count / 2 : 0;
  return low + 1;
}

void DeadlineCounts::Add(const Change& change) {
  total_ += CountsAtKey(change.key, change.sessions, change.bytes);
  // The extensions of one millisecond share a change. Adding a session early cannot underflow.
  if (change.sessions == 1 && newest_ < pending_.size() && pending_[newest_].key == change.key) {
    ++pending_[newest_].sessions;
    pending_[newest_].bytes += change.bytes;
    return;
  }
  if (change.sessions == 1) newest_ = pending_.size();
  pending_.push_back(change);
  pending_min_ = std::min(pending_min_, change.key);
  if (pending_.size() >= std::min<uint64_t>(kPendingMax, total_.live / kSessionsPerPending))
    StorePending();
}

void DeadlineCounts::StorePending() {
  std::array<Chunks::iterator, kPendingMax> found;
  for (size_t i = 0; i < pending_.size(); ++i) {
    found[i] = ChunkOf(pending_[i].key);
    if (found[i] != chunks_.end()) Prefetch(found[i]->second.get());
  }
  for (size_t i = 0; i < pending_.size(); ++i) {
    if (found[i] == chunks_.end()) continue;
    const Chunk& chunk = *found[i]->second;
    Prefetch(&chunk.cells[chunk.Guess(pending_[i].key & kOffsetMask)]);
  }
  const size_t chunk_count = chunks_.size();
  bool is_stale = false;  // adding or erasing a chunk invalidates the iterators
  for (size_t i = 0; i < pending_.size(); ++i) {
    Store(pending_[i], is_stale ? ChunkOf(pending_[i].key) : found[i]);
    is_stale = is_stale || chunks_.size() != chunk_count;
  }
  pending_.clear();
  pending_min_ = UINT64_MAX;
}

DeadlineCounts::Chunks::iterator DeadlineCounts::ChunkOf(Key key) {
  auto at = chunks_.upper_bound(key);
  return at == chunks_.begin() || (--at)->first < (key & ~kOffsetMask) ? chunks_.end() : at;
}

void DeadlineCounts::Store(const Change& change, Chunks::iterator at) {
  const auto [key, sessions, bytes] = change;
  const Key offset = key & kOffsetMask;
  if (at == chunks_.end()) at = chunks_.emplace(key - offset, std::make_unique<Chunk>()).first;
  Chunk& chunk = *at->second;
  SessionCounts sums = CountsAtKey(key, sessions, bytes);
  chunk.sum += sums;
  if (key < expired_.end)
    expired_.sum += sums;
  else
    expired_.next = std::min(expired_.next, key);

  std::vector<Cell>& cells = chunk.cells;
  const size_t first = chunk.FirstCellFrom(offset);
  size_t old_end = first;
  if (first < cells.size() && Key{cells[first].offset} == offset) {
    // Most changes of a common deadline carry nothing to the next cell.
    const uint64_t low_sessions = cells[first].sessions + sessions;
    const uint64_t low_bytes = cells[first].bytes + bytes;
    if (low_sessions != 0 && low_sessions >> kSessionsBits == 0 && low_bytes >> kBytesBits == 0) {
      cells[first] = {static_cast<uint32_t>(offset), static_cast<uint32_t>(low_sessions),
                      static_cast<uint16_t>(low_bytes)};
      return;
    }
    sums += chunk.Read(old_end);
  }
  // The counts must not underflow, because a session is removed only after it was added.
  DCHECK(sums.live <= chunk.sum.live && (sums.live == 0) == (sums.bytes == 0));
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
  Chunk& chunk = *at->second;
  std::vector<Cell>& cells = chunk.cells;
  const Key high_bits = at->first & ~kOffsetMask;
  const auto move_tail = [&](size_t from, Chunk& to) {
    Reserve(to, to.cells.size() + cells.size() - from);
    to.cells.insert(to.cells.end(), cells.begin() + static_cast<ptrdiff_t>(from), cells.end());
    SessionCounts moved;
    for (size_t index = from; index < cells.size();) moved += chunk.Read(index);
    to.sum += moved;
    chunk.sum -= moved;
    cells.resize(from);
    to.RecordRange();
  };
  if (cells.size() > kChunkCellsMax) {
    chunk.RecordRange();
    const Key middle = cells[cells.size() / 2].offset;
    move_tail(chunk.FirstCellFrom(middle),
              *(chunks_[high_bits | middle] = std::make_unique<Chunk>()));
  } else if (cells.size() < kChunkCellsMax / 4 && at != chunks_.begin()) {
    const auto& [first, previous] = *std::prev(at);
    if (first >= high_bits && previous->cells.size() < kChunkCellsMax / 2) move_tail(0, *previous);
  }
  Reserve(chunk, cells.size());
  if (cells.empty())
    chunks_.erase(at);
  else
    chunk.RecordRange();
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
  for (size_t i = 0; pending_min_ < end && i < pending_.size(); ++i)
    if (const auto [key, sessions, bytes] = pending_[i]; key < end)
      live -= CountsAtKey(key, sessions, bytes);
  return live -= expired_.sum;
}

void DeadlineCounts::ExtendExpired(Key end) const {
  const Key from = std::exchange(expired_.next, UINT64_MAX);
  expired_.end = end;
  auto at = chunks_.upper_bound(from);
  if (at != chunks_.begin()) --at;
  while (at != chunks_.end()) {
    const Key first = at->first;
    const Chunk& chunk = *(at++)->second;
    if (first >= from && at != chunks_.end() && at->first <= end) {
      expired_.sum += chunk.sum;
      continue;
    }
    const Key high_bits = first & ~kOffsetMask;
    size_t index = chunk.FirstCellFrom(std::max(from, first) - high_bits);
    while (index < chunk.cells.size()) {
      if (const Key key = high_bits | chunk.cells[index].offset; key >= end) {
        expired_.next = key;
        return;
      }
      expired_.sum += chunk.Read(index);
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
