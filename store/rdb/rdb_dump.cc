#include "store/rdb/rdb_dump.h"

#include <cstdint>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/collections/hash_value.h"
#include "store/rdb/crc64.h"
#include "store/rdb/rdb_cursor.h"
#include "store/rdb/rdb_encode.h"
#include "store/rdb/rdb_format.h"
#include "store/rdb/rdb_value.h"

namespace cloakroom {
namespace {

constexpr size_t kVersionBytes = sizeof(uint16_t);
constexpr size_t kChecksumBytes = sizeof(uint64_t);
constexpr size_t kTailBytes = kVersionBytes + kChecksumBytes;
constexpr uint16_t kUnsummedSince = 12;  // the first version whose payloads may lack a checksum

uint16_t VersionOf(std::string_view payload) {
  return LoadInt<uint16_t>(payload.data() + payload.size() - kTailBytes);
}

/// Returns the error for a DUMP payload whose type byte, `number`, is unknown.
tl::unexpected<Error> NoType(uint8_t number, uint16_t version) {
  // The first RDB version that may contain types unknown to this reader.
  constexpr uint16_t kNewerSince = 13;
  if (version < kNewerSince)
    return Fail(Code::kInvalid, "offset 0: expected a type of values, not {}", number);
  if (number == kRdbKeyMetadata)
    return Fail(Code::kUnavailable, "values with metadata of modules are not supported");
  return Fail(Code::kUnavailable, "values of type {} of dump version {} are not supported", number,
              version);
}

}  // namespace

void AppendDump(std::string& out, const Entry& entry, const RdbTimes& times, RdbDialect dialect,
                ListpackForm form) {
  const size_t start = out.size();
  out.push_back(static_cast<char>(RdbTypeOf(entry, times.now, dialect)));
  AppendRdbValue(out, entry, times, dialect, form);
  AppendInt(out, HasFieldDeadlines(entry, times.now) ? RdbVersionForFieldDeadlines(dialect)
                                                     : kRdbVersionWritten);
  AppendInt(out, Crc64(0, std::string_view(out).substr(start)));
}

bool DumpIsIntact(std::string_view payload) {
  if (payload.size() < kTailBytes) return false;
  const size_t summed = payload.size() - kChecksumBytes;
  // Redis 8.4 computes no checksum for the keys of a slot that it moves, and writes 0.
  const auto stored = LoadInt<uint64_t>(payload.data() + summed);
  const bool unsummed = stored == 0 && VersionOf(payload) >= kUnsummedSince;
  return unsummed || Crc64(0, payload.substr(0, summed)) == stored;
}

const RdbType* FindDumpType(std::string_view payload) {
  if (payload.size() <= kTailBytes) return nullptr;
  const bool valkey = VersionOf(payload) >= kValkeyRdbVersionMin;
  return FindRdbType(static_cast<uint8_t>(payload[0]),
                     valkey ? RdbDialect::kValkey : RdbDialect::kRedis);
}

std::optional<std::string_view> UnsupportedTypeIn(std::string_view payload) {
  const RdbType* const type = FindDumpType(payload);
  if (type == nullptr || type->value_type) return std::nullopt;
  return type->name;
}

Result<void> ReadDump(std::string_view payload, RdbSink& sink, size_t plain_bytes_max) {
  CHECK(payload.size() >= kTailBytes);
  const std::string_view body = payload.substr(0, payload.size() - kTailBytes);
  if (body.empty()) return Fail(Code::kInvalid, "offset 0: expected a type of values");
  const RdbType* const type = FindDumpType(payload);
  if (type == nullptr) return NoType(static_cast<uint8_t>(body[0]), VersionOf(payload));
  RdbKey key;
  if (!type->value_type) return sink.Other(key, type->name);
  key.type = *type->value_type;

  RdbValueReader value(sink);
  value.Start(*type, key);
  for (size_t at = 1;;) {
    RdbCursor cursor(body.substr(at), at, plain_bytes_max);
    TRY(const bool whole, value.Next(cursor));
    if (cursor.state() == RdbCursor::State::kBad) return tl::unexpected(cursor.error());
    if (!cursor.ok())
      return Fail(Code::kInvalid, "offset {}: expected the rest of a value", body.size());
    at += cursor.used();
    if (!whole) continue;
    if (at != body.size()) return Fail(Code::kInvalid, "offset {}: expected the end", at);
    if (value.empty()) return Fail(Code::kInvalid, "offset {}: expected an element", at);
    return {};
  }
}

}  // namespace cloakroom
