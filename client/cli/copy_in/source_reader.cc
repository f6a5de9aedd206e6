#include "client/cli/copy_in/source_reader.h"

#include <algorithm>
#include <utility>

#include "store/base/log.h"

namespace cloakroom::copy_in {
namespace {

constexpr size_t kScanCountMin = 10;
constexpr size_t kScanCountMax = 2000;
constexpr size_t kFrameBytes = 16;  // the most that RESP adds to a string

size_t BytesOf(const redisReply& reply) {
  size_t bytes = kFrameBytes + reply.len;
  for (const redisReply* const part : PartsOf(reply)) bytes += BytesOf(*part);
  return bytes;
}

}  // namespace

Result<void> SourceReader::Watch(bool at_once) {
  std::vector<Peer*> primaries;
  for (const PeerAddress& each : source_.primaries()) primaries.push_back(&source_.PeerAt(each));
  return load_.Watch(primaries, at_once);
}

Result<std::string> SourceReader::Scan(const PeerAddress& primary, uint32_t db,
                                       std::string_view cursor, std::vector<std::string>& keys) {
  TRY_VOID(Watch());
  Peer& node = source_.PeerAt(primary);
  const size_t count =
      std::clamp(load_.window_bytes() / (2 * name_bytes_), kScanCountMin, kScanCountMax);
  node.Select(db);
  TRY(const ReplyPtr reply, node.Call({"SCAN", cursor, "COUNT", std::to_string(count)}));
  const auto parts = PartsOf(*reply);
  if (parts.size() != 2)
    return Fail(Code::kInvalid, "{} sent a SCAN reply without a cursor", node.name());
  for (const redisReply* const key : PartsOf(*parts[1])) keys.emplace_back(TextIn(*key));
  if (parts[1]->elements > 0) name_bytes_ = BytesOf(*parts[1]) / parts[1]->elements;
  return std::string(TextIn(*parts[0]));
}

Result<SourceReader::Sizes> SourceReader::Measure(uint32_t db, std::span<const Query> queries) {
  Sizes sizes(queries.size());
  while (gauge_ != Gauge::kNone) {
    std::vector<Query> questions;
    for (const Query& query : queries)
      questions.push_back({questions.size(), query.key,
                           gauge_ == Gauge::kStrlen
                               ? ArgList{"STRLEN", query.key}
                               : ArgList{"MEMORY", "USAGE", query.key, "SAMPLES", "0"}});
    const auto take = [&sizes](size_t i, const redisReply& reply) -> Result<void> {
      if (reply.type == REDIS_REPLY_INTEGER || reply.type == REDIS_REPLY_NIL)
        sizes[i] = kFrameBytes + static_cast<size_t>(std::max(reply.integer, 0LL));
      return {};
    };
    const Result<void> done = source_.Ask(db, questions, take);
    if (done) break;
    if (done.error().code != Code::kNoAuth) return tl::unexpected(done.error());
    gauge_ = gauge_ == Gauge::kMemoryUsage ? Gauge::kStrlen : Gauge::kNone;
  }
  return sizes;
}

Result<void> SourceReader::AskForValues(uint32_t db, std::span<const Query> queries,
                                        size_t bytes_max, TakeReply take) {
  TRY(const Sizes sizes, Measure(db, queries));
  return AskInWindows(db, queries, sizes, bytes_max, take);
}

Result<void> SourceReader::AskInWindows(uint32_t db, std::span<const Query> queries,
                                        const Sizes& sizes, size_t bytes_max, TakeReply take) {
  for (size_t next = 0; next < queries.size();) {
    TRY_VOID(Watch());
    const size_t window_bytes = load_.window_bytes();
    const size_t assumed_bytes = std::max(recent_bytes_, window_bytes / load_.unmeasured_max());
    std::vector<Query> window;
    bool any_unmeasured = false;
    for (size_t bytes = 0; next < queries.size(); ++next) {
      std::optional<size_t> size = sizes[next];
      if (size) size = *size * window_bytes / load_.window_bytes(queries[next].growth);
      if (size > bytes_max) continue;
      bytes += size.value_or(assumed_bytes);
      if (bytes > window_bytes && !window.empty()) break;
      const Query& query = window.emplace_back(queries[next]);
      if (size > window_bytes) TRY_VOID(load_.Admit(source_.OwnerOf(query.key), query.key, *size));
      any_unmeasured |= !size;
    }
    if (any_unmeasured) recent_bytes_ /= 2;
    if (any_unmeasured && load_.unmeasured_max() == 1 && !std::exchange(told_of_slowness_, true))
      Log(LogLevel::kWarning,
          "The source refuses MEMORY USAGE and may be short of memory, so values of unknown size "
          "are read one at a time. Allowing that command or --allow-evictions is faster");
    TRY_VOID(source_.Ask(db, window, [&](size_t index, const redisReply& reply) {
      if (any_unmeasured) recent_bytes_ = std::max(recent_bytes_, BytesOf(reply));
      return take(index, reply);
    }));
  }
  return {};
}

/// Returns the values without their payloads.
Result<std::vector<SourceReader::Value>> SourceReader::Expiries(uint32_t db,
                                                                std::span<const std::string> keys) {
  const bool absolute = has_expire_time_ && source_.has_same_clock();
  std::vector<Query> queries;
  for (const std::string& key : keys)
    queries.push_back({queries.size(), key, {absolute ? "PEXPIRETIME" : "PTTL", key}});
  std::vector<Value> values(keys.size());
  const Result<void> done = source_.Ask(db, queries, [&](size_t i, const redisReply& reply) {
    values[i] = {.exists = reply.integer != -2,
                 .expiry_ms = reply.integer == -1 ? 0 : std::max<int64_t>(reply.integer, 1),
                 .absolute = absolute,
                 .payload = {}};
    return Result<void>();
  });
  if (done) return values;
  if (!absolute || done.error().code != Code::kNoAuth) return tl::unexpected(done.error());
  has_expire_time_ = false;
  return Expiries(db, keys);
}

// If a key changes between the TTL and DUMP replies, replication or the check reports it, and it is
// fetched again.
Result<void> SourceReader::Fetch(uint32_t db, std::span<const std::string> keys, bool with_payloads,
                                 Visit visit) {
  TRY(std::vector<Value> values, Expiries(db, keys));
  const int64_t asked_us = clock_.MonotonicUs();
  std::vector<Query> queries;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (with_payloads && values[i].exists)
      queries.push_back({i, keys[i], {"DUMP", keys[i]}});
    else
      TRY_VOID(visit(i, values[i]));
  }
  TRY(const Sizes sizes, Measure(db, queries));
  for (size_t i = 0; i < queries.size(); ++i)
    values[queries[i].index].size_bytes = sizes[i].value_or(0);
  return AskInWindows(db, queries, sizes, SIZE_MAX, [&](size_t i, const redisReply& reply) {
    Value value = values[i];
    value.exists = reply.type == REDIS_REPLY_STRING;
    value.payload = TextIn(reply);
    value.size_bytes = std::max(value.size_bytes, value.payload.size());
    const int64_t elapsed_ms = (clock_.MonotonicUs() - asked_us) / 1000;
    if (!value.absolute && value.expiry_ms > 0)
      value.expiry_ms = std::max<int64_t>(value.expiry_ms - elapsed_ms, 1);
    return visit(i, value);
  });
}

}  // namespace cloakroom::copy_in
