#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/hyperloglog/registers.h"

namespace cloakroom {

/// A string in Redis's HyperLogLog format, which README.md describes. It is read in place, and
/// copied when it first changes.
class HyperLogLog {
 public:
  static constexpr size_t kRegisters = kHllRegisters;
  static constexpr size_t kHeaderBytes = 16;
  static constexpr size_t kDenseBytes = kHeaderBytes + kRegisters * 6 / 8;
  using Registers = HllRegisters;

  /// Creates an empty, sparse value.
  HyperLogLog();
  /// Checks the header and the size of `bytes`. They must outlive the result. The errors are
  /// Redis's, as kVerbatim.
  [[nodiscard]] static Result<HyperLogLog> Parse(std::string_view bytes);
  /// Checks that the runs of a sparse value cover exactly all registers.
  [[nodiscard]] Result<void> CheckRuns() const;

  [[nodiscard]] std::string_view bytes() const { return edited_.empty() ? stored_ : edited_; }
  [[nodiscard]] bool is_dense() const { return bytes()[kEncodingAt] == 0; }
  /// The runs of a sparse value, as PFDEBUG DECODE shows them.
  [[nodiscard]] std::string DescribeRuns() const;

  /// Adds `element` and returns whether a register changed. A sparse value becomes dense instead of
  /// growing beyond `sparse_bytes_max`.
  bool Add(std::string_view element, size_t sparse_bytes_max);
  /// Takes the register-wise maximum with `from`, and invalidates the cached count.
  void Merge(const Registers& from, size_t sparse_bytes_max);
  /// Stores the register-wise maximum of this value and `to` in `to`.
  void MergeInto(Registers& to) const;
  void MakeDense();

  /// The estimated number of distinct elements. Saturates at INT64_MAX.
  [[nodiscard]] static int64_t Estimate(const Registers& registers);
  /// Returns the cached count, recomputing it if it is stale.
  int64_t Count();
  [[nodiscard]] bool has_cached_count() const;
  void InvalidateCount();

 private:
  static constexpr size_t kEncodingAt = 4;
  static constexpr size_t kCountAt = 8;

  /// A run of a sparse value, from which a search for a later register may start.
  struct RunCursor {
    size_t at = kHeaderBytes;
    size_t first_register = 0;
  };

  explicit HyperLogLog(std::string_view bytes) : stored_(bytes) {}
  std::string& Edited() { return edited_.empty() ? edited_.assign(stored_) : edited_; }
  bool Raise(size_t index, uint8_t rank, size_t sparse_bytes_max, RunCursor& from);
  bool RaiseDense(size_t index, uint8_t rank);
  void JoinRuns(size_t at);

  std::string_view stored_;
  std::string edited_;  // empty until the first change
};

}  // namespace cloakroom
