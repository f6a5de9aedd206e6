#include "store/cluster/topology/register_message.h"

#include "store/base/coding.h"
#include "store/base/text/host_name.h"

namespace cloakroom {
namespace {

// Each attempt adds one to the ballot counter, so a value above this limit is corrupt and could
// overflow.
constexpr uint64_t kCounterMax = uint64_t{1} << 62;

void AppendBallot(std::string& out, const Ballot& ballot) {
  AppendVarint(out, ballot.counter);
  AppendInt(out, ballot.run);
}

Ballot ReadBallot(ByteReader& in) {
  const uint64_t counter = in.Varint();
  if (counter > kCounterMax) in.Fail();
  return {.counter = counter, .run = in.Int<uint64_t>()};
}

}  // namespace

std::string EncodeRegisterPayload(const RegisterMessage& message) {
  std::string out;
  AppendBallot(out, message.ballot);
  AppendBallot(out, message.other);
  AppendVarint(out, message.version);
  AppendInt(out, message.author);
  AppendSized(out, message.document ? message.document->bytes : std::string());
  out += message.report;
  return out;
}

// Trailing bytes are allowed, because a newer build may append fields.
Result<RegisterMessage> DecodeRegisterPayload(NodeMessageKind kind, std::string_view payload) {
  ByteReader in(payload);
  RegisterMessage message{.kind = kind};
  message.ballot = ReadBallot(in);
  message.other = ReadBallot(in);
  message.version = in.Varint();
  message.author = in.Int<uint64_t>();
  const std::string_view document = in.Sized();
  const bool needs_document = kind == NodeMessageKind::kAccept ||
                              kind == NodeMessageKind::kChosen || kind == NodeMessageKind::kSubmit;
  const bool needs_ballot = kind != NodeMessageKind::kNews && kind != NodeMessageKind::kSubmit;
  if (!in.ok() || (needs_document && document.empty()) ||
      (needs_ballot && message.ballot.counter == 0))
    return Fail(Code::kDamaged, "a malformed message of kind {}", static_cast<int>(kind));
  if (kind == NodeMessageKind::kNews) message.report = in.Bytes(in.left());
  if (!document.empty()) {
    TRY(message.document, DecodeTopology(std::string(document)));
  }
  return message;
}

std::string EncodeAddresses(const NodeAddresses& addresses) {
  std::string out;
  AppendVarint(out, addresses.size());
  for (const auto& [node, address] : addresses) {
    AppendInt(out, node);
    AppendSized(out, address.host);
    AppendInt(out, address.port);
  }
  return out;
}

Result<NodeAddresses> DecodeAddresses(std::string_view payload) {
  ByteReader in(payload);
  NodeAddresses addresses;
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) {
    PeerAddress& address = addresses[in.Int<NodeId>()];
    address.host = in.Sized();
    address.port = in.Int<uint16_t>();
    if (!HostNameFault(address.host).empty()) in.Fail();
  }
  if (!in.ok()) return Fail(Code::kDamaged, "a malformed list of addresses");
  return addresses;
}

}  // namespace cloakroom
