#include "store/replication/protocol/messages.h"

#include <fmt/format.h>

#include <algorithm>

#include "store/base/clear_buffer.h"
#include "store/base/coding.h"
#include "store/base/crc32c.h"

namespace cloakroom {
namespace {

constexpr size_t kRecordHeadBytes = 24;
// The reported lag is capped so that converting it to microseconds cannot overflow.
constexpr uint64_t kBehindMaxMs = uint64_t{1} << 40;
// The buffer is compacted once the consumed bytes reach this size and outnumber the unread bytes.
constexpr size_t kMoveBytes = size_t{256} << 10;

/// Fills in a message's length and checksum. Its kind and payload must already be in `out`.
void CloseMessage(std::string& out, size_t start) {
  const std::string_view rest = std::string_view(out).substr(start + 12);
  StoreInt(out.data() + start, static_cast<uint64_t>(rest.size()));
  StoreInt(out.data() + start + 8, Crc32c(rest));
}

/// Begins a message. Returns its position in `out`.
size_t OpenMessage(std::string& out, MessageKind kind) {
  const size_t start = out.size();
  out.append(12, '\0');
  out += static_cast<char>(kind);
  return start;
}

tl::unexpected<Error> Malformed(std::string_view what) {
  return Fail(Code::kDamaged, "a malformed {}", what);
}

}  // namespace

void AppendMessage(std::string& out, MessageKind kind, std::string_view payload) {
  const size_t start = OpenMessage(out, kind);
  out.append(payload);
  CloseMessage(out, start);
}

void AppendHello(std::string& out, const Hello& hello) {
  const std::optional<TakeOver>& take_over = hello.take_over;
  const size_t start = OpenMessage(out, take_over ? MessageKind::kTakeOver : MessageKind::kHello);
  if (take_over) {
    AppendInt(out, take_over->asked_us);
    AppendVarint(out, take_over->forced ? 1 : 0);
  }
  AppendVarint(out, hello.version);
  AppendSized(out, hello.node);
  AppendVarint(out, hello.port);
  AppendVarint(out, hello.last);
  AppendVarint(out, hello.empty ? 1 : 0);
  hello.lineage.AppendTo(out);
  AppendSized(out, hello.host);
  AppendVarint(out, hello.held_back);
  if (hello.member != 0) {
    AppendInt(out, hello.member);
    AppendInt(out, hello.incarnation);
  }
  CloseMessage(out, start);
}

// Trailing bytes are ignored, because a newer build may append fields to the message.
Result<Hello> DecodeHello(std::string_view payload) {
  ByteReader in(payload);
  Hello hello;
  const uint64_t version = in.Varint();
  hello.node = std::string(in.Sized());
  const uint64_t port = in.Varint();
  hello.last = in.Varint();
  hello.empty = in.Varint() != 0;
  if (!in.ok() || version > UINT32_MAX || port > UINT16_MAX) return Malformed("greeting");
  hello.version = static_cast<uint32_t>(version);
  hello.port = static_cast<uint16_t>(port);
  std::string_view rest = payload.substr(payload.size() - in.left());
  TRY(hello.lineage, Lineage::Decode(rest));
  ByteReader more(rest);
  hello.host = std::string(more.Sized());
  hello.held_back = more.Varint();
  if (more.left() > 0) {  // Only cluster members send the remaining fields.
    hello.member = more.Int<uint64_t>();
    hello.incarnation = more.Int<uint64_t>();
  }
  if (!more.ok() || hello.held_back > hello.last) return Malformed("greeting");
  return hello;
}

Result<Hello> DecodeTakeOver(std::string_view payload) {
  ByteReader in(payload);
  TakeOver take_over;
  take_over.asked_us = in.Int<int64_t>();
  take_over.forced = in.Varint() != 0;
  if (!in.ok()) return Malformed("request to take over");
  TRY(Hello hello, DecodeHello(payload.substr(payload.size() - in.left())));
  hello.take_over = take_over;
  return hello;
}

void AppendAck(std::string& out, const Ack& ack) {
  const size_t start = OpenMessage(out, MessageKind::kAck);
  AppendVarint(out, ack.applied);
  AppendVarint(out, ack.disk);
  const bool has_backup = ack.last_backup_ms != 0 || ack.sent_us != 0;
  if (ack.password_fingerprint != 0 || has_backup) AppendVarint(out, ack.password_fingerprint);
  if (has_backup) AppendInt(out, ack.last_backup_ms);
  if (ack.sent_us != 0) AppendInt(out, ack.sent_us);
  CloseMessage(out, start);
}

Result<Ack> DecodeAck(std::string_view payload) {
  ByteReader in(payload);
  Ack ack;
  ack.applied = in.Varint();
  ack.disk = in.Varint();
  if (in.left() > 0) ack.password_fingerprint = in.Varint();
  if (in.left() >= sizeof(TimeMs)) ack.last_backup_ms = in.Int<TimeMs>();
  if (in.left() >= sizeof(int64_t)) ack.sent_us = in.Int<int64_t>();
  if (!in.ok()) return Malformed("acknowledgement");
  return ack;
}

void AppendWelcome(std::string& out, MessageKind kind, const Welcome& welcome) {
  const size_t start = OpenMessage(out, kind);
  AppendVarint(out, welcome.version);
  AppendSized(out, welcome.node);
  AppendVarint(out, welcome.last);
  AppendVarint(out, welcome.newest);
  welcome.lineage.AppendTo(out);
  CloseMessage(out, start);
}

Result<Welcome> DecodeWelcome(std::string_view payload) {
  ByteReader in(payload);
  Welcome welcome;
  const uint64_t version = in.Varint();
  welcome.node = std::string(in.Sized());
  welcome.last = in.Varint();
  welcome.newest = in.Varint();
  if (!in.ok() || version > UINT32_MAX) return Malformed("welcome");
  welcome.version = static_cast<uint32_t>(version);
  std::string_view rest = payload.substr(payload.size() - in.left());
  TRY(welcome.lineage, Lineage::Decode(rest));
  return welcome;
}

void AppendHeartbeat(std::string& out, const Heartbeat& heartbeat) {
  const size_t start = OpenMessage(out, MessageKind::kHeartbeat);
  AppendVarint(out, heartbeat.newest);
  AppendInt(out, heartbeat.now_ms);
  AppendVarint(out, static_cast<uint64_t>(heartbeat.behind_ms));
  heartbeat.offsets.AppendTo(out);
  if (heartbeat.last_backup_ms != 0 || heartbeat.echo_us) AppendInt(out, heartbeat.last_backup_ms);
  if (heartbeat.echo_us) AppendInt(out, *heartbeat.echo_us);
  CloseMessage(out, start);
}

Result<Heartbeat> DecodeHeartbeat(std::string_view payload) {
  ByteReader in(payload);
  Heartbeat heartbeat;
  heartbeat.newest = in.Varint();
  heartbeat.now_ms = in.Int<TimeMs>();
  heartbeat.behind_ms = static_cast<TimeMs>(std::min(in.Varint(), kBehindMaxMs));
  if (!in.ok() || heartbeat.now_ms < 0 || heartbeat.now_ms > kDeadlineMax)
    return Malformed("heartbeat");
  std::string_view rest = payload.substr(payload.size() - in.left());
  TRY(heartbeat.offsets, WallOffsets::Decode(rest));
  ByteReader tail(rest);
  if (tail.left() >= sizeof(TimeMs)) heartbeat.last_backup_ms = tail.Int<TimeMs>();
  if (tail.left() >= sizeof(int64_t)) heartbeat.echo_us = tail.Int<int64_t>();
  return heartbeat;
}

void AppendLost(std::string& out, TimeMs lost_ms) {
  const size_t start = OpenMessage(out, MessageKind::kLost);
  AppendVarint(out, static_cast<uint64_t>(lost_ms));
  CloseMessage(out, start);
}

Result<TimeMs> DecodeLost(std::string_view payload) {
  ByteReader in(payload);
  const auto lost_ms = static_cast<TimeMs>(std::min(in.Varint(), kBehindMaxMs));
  if (!in.ok()) return Malformed("report of a lost primary");
  return lost_ms;
}

void AppendPublish(std::string& out, const Publish& publish) {
  const size_t start = OpenMessage(out, MessageKind::kPublish);
  AppendVarint(out, publish.sharded ? 1 : 0);
  AppendSized(out, publish.channel);
  AppendSized(out, publish.message);
  CloseMessage(out, start);
}

Result<Publish> DecodePublish(std::string_view payload) {
  ByteReader in(payload);
  Publish publish;
  publish.sharded = in.Varint() != 0;
  publish.channel = in.Sized();
  publish.message = in.Sized();
  if (!in.ok()) return Malformed("published message");
  return publish;
}

void AppendRecord(std::string& out, const RecordHeader& header, std::string_view ops) {
  const size_t start = OpenMessage(out, MessageKind::kRecord);
  AppendInt(out, header.sequence);
  AppendInt(out, header.epoch);
  AppendInt(out, header.time_ms);
  out.append(ops);
  CloseMessage(out, start);
}

Result<Record> DecodeRecord(std::string_view payload) {
  if (payload.size() < kRecordHeadBytes) return Malformed("record");
  return Record{{.sequence = LoadInt<uint64_t>(payload.data()),
                 .epoch = LoadInt<uint64_t>(payload.data() + 8),
                 .time_ms = LoadInt<TimeMs>(payload.data() + 16)},
                payload.substr(kRecordHeadBytes)};
}

void MessageReader::Append(std::string_view bytes) {
  // A full resync leaves a buffer of several megabytes, which would count toward maxmemory after a
  // promotion. Free it once traffic is light again.
  constexpr size_t kKeptBytesMax = 256 << 10;
  constexpr size_t kCalmBytesMax = 256;
  if (at_ == bytes_.size()) {
    ClearBuffer(bytes_, bytes.size() <= kCalmBytesMax ? kKeptBytesMax : SIZE_MAX);
    at_ = 0;
  } else if (at_ >= kMoveBytes && at_ >= bytes_.size() - at_) {
    bytes_.erase(0, at_);
    at_ = 0;
  }
  bytes_.append(bytes);
}

Result<std::optional<Message>> MessageReader::Next() {
  const std::string_view left = std::string_view(bytes_).substr(at_);
  if (left.size() < kMessageHeadBytes) return std::nullopt;
  const auto size = LoadInt<uint64_t>(left.data());
  if (size == 0 || size > bytes_max_)
    return Fail(Code::kDamaged, "a message of {} bytes, at most {} are expected", size, bytes_max_);
  if (left.size() - 12 < size) return std::nullopt;
  const std::string_view body = left.substr(12, size);
  if (Crc32c(body) != LoadInt<uint32_t>(left.data() + 8))
    return Fail(Code::kDamaged, "a message does not match its checksum");
  at_ += 12 + size;
  return Message{static_cast<MessageKind>(body.front()), body.substr(1)};
}

}  // namespace cloakroom
