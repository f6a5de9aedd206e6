#include "store/hyperloglog/hyperloglog.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <numbers>
#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/format.h"

namespace cloakroom {
namespace {

constexpr std::string_view kHllMagic = "HYLL";
constexpr std::string_view kCorruptHll = "INVALIDOBJ Corrupted HLL object detected";
constexpr size_t kRankBits = 50;  // the number of hash bits that determine a register's value

uint64_t HashOfElement(std::string_view element) {
  constexpr uint64_t kFactor = 0xc6a4a7935bd1e995;
  const auto fold = [](uint64_t word) { return word ^ (word >> 47); };
  uint64_t hash = 0xadc83b19 ^ (element.size() * kFactor);
  for (; element.size() >= 8; element.remove_prefix(8))
    hash = (hash ^ (fold(LoadInt<uint64_t>(element.data()) * kFactor) * kFactor)) * kFactor;
  if (!element.empty()) {
    uint64_t tail = 0;
    std::memcpy(&tail, element.data(), element.size());
    hash = (hash ^ tail) * kFactor;
  }
  return fold(fold(hash) * kFactor);
}

/// A run of consecutive registers with the same value in a sparse HyperLogLog.
struct SparseRun {
  static constexpr uint8_t kRankMax = 32;
  static constexpr size_t kRankedLengthMax = 4;

  uint8_t rank;
  size_t length;
  size_t size_bytes;

  /// Decodes the sparse run at offset `at`. If it is truncated, `at + size_bytes` is past the end.
  static SparseRun At(std::string_view bytes, size_t at) {
    const size_t code = static_cast<uint8_t>(bytes[at]);
    if (code >= 0x80) return {static_cast<uint8_t>((code - 0x80) / 4 + 1), code % 4 + 1, 1};
    if (code < 0x40) return {0, code + 1, 1};
    const size_t low = at + 1 < bytes.size() ? static_cast<uint8_t>(bytes[at + 1]) : 0;
    return {0, (code - 0x40) * 256 + low + 1, 2};
  }
};

/// The shortest encoding of a run. Empty if `length` is 0.
std::string EncodeSparseRun(size_t rank, size_t length) {
  if (length == 0) return {};
  const size_t last = length - 1;
  if (rank != 0) return {static_cast<char>(0x80 + (rank - 1) * 4 + last)};
  if (last < 0x40) return {static_cast<char>(last)};
  return {static_cast<char>(0x40 + last / 256), static_cast<char>(last)};
}

/// Loads a group of four dense registers, which are packed into three bytes.
uint32_t LoadRegisterGroup(const char* group) {
  return LoadInt<uint16_t>(group) | uint32_t{static_cast<uint8_t>(group[2])} << 16;
}

// The sigma and tau series of Otmar Ertl's estimator correct for empty and saturated registers. The
// order of the floating-point operations matters, because the counts must match Redis's.

double ErtlSigma(double share) {
  double sum = share;
  for (int k = 0;; ++k) {
    share *= share;
    const double next = sum + std::ldexp(share, k);
    if (std::exchange(sum, next) == next) return sum;
  }
}

double ErtlTau(double share) {
  if (share == 0) return 0;
  double sum = 1 - share;
  for (int k = 1;; ++k) {
    share = std::sqrt(share);
    const double next = sum - std::ldexp((1 - share) * (1 - share), -k);
    if (std::exchange(sum, next) == next) return sum / 3;
  }
}

}  // namespace

HyperLogLog::HyperLogLog() : edited_(kHllMagic) {
  edited_.resize(kHeaderBytes);
  edited_[kEncodingAt] = 1;
  edited_ += EncodeSparseRun(0, kRegisters);
}

Result<HyperLogLog> HyperLogLog::Parse(std::string_view bytes) {
  const bool has_header = bytes.size() >= kHeaderBytes && bytes.starts_with(kHllMagic);
  if (!has_header ||
      (bytes[kEncodingAt] == 0 ? bytes.size() != kDenseBytes : bytes[kEncodingAt] != 1))
    return Fail(Code::kVerbatim, "WRONGTYPE Key is not a valid HyperLogLog string value.");
  if (bytes.size() > kHeaderBytes + 2 * kRegisters) return Fail(Code::kVerbatim, "{}", kCorruptHll);
  return HyperLogLog(bytes);
}

Result<void> HyperLogLog::CheckRuns() const {
  if (is_dense()) return {};
  const std::string_view runs = bytes();
  size_t at = kHeaderBytes, covered = 0;
  while (at < runs.size()) {
    const SparseRun run = SparseRun::At(runs, at);
    covered += run.length;
    at += run.size_bytes;
  }
  if (at != runs.size() || covered != kRegisters) return Fail(Code::kVerbatim, "{}", kCorruptHll);
  return {};
}

std::string HyperLogLog::DescribeRuns() const {
  DCHECK(!is_dense());
  std::string text;
  for (size_t at = kHeaderBytes; at < bytes().size();) {
    const SparseRun run = SparseRun::At(bytes(), at);
    if (!text.empty()) text += ' ';
    if (run.rank != 0)
      AppendFormat(text, "v:{},{}", int{run.rank}, run.length);
    else
      AppendFormat(text, "{}:{}", run.size_bytes == 1 ? "z" : "Z", run.length);
    at += run.size_bytes;
  }
  return text;
}

bool HyperLogLog::Add(std::string_view element, size_t sparse_bytes_max) {
  const uint64_t hash = HashOfElement(element);
  const int zeros = std::countr_zero(hash / kRegisters | uint64_t{1} << kRankBits);
  RunCursor start;
  if (!Raise(hash % kRegisters, static_cast<uint8_t>(zeros + 1), sparse_bytes_max, start))
    return false;
  InvalidateCount();
  return true;
}

void HyperLogLog::Merge(const Registers& from, size_t sparse_bytes_max) {
  InvalidateCount();
  // A sparse value is raised run by run, because its bytes must match Redis's.
  RunCursor cursor;
  const auto is_set = [](uint8_t rank) { return rank != 0; };
  for (auto at = from.begin();
       !is_dense() && (at = std::find_if(at, from.end(), is_set)) != from.end(); ++at)
    Raise(static_cast<size_t>(at - from.begin()), *at, sparse_bytes_max, cursor);
  if (!is_dense()) return;
  Registers merged = from;
  MergeInto(merged);
  WriteDense(merged, &Edited()[kHeaderBytes]);
}

void HyperLogLog::MergeInto(Registers& to) const {
  const std::string_view runs = bytes();
  if (is_dense()) return RaiseToDense(to, &runs[kHeaderBytes]);
  uint8_t* next = to.data();
  const uint8_t* const end = next + kRegisters;
  for (size_t at = kHeaderBytes; at < runs.size();) {
    const SparseRun run = SparseRun::At(runs, at);
    if (std::cmp_greater(run.length, end - next)) return;
    for (size_t i = 0; run.rank != 0 && i < run.length; ++i) next[i] = std::max(next[i], run.rank);
    next += run.length;
    at += run.size_bytes;
  }
}

void HyperLogLog::MakeDense() {
  if (is_dense()) return;
  Registers registers{};
  MergeInto(registers);
  Edited().resize(kDenseBytes);
  edited_[kEncodingAt] = 0;
  WriteDense(registers, &edited_[kHeaderBytes]);
}

bool HyperLogLog::RaiseDense(size_t index, uint8_t rank) {
  DCHECK(index < kRegisters && rank < 64);
  const size_t group = kHeaderBytes + index / 4 * 3;
  const size_t shift = index % 4 * 6;
  uint32_t bits = LoadRegisterGroup(&bytes()[group]);
  const uint32_t old = bits >> shift & 63;
  if (rank <= old) return false;
  bits += (rank - old) << shift;
  std::memcpy(&Edited()[group], &bits, 3);
  return true;
}

/// Starts its search at `from`, and advances that for a greater index.
bool HyperLogLog::Raise(size_t index, uint8_t rank, size_t sparse_bytes_max, RunCursor& from) {
  if (rank > SparseRun::kRankMax) MakeDense();
  if (is_dense()) return RaiseDense(index, rank);
  const std::string_view runs = bytes();
  // `from` stays before the previous run, which JoinRuns may extend to the next index.
  for (RunCursor here = from, previous = from, earlier = from; here.at < runs.size();) {
    const SparseRun run = SparseRun::At(runs, here.at);
    const size_t offset = index - here.first_register;
    if (offset >= run.length) {
      earlier = std::exchange(previous, here);
      here = {here.at + run.size_bytes, here.first_register + run.length};
      continue;
    }
    from = earlier;
    if (rank <= run.rank) return false;
    std::string split = EncodeSparseRun(run.rank, offset);
    split += EncodeSparseRun(rank, 1);
    split += EncodeSparseRun(run.rank, run.length - offset - 1);
    Edited().replace(here.at, run.size_bytes, split);
    if (split.size() > run.size_bytes && edited_.size() > sparse_bytes_max)
      MakeDense();
    else
      JoinRuns(previous.at);
    return true;
  }
  return false;
}

/// Merges adjacent runs of equal value. Stops after five steps, to produce the same bytes as Redis.
void HyperLogLog::JoinRuns(size_t at) {
  for (int step = 0; step < 5 && at + 1 < bytes().size(); ++step) {
    const SparseRun run = SparseRun::At(bytes(), at), next = SparseRun::At(bytes(), at + 1);
    const size_t length = run.length + next.length;
    if (run.rank != 0 && run.rank == next.rank && length <= SparseRun::kRankedLengthMax)
      edited_.replace(at, 2, EncodeSparseRun(run.rank, length));
    else
      at += run.size_bytes;
  }
}

int64_t HyperLogLog::Estimate(const Registers& registers) {
  constexpr double kAll = kRegisters;
  const RankCounts with_rank = CountRanks(registers);
  if (with_rank[0] == kRegisters) return 0;
  double sum = kAll * ErtlTau(1 - with_rank[kRankBits + 1] / kAll);
  for (size_t rank = kRankBits; rank > 0; --rank) sum = (sum + with_rank[rank]) / 2;
  sum += kAll * ErtlSigma(with_rank[0] / kAll);
  constexpr double kScale = std::numbers::log2e / 2 * kAll * kAll;
  return sum > kScale / 0x1p63 ? std::llround(kScale / sum) : INT64_MAX;
}

int64_t HyperLogLog::Count() {
  if (!has_cached_count()) {
    Registers registers{};
    MergeInto(registers);
    StoreInt(&Edited()[kCountAt], Estimate(registers));
  }
  return LoadInt<int64_t>(&bytes()[kCountAt]);
}

bool HyperLogLog::has_cached_count() const { return LoadInt<int64_t>(&bytes()[kCountAt]) >= 0; }

void HyperLogLog::InvalidateCount() {
  char* const count = &Edited()[kCountAt];
  StoreInt(count, LoadInt<uint64_t>(count) | uint64_t{1} << 63);
}

}  // namespace cloakroom
