#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/collections/value_types.h"
#include "store/rdb/rdb_format.h"

namespace cloakroom {

/// A key of a dump file, and what the file says about it besides its value. The view is valid until
/// End is called for the key.
struct RdbKey {
  uint32_t db = 0;
  std::string_view key;
  ValueType type = ValueType::kString;  // without meaning in Other
  TimeMs deadline = kNoDeadline;        // 1 to kDeadlineMax, or kNoDeadline
  int64_t idle_s = -1;                  // seconds since its last use; -1: unknown
  int32_t frequency = -1;               // how often it is used, 0 to 255; -1: unknown
};

/// Gets the contents of a dump in its order. If a function returns an error, the reader stops and
/// returns that error.
class RdbSink {
 public:
  virtual ~RdbSink() = default;

  /// A fact about the whole file: redis-ver, ctime, repl-id, ...
  virtual Result<void> Aux(std::string_view /*name*/, std::string_view /*value*/) { return {}; }

  /// Begins a string or collection. Its parts follow, then End. An empty collection does not begin.
  virtual Result<void> Begin(const RdbKey& key) = 0;
  /// The whole of a string as one word; or the next fields and values (field, value, field, ...),
  /// members and scores (see IsScore), or other elements. The words are valid during the call. If a
  /// field comes again, its last value counts.
  virtual Result<void> Part(std::span<const std::string_view> words) = 0;
  /// A field of a hash with a deadline of its own (Redis 7.4, Valkey 9), in unix milliseconds.
  virtual Result<void> FieldWithDeadline(std::string_view field, std::string_view value,
                                         TimeMs deadline) = 0;
  virtual Result<void> End() = 0;

  /// A key whose type we do not have. It is skipped, unless this returns an error.
  ///   type  "stream", "array", "module"
  virtual Result<void> Other(const RdbKey& key, std::string_view type) = 0;
};

/// Visits the elements in the `words` of an RdbSink::Part of a collection.
inline void ForEachElementIn(ValueType type, std::span<const std::string_view> words,
                             VisitElement visit) {
  const bool has_values = TypeOf(type).has_values();
  for (size_t i = 0; i < words.size(); i += has_values ? 2 : 1)
    visit({words[i], has_values ? words[i + 1] : std::string_view()});
}

}  // namespace cloakroom
