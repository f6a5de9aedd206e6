#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/rdb/rdb_format.h"
#include "store/table/entry.h"

namespace cloakroom {

/// Receives the bytes of a dump file.
class RdbOutput {
 public:
  virtual ~RdbOutput() = default;
  /// Takes the next bytes of the file. After an error, nothing more is written.
  virtual Result<void> Write(std::string_view bytes) = 0;
};

/// Writes a dump file of version 10, which Redis 7.0 and every later Redis and Valkey load.
/// Deadlines of hash fields need a later version, which only Redis or only Valkey loads. The
/// bytes leave in parts of about kPartBytes, or of one string if that is larger.
///
///   RdbWriter writer(output, origin);
///   writer.SelectDb(0, keys, with_deadline);
///   for (...) writer.Put(entry);
///   TRY_VOID(writer.Finish());
class RdbWriter {
 public:
  struct Origin {
    std::string_view redis_version;  // "7.0.15"; Redis writes it to its log
    TimeMs now = 0;
    TimeMs ahead_ms = 0;      // the wall clock less store time
    uint64_t used_bytes = 0;  // memory in use
    /// For whom deadlines of hash fields are written. No value: no field has one.
    std::optional<RdbDialect> field_deadlines{};
  };
  static constexpr size_t kPartBytes = 64 * 1024;

  /// Begins the file.
  RdbWriter(RdbOutput& output, const Origin& origin);
  RdbWriter(const RdbWriter&) = delete;
  RdbWriter& operator=(const RdbWriter&) = delete;

  /// Writes another fact about the file. Call it before the first key.
  void Aux(std::string_view name, std::string_view value);

  /// Begins the keys of database `db`. Call it once a database. `keys` and `with_deadline` say
  /// about how many keys follow, and how many of them have a deadline.
  void SelectDb(uint32_t db, uint64_t keys, uint64_t with_deadline);

  /// Writes a key with its deadline and value. Precondition: a string, hash or set that lives at
  /// Origin::now, and whose key was not written yet. O(size).
  void Put(const Entry& entry);

  /// Begins a hash that is not an entry. Exactly `count` calls of Field must follow, at least one,
  /// each with another field.
  void BeginHash(std::string_view key, TimeMs deadline, uint64_t count);
  void Field(std::string_view field, std::string_view value);

  /// Ends the file. Returns the first error of the output, after which nothing was written.
  [[nodiscard]] Result<void> Finish();
  /// False: the output has failed, so there is no use in writing more.
  [[nodiscard]] bool ok() const { return written_.has_value(); }
  [[nodiscard]] TimeMs ahead_ms() const { return ahead_ms_; }

 private:
  void Head(uint8_t type, std::string_view key, TimeMs deadline);
  void FlushFull();
  void Flush();

  RdbOutput& output_;
  const TimeMs now_;
  const TimeMs ahead_ms_;
  const std::optional<RdbDialect> field_deadlines_;
  std::string buffer_;
  uint64_t checksum_ = 0;  // of the bytes that have left the buffer
  uint64_t fields_left_ = 0;
  Result<void> written_;
};

}  // namespace cloakroom
