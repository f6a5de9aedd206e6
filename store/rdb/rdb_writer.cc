#include "store/rdb/rdb_writer.h"

#include <fmt/format.h>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/keyspace/hash_value.h"
#include "store/rdb/crc64.h"
#include "store/rdb/rdb_encode.h"

namespace cloakroom {
namespace {

void PutOpcode(std::string& out, RdbOpcode opcode) { out.push_back(static_cast<char>(opcode)); }

void AppendInt64(std::string& out, uint64_t value) {
  char bytes[sizeof value];
  StoreInt(bytes, value);
  out.append(bytes, sizeof bytes);
}

}  // namespace

RdbWriter::RdbWriter(RdbOutput& output, const Origin& origin)
    : output_(output),
      now_(origin.now),
      ahead_ms_(origin.ahead_ms),
      field_deadlines_(origin.field_deadlines) {
  const uint16_t version =
      field_deadlines_ ? RdbVersionForFieldDeadlines(*field_deadlines_) : kRdbVersionWritten;
  buffer_ = field_deadlines_ == RdbDialect::kValkey ? fmt::format("VALKEY{:03}", version)
                                                    : fmt::format("REDIS{:04}", version);
  Aux("redis-ver", origin.redis_version);
  Aux("redis-bits", "64");
  Aux("ctime", fmt::format("{}", ToWall(origin.now, ahead_ms_) / 1000));
  Aux("used-mem", fmt::format("{}", origin.used_bytes));
  Aux("aof-base", "0");
}

void RdbWriter::Aux(std::string_view name, std::string_view value) {
  PutOpcode(buffer_, RdbOpcode::kAux);
  AppendRdbString(buffer_, name);
  AppendRdbString(buffer_, value);
}

void RdbWriter::SelectDb(uint32_t db, uint64_t keys, uint64_t with_deadline) {
  CHECK(fields_left_ == 0);
  PutOpcode(buffer_, RdbOpcode::kSelectDb);
  AppendRdbLength(buffer_, db);
  PutOpcode(buffer_, RdbOpcode::kResizeDb);
  AppendRdbLength(buffer_, keys);
  AppendRdbLength(buffer_, with_deadline);
}

void RdbWriter::Put(const Entry& entry) {
  // Invariant: the version of the file has the type. Why: a Redis would refuse the whole file.
  CHECK(field_deadlines_ || !HasFieldDeadlines(entry, now_));
  const uint8_t type = RdbTypeOf(entry, now_, field_deadlines_.value_or(RdbDialect::kRedis));
  Head(type, entry.key(), entry.deadline());
  AppendRdbValue(buffer_, entry, type, {.now = now_, .ahead_ms = ahead_ms_},
                 [this] { FlushFull(); });
  FlushFull();
}

void RdbWriter::BeginHash(std::string_view key, TimeMs deadline, uint64_t count) {
  Head(kRdbHash, key, deadline);
  CHECK(count > 0);
  AppendRdbLength(buffer_, count);
  fields_left_ = count;
}

void RdbWriter::Field(std::string_view field, std::string_view value) {
  // Invariant: as many fields as announced. Why: the reader takes what follows for the next key.
  CHECK(fields_left_ > 0);
  --fields_left_;
  AppendRdbString(buffer_, field);
  AppendRdbString(buffer_, value);
  FlushFull();
}

void RdbWriter::Head(uint8_t type, std::string_view key, TimeMs deadline) {
  CHECK(fields_left_ == 0);
  if (deadline != kNoDeadline) {
    PutOpcode(buffer_, RdbOpcode::kDeadlineMs);
    AppendInt64(buffer_, static_cast<uint64_t>(ToWall(deadline, ahead_ms_)));
  }
  buffer_.push_back(static_cast<char>(type));
  AppendRdbString(buffer_, key);
}

Result<void> RdbWriter::Finish() {
  CHECK(fields_left_ == 0);
  PutOpcode(buffer_, RdbOpcode::kEof);
  AppendInt64(buffer_, Crc64(checksum_, buffer_));
  Flush();
  return written_;
}

void RdbWriter::FlushFull() {
  if (buffer_.size() >= kPartBytes) Flush();
}

void RdbWriter::Flush() {
  if (written_) written_ = output_.Write(buffer_);
  checksum_ = Crc64(checksum_, buffer_);
  if (buffer_.capacity() > 16 * kPartBytes) buffer_ = std::string();
  buffer_.clear();
}

}  // namespace cloakroom
