#pragma once

#include <cstdint>
#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/collections/value_types.h"
#include "store/op/op_elements.h"
#include "store/rdb/rdb_format.h"

namespace cloakroom {

/// A key in an RDB file, with its attributes. `key` is valid until RdbSink::End is called for it.
struct RdbKey {
  uint32_t db = 0;
  std::string_view key;
  ValueType type = ValueType::kString;  // kString if the type is unsupported
  TimeMs deadline = kNoDeadline;        // 1 to kDeadlineMax, or kNoDeadline
  int64_t idle_s = -1;                  // seconds since its last use; -1: unknown
  int32_t frequency = -1;               // LFU counter, 0 to 255; -1: unknown
};

/// Receives the contents of a dump in order. If a method fails, the reader stops with that error.
class RdbSink {
 public:
  virtual ~RdbSink() = default;

  /// The dump's clock minus the clock in which Part gets the times of consumer groups.
  [[nodiscard]] virtual TimeMs wall_offset_ms() const { return 0; }

  /// File metadata: redis-ver, ctime, repl-id, ...
  virtual Result<void> Aux(std::string_view /*name*/, std::string_view /*value*/) { return {}; }

  /// Starts a string or collection. Its value and a call to End follow. Empty collections are
  /// skipped.
  virtual Result<void> Begin(const RdbKey& key) = 0;
  virtual Result<void> String(std::string_view value) = 0;
  /// Delivers a collection's next elements, at least one, for an op of `kind`. If a field is
  /// repeated, its last value wins.
  virtual Result<void> Part(OpKind kind, const OpElements& elements) = 0;
  /// A hash field with its own deadline (Redis 7.4, Valkey 9), in unix milliseconds.
  virtual Result<void> FieldWithDeadline(std::string_view field, std::string_view value,
                                         TimeMs deadline) = 0;
  virtual Result<void> End() = 0;

  /// Reports a key of an unsupported type, which is skipped unless this returns an error.
  ///   type  "array", "module"
  virtual Result<void> Other(const RdbKey& key, std::string_view type) = 0;
};

/// A base for sinks that need no values.
class IgnoringRdbSink : public RdbSink {
 public:
  Result<void> Begin(const RdbKey& /*key*/) override { return {}; }
  Result<void> String(std::string_view /*value*/) override { return {}; }
  Result<void> Part(OpKind /*kind*/, const OpElements& /*elements*/) override { return {}; }
  Result<void> FieldWithDeadline(std::string_view /*field*/, std::string_view /*value*/,
                                 TimeMs /*deadline*/) override {
    return {};
  }
  Result<void> End() override { return {}; }
  Result<void> Other(const RdbKey& /*key*/, std::string_view /*type*/) override { return {}; }
};

}  // namespace cloakroom
