#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/copy_in/source.h"
#include "client/cli/copy_in/source_load.h"

namespace cloakroom::copy_in {

/// Reads the source's keys and values, with no more bytes in flight than SourceLoad allows. A value
/// that is larger than that travels alone. All methods fail as SourceLoad::Watch does.
class SourceReader {
 public:
  struct Value {
    bool exists = false;
    int64_t expiry_ms = 0;     // the TTL argument of RESTORE
    bool absolute = false;     // whether that is a Unix time
    std::string_view payload;  // the reply to DUMP
    size_t size_bytes = 0;     // of the payload, or of the value in the source's memory if larger
  };
  using Visit = FunctionRef<Result<void>(size_t index, const Value& value)>;
  using Sizes = std::vector<std::optional<size_t>>;

  SourceReader(Source& source, bool allow_evictions, Wait wait)
      : source_(source), load_(allow_evictions, std::move(wait)) {}

  [[nodiscard]] Source& source() { return source_; }
  [[nodiscard]] const SourceLoad& load() const { return load_; }
  /// Calls SourceLoad::Watch for the current primaries.
  [[nodiscard]] Result<void> Watch(bool at_once = false);

  /// Runs one SCAN step and returns the next cursor.
  [[nodiscard]] Result<std::string> Scan(const PeerAddress& primary, uint32_t db,
                                         std::string_view cursor, std::vector<std::string>& keys);
  /// Calls `visit` with each key's current value.
  [[nodiscard]] Result<void> Fetch(uint32_t db, std::span<const std::string> keys,
                                   bool with_payloads, Visit visit);
  /// Returns the approximate size of each query's key in the source, or nullopt if it does not
  /// tell.
  [[nodiscard]] Result<Sizes> Measure(uint32_t db, std::span<const Query> queries);
  /// Like Source::Ask, for queries that return their keys' values. Omits the queries whose values
  /// are known to exceed `bytes_max`.
  [[nodiscard]] Result<void> AskForValues(uint32_t db, std::span<const Query> queries,
                                          size_t bytes_max, TakeReply take);

 private:
  /// The command that tells the size of a value. The next one replaces it if it is refused.
  enum class Gauge : uint8_t { kMemoryUsage, kStrlen, kNone };

  [[nodiscard]] Result<void> AskInWindows(uint32_t db, std::span<const Query> queries,
                                          const Sizes& sizes, size_t bytes_max, TakeReply take);
  [[nodiscard]] Result<std::vector<Value>> Expiries(uint32_t db, std::span<const std::string> keys);

  Source& source_;
  SourceLoad load_;
  UvClock clock_;
  Gauge gauge_ = Gauge::kMemoryUsage;
  bool has_expire_time_ = true;  // whether the source runs PEXPIRETIME
  bool told_of_slowness_ = false;
  size_t name_bytes_ = 1024;               // the average in the last reply to SCAN
  size_t recent_bytes_ = size_t{1} << 20;  // the largest recent value that was not measured
};

}  // namespace cloakroom::copy_in
