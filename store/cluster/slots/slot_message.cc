#include "store/cluster/slots/slot_message.h"

#include <algorithm>

#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr uint64_t kGoesOn = 1;
constexpr uint64_t kHurries = 2;
constexpr uint64_t kHolds = 4;

void AppendAttempt(std::string& out, const SlotAttempt& attempt) {
  AppendVarint(out, attempt.from);
  for (const uint64_t number : {attempt.epoch, attempt.to_epoch, attempt.number, attempt.attempt})
    AppendVarint(out, number);
}

ShardId ReadShardId(ByteReader& in) {
  const uint64_t shard = in.Varint();
  if (shard >= kNoShard) in.Fail();
  return static_cast<ShardId>(shard);
}

SlotAttempt ReadAttempt(ByteReader& in) {
  SlotAttempt attempt;
  attempt.from = ReadShardId(in);
  for (uint64_t* const number :
       {&attempt.epoch, &attempt.to_epoch, &attempt.number, &attempt.attempt})
    *number = in.Varint();
  return attempt;
}

}  // namespace

std::string Encode(const SlotsMessage& message) {
  std::string out;
  AppendAttempt(out, message.attempt);
  AppendVarint(out, message.sequence);
  AppendVarint(out, static_cast<uint64_t>(message.now));
  AppendVarint(out, static_cast<uint64_t>(message.wall));
  AppendVarint(out, (message.goes_on ? kGoesOn : 0) | (message.hurries ? kHurries : 0) |
                        (message.holds ? kHolds : 0));
  out += message.ops;
  return out;
}

std::string Encode(const SlotsAnswer& answer) {
  std::string out;
  AppendAttempt(out, answer.attempt);
  AppendVarint(out, static_cast<uint64_t>(answer.state));
  AppendVarint(out, answer.taken);
  AppendVarint(out, answer.safe);
  return out;
}

std::string Encode(const SlotsReport& report) {
  std::string out;
  for (const uint64_t number : {uint64_t{report.from}, uint64_t{report.to}, report.bytes_left,
                                report.bytes_per_second, uint64_t{report.is_full}})
    AppendVarint(out, number);
  return out;
}

Result<SlotsReport> DecodeSlotsReport(std::string_view bytes) {
  ByteReader in(bytes);
  SlotsReport report;
  report.from = ReadShardId(in);
  report.to = ReadShardId(in);
  report.bytes_left = in.Varint();
  report.bytes_per_second = in.Varint();
  report.is_full = in.Varint() != 0;
  if (!in.ok()) return Fail(Code::kDamaged, "a malformed report about slots");
  return report;
}

Result<SlotsMessage> DecodeSlotsMessage(std::string_view bytes) {
  ByteReader in(bytes);
  SlotsMessage message;
  message.attempt = ReadAttempt(in);
  message.sequence = in.Varint();
  const uint64_t now = in.Varint();
  message.now = static_cast<TimeMs>(now);
  const uint64_t wall = in.Varint();
  message.wall = static_cast<TimeMs>(wall);
  const uint64_t flags = in.Varint();
  message.goes_on = (flags & kGoesOn) != 0;
  message.hurries = (flags & kHurries) != 0;
  message.holds = (flags & kHolds) != 0;
  message.ops = in.Bytes(in.left());
  if (!in.ok() || std::max(now, wall) > static_cast<uint64_t>(kDeadlineMax) ||
      message.sequence == 0)
    return Fail(Code::kDamaged, "a malformed part of slots");
  return message;
}

Result<SlotsAnswer> DecodeSlotsAnswer(std::string_view bytes) {
  ByteReader in(bytes);
  SlotsAnswer answer;
  answer.attempt = ReadAttempt(in);
  const uint64_t state = in.Varint();
  answer.state = static_cast<SlotsAnswer::State>(state);
  answer.taken = in.Varint();
  answer.safe = in.Varint();
  if (!in.ok() || in.left() > 0 || state > static_cast<uint64_t>(SlotsAnswer::State::kFull))
    return Fail(Code::kDamaged, "a malformed answer about slots");
  return answer;
}

}  // namespace cloakroom
