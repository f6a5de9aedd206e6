#include "store/cluster/failover/shard_message.h"

#include <algorithm>

#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr size_t kEntryBytesMin = 22;         // the smallest entry, including its size prefix
constexpr TimeMs kSpanMsMax = 1'000'000'000;  // a longer duration indicates corruption

void AppendEntry(std::string& out, const ShardEntry& entry) {
  std::string part;
  AppendVarint(part, entry.id);
  AppendVarint(part, entry.epoch);
  AppendVarint(part, static_cast<uint64_t>(std::min(entry.span_ms, kSpanMsMax)));
  AppendInt(part, static_cast<uint8_t>(entry.yes));
  AppendInt(part, entry.incarnation);
  AppendVarint(part, entry.last_epoch);
  AppendInt(part, entry.last_sequence);
  if (entry.rollback != Rollback::kNone) AppendInt(part, static_cast<uint8_t>(entry.rollback));
  AppendSized(out, part);
}

ShardEntry ReadEntry(std::string_view part, ByteReader& all) {
  ByteReader in(part);
  ShardEntry entry;
  const uint64_t id = in.Varint();
  entry.epoch = in.Varint();
  const uint64_t span_ms = in.Varint();
  entry.yes = in.Int<uint8_t>() != 0;
  entry.incarnation = in.Int<uint64_t>();
  entry.last_epoch = in.Varint();
  entry.last_sequence = in.Int<uint64_t>();
  if (in.ok() && in.left() > 0) {
    const auto rollback = static_cast<Rollback>(in.Int<uint8_t>());
    if (rollback <= Rollback::kDone) entry.rollback = rollback;
  }
  if (!in.ok() || id >= kNoShard || entry.epoch == 0 || span_ms > uint64_t{kSpanMsMax}) all.Fail();
  entry.id = static_cast<ShardId>(id);
  entry.span_ms = static_cast<TimeMs>(span_ms);
  return entry;
}

}  // namespace

std::string EncodeShardPayload(const ShardMessage& message) {
  std::string out;
  AppendInt(out, message.run);
  AppendVarint(out, message.round);
  AppendVarint(out, message.version);
  AppendVarint(out, message.shards.size());
  for (const ShardEntry& entry : message.shards) AppendEntry(out, entry);
  return out;
}

// A newer build may append fields to an entry or to the payload.
Result<ShardMessage> DecodeShardPayload(NodeMessageKind kind, std::string_view payload) {
  ByteReader in(payload);
  ShardMessage message{.kind = kind};
  message.run = in.Int<uint64_t>();
  message.round = in.Varint();
  message.version = in.Varint();
  const uint64_t count = in.Varint();
  if (count > in.left() / kEntryBytesMin) in.Fail();
  for (uint64_t i = 0; in.ok() && i < count; ++i)
    message.shards.push_back(ReadEntry(in.Sized(), in));
  if (!in.ok())
    return Fail(Code::kDamaged, "a malformed message of kind {}", static_cast<int>(kind));
  return message;
}

}  // namespace cloakroom
