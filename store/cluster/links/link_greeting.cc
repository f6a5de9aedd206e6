#include "store/cluster/links/link_greeting.h"

#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/text/host_name.h"

namespace cloakroom {
namespace {

constexpr std::string_view kGreetingMagic = "CLKL";
constexpr size_t kGreetingSizeAt = 4;
constexpr size_t kRefusalBytesMax = 1000;
constexpr std::string_view kMalformed = "a malformed greeting";
constexpr std::string_view kNoNodeSpeaks =
    "this port is for nodes of Cloakroom, and they need the same cluster-secret-file";

std::string BeginGreeting(uint8_t version, uint8_t oldest) {
  std::string out(kGreetingMagic);
  out.append(kLinkGreetingHeadBytes - kGreetingMagic.size(), '\0');
  AppendInt(out, version);
  AppendInt(out, oldest);
  return out;
}

std::string FinishGreeting(std::string out) {
  CHECK(out.size() <= UINT16_MAX);
  StoreInt(out.data() + kGreetingSizeAt, static_cast<uint16_t>(out.size()));
  return out;
}

/// Returns a reader for a greeting's body. The reader is in the failed state if the greeting is
/// incomplete.
ByteReader BodyOf(std::string_view bytes) {
  const bool has_head = bytes.size() >= kLinkGreetingHeadBytes;
  const Result<size_t> size =
      has_head ? LinkGreetingBytes(bytes.substr(0, kLinkGreetingHeadBytes)) : Result<size_t>(0);
  ByteReader in(has_head ? bytes.substr(kLinkGreetingHeadBytes) : std::string_view());
  if (!size || *size != bytes.size() || !has_head) in.Fail();
  return in;
}

}  // namespace

std::string EncodeLinkHello(const LinkHello& hello) {
  std::string out = BeginGreeting(hello.version, hello.oldest);
  AppendInt(out, static_cast<uint8_t>(hello.use));
  AppendInt(out, hello.node);
  AppendInt(out, hello.run);
  AppendInt(out, hello.expected);
  AppendInt(out, hello.address.port);
  AppendSized(out, hello.address.host);
  AppendInt(out, hello.cluster);
  AppendInt(out, hello.build);
  return FinishGreeting(std::move(out));
}

std::string EncodeLinkAnswer(const LinkAnswer& answer) {
  std::string out = BeginGreeting(answer.version, answer.oldest);
  AppendInt(out, answer.node);
  AppendInt(out, answer.run);
  AppendSized(out, std::string_view(answer.refusal).substr(0, kRefusalBytesMax));
  AppendInt(out, answer.build);
  return FinishGreeting(std::move(out));
}

Result<size_t> LinkGreetingBytes(std::string_view head) {
  CHECK(head.size() == kLinkGreetingHeadBytes);
  if (!head.starts_with(kGreetingMagic)) return Fail(Code::kDamaged, kNoNodeSpeaks);
  const auto size = LoadInt<uint16_t>(head.data() + kGreetingSizeAt);
  if (size <= kLinkGreetingHeadBytes) return Fail(Code::kDamaged, kMalformed);
  return size;
}

// Trailing bytes are allowed, because a newer build may append fields.

Result<LinkHello> DecodeLinkHello(std::string_view bytes) {
  ByteReader in = BodyOf(bytes);
  LinkHello hello;
  hello.version = in.Int<uint8_t>();
  hello.oldest = in.Int<uint8_t>();
  hello.use = static_cast<LinkUse>(in.Int<uint8_t>());
  hello.node = in.Int<NodeId>();
  hello.run = in.Int<uint64_t>();
  hello.expected = in.Int<NodeId>();
  hello.address.port = in.Int<uint16_t>();
  hello.address.host = in.Sized();
  hello.cluster = in.Int<uint64_t>();
  hello.build = in.left() > 0 ? in.Int<uint32_t>() : 0;
  const std::string& host = hello.address.host;
  if (!in.ok() || (!host.empty() && !HostNameFault(host).empty()))
    return Fail(Code::kDamaged, kMalformed);
  return hello;
}

Result<LinkAnswer> DecodeLinkAnswer(std::string_view bytes) {
  ByteReader in = BodyOf(bytes);
  LinkAnswer answer;
  answer.version = in.Int<uint8_t>();
  answer.oldest = in.Int<uint8_t>();
  answer.node = in.Int<NodeId>();
  answer.run = in.Int<uint64_t>();
  answer.refusal = in.Sized();
  answer.build = in.left() > 0 ? in.Int<uint32_t>() : 0;
  if (!in.ok() || answer.refusal.size() > kRefusalBytesMax) return Fail(Code::kDamaged, kMalformed);
  for (char& each : answer.refusal)  // sanitize the refusal, because it will be logged
    if (static_cast<unsigned char>(each) < ' ' || each == 0x7F) each = '?';
  return answer;
}

Result<void> CheckLinkVersions(uint8_t newest, uint8_t oldest) {
  if (newest >= kLinkProtocolOldest && oldest <= kLinkProtocol) return {};
  return Fail(Code::kUnavailable,
              "the peer speaks versions {} to {} of the protocol between nodes, this node {} to {}",
              oldest, newest, kLinkProtocolOldest, kLinkProtocol);
}

}  // namespace cloakroom
