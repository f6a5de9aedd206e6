#include "store/cluster/logins/login_message.h"

#include <algorithm>
#include <utility>

#include "store/base/coding.h"
#include "store/cluster/logins/message_parts.h"

namespace cloakroom {
namespace {

// Flags for the optional fields of a message.
constexpr uint64_t kHasAuth = 1;
constexpr uint64_t kHasCap = 2;
// Flags a field that is encoded after the op.
constexpr uint64_t kHasAuthWall = 4;
constexpr uint64_t kHasTo = 8;
constexpr uint64_t kHasIdle = 16;
constexpr uint64_t kHasAbs = 32;
constexpr uint64_t kIsNoLogin = 64;
// Without this flag, 0.7.0 refuses a login just after a revocation. It is never read.
constexpr uint64_t kKnowsRevocation = 128;
constexpr uint64_t kHasVictims = 256;

// The refusals that have their own error codes for clients. The numbers are part of the protocol.
constexpr std::pair<uint64_t, Code> kRefusals[] = {
    {1, Code::kRevoked},  {2, Code::kSessionLimit}, {3, Code::kNoSession}, {4, Code::kUnavailable},
    {5, Code::kNoMemory}, {6, Code::kVerbatim},     {7, Code::kBlocked}};

uint64_t NumberOf(Code code) {
  for (const auto& [number, each] : kRefusals)
    if (each == code) return number;
  return 4;
}

}  // namespace

std::string Encode(const LoginMessage& message) {
  std::string out = EncodeActor(message.actor) + static_cast<char>(message.operation);
  AppendVarint(out, message.from);
  AppendVarint(out, message.epoch);
  AppendVarint(out, message.number);
  out += message.next.view();
  if (!message.only_ns.empty()) AppendSized(out, message.only_ns);
  if (message.operation == LoginMessage::Operation::kRepeat) {
    out += message.to.value_or(SessionKey()).view();
    AppendSized(out, message.user);
  }
  for (const std::string& ns : message.namespaces) AppendSized(out, ns);
  if (message.operation != LoginMessage::Operation::kArrive) return out;
  AppendSized(out, message.user);
  AppendVarint(out, static_cast<uint64_t>(message.now));
  AppendVarint(out, (message.auth ? kHasAuth : 0) | (message.cap ? kHasCap : 0) |
                        (message.auth_wall ? kHasAuthWall : 0) | (message.to ? kHasTo : 0) |
                        (message.idle_ms ? kHasIdle : 0) | (message.abs_ms ? kHasAbs : 0) |
                        (message.is_login ? 0 : kIsNoLogin) | (message.to ? kKnowsRevocation : 0) |
                        (message.victims.empty() ? 0 : kHasVictims));
  if (message.to) out += message.to->view();
  if (message.idle_ms) AppendVarint(out, static_cast<uint64_t>(*message.idle_ms));
  if (message.abs_ms) AppendVarint(out, static_cast<uint64_t>(*message.abs_ms));
  if (message.auth) {
    AppendVarint(out, static_cast<uint64_t>(message.auth->at));
    AppendVarint(out, static_cast<uint64_t>(message.auth->earliest));
  }
  if (message.cap) {
    AppendVarint(out, message.cap->max);
    AppendVarint(out, static_cast<uint64_t>(message.cap->on_limit));
  }
  if (!message.victims.empty()) AppendHandles(out, message.victims);
  out += message.op;
  if (message.auth_wall) AppendInt(out, static_cast<uint64_t>(*message.auth_wall));
  return out;
}

std::string Encode(const LoginAnswer& answer) {
  std::string out(1, static_cast<char>(answer.state));
  AppendVarint(out, answer.epoch);
  AppendVarint(out, answer.number);
  if (answer.state == LoginAnswer::State::kFinal) return out;
  if (answer.state == LoginAnswer::State::kRefused) {
    AppendVarint(out, answer.refusal ? NumberOf(answer.refusal->code) : 0);
    if (answer.refusal) AppendSized(out, answer.refusal->message);
    return out;
  }
  if (answer.state == LoginAnswer::State::kEnded) {
    out += answer.asked.view();
    AppendVarint(out, answer.has_ended ? 1 : 0);
    if (answer.successor) out += answer.successor->view();
    return out;
  }
  out += answer.made.handle.view();
  AppendVarint(out, answer.made.version);
  AppendVarint(out, static_cast<uint64_t>(answer.made.deadline));
  AppendVarint(out, static_cast<uint64_t>(answer.made.abs));
  AppendHandles(out, answer.made.evicted);
  if (answer.ns.empty()) return out;
  AppendSized(out, answer.ns);
  AppendVarint(out, answer.topology);
  return out;
}

Result<LoginMessage> DecodeLoginMessage(std::string_view bytes) {
  ByteReader in(bytes);
  LoginMessage message;
  message.actor = ReadActor(bytes, in);
  const std::string_view operation = in.Bytes(1);
  const uint64_t from = in.Varint();
  message.epoch = in.Varint();
  message.number = in.Varint();
  const std::string_view next = in.Bytes(SessionKey::kBytes);
  if (!in.ok() || from >= kNoShard || operation[0] < 1 || operation[0] > 7)
    return Fail(Code::kDamaged, "a malformed message about a login");
  message.operation = static_cast<LoginMessage::Operation>(operation[0]);
  message.from = static_cast<ShardId>(from);
  message.next = SessionKey::FromBytes(next);
  if (message.next.slot() >= kSlotCount) in.Fail();
  if (message.operation == LoginMessage::Operation::kReuse && in.left() > 0)
    message.only_ns = in.Sized();
  if (message.operation == LoginMessage::Operation::kRepeat) {
    message.to = ReadKey(in);
    message.user = in.Sized();
  }
  while (message.operation >= LoginMessage::Operation::kEnd && in.ok() && in.left() > 0)
    message.namespaces.emplace_back(in.Sized());
  if (message.operation == LoginMessage::Operation::kArrive) {
    message.user = in.Sized();
    message.now = ReadTime(in);
    const uint64_t parts = in.Varint();
    if ((parts & kHasTo) != 0) message.to = ReadKey(in);
    if ((parts & kHasIdle) != 0) message.idle_ms = ReadTime(in);
    if ((parts & kHasAbs) != 0) message.abs_ms = ReadTime(in);
    message.is_login = (parts & kIsNoLogin) == 0;
    if ((parts & kHasAuth) != 0) {
      const TimeMs at = ReadTime(in);
      message.auth = AuthTime(at, ReadTime(in));
    }
    if ((parts & kHasCap) != 0) {
      const uint64_t max = in.Varint();
      const uint64_t on_limit = in.Varint();
      if (max > UINT32_MAX || on_limit > static_cast<uint64_t>(OnLimit::kReject)) in.Fail();
      message.cap = SessionCap{static_cast<uint32_t>(max), static_cast<OnLimit>(on_limit)};
    }
    if ((parts & kHasVictims) != 0) message.victims = ReadHandles(in);
    const size_t behind = (parts & kHasAuthWall) != 0 ? sizeof(uint64_t) : 0;
    message.op = in.Bytes(in.left() - std::min(behind, in.left()));
    if (behind > 0)
      message.auth_wall = static_cast<TimeMs>(std::min<uint64_t>(in.Int<uint64_t>(), kDeadlineMax));
  }
  if (!in.ok() || in.left() > 0) return Fail(Code::kDamaged, "a malformed message about a login");
  return message;
}

Result<LoginAnswer> DecodeLoginAnswer(std::string_view bytes) {
  ByteReader in(bytes);
  LoginAnswer answer;
  const std::string_view state = in.Bytes(1);
  answer.epoch = in.Varint();
  answer.number = in.Varint();
  if (in.ok() && state[0] == static_cast<char>(LoginAnswer::State::kMade)) {
    answer.state = LoginAnswer::State::kMade;
    answer.made.handle = ReadHandle(in);
    answer.made.version = static_cast<uint32_t>(in.Varint());
    answer.made.deadline = ReadTime(in);
    answer.made.abs = ReadTime(in);
    answer.made.evicted = ReadHandles(in);
    if (in.left() > 0) {
      answer.ns = in.Sized();
      answer.topology = in.Varint();
    }
  } else if (in.ok() && state[0] == static_cast<char>(LoginAnswer::State::kRefused)) {
    answer.state = LoginAnswer::State::kRefused;
    const uint64_t refusal = in.Varint();
    if (refusal > std::size(kRefusals)) in.Fail();
    if (refusal != 0 && in.ok())
      answer.refusal = Error{kRefusals[refusal - 1].second, std::string(in.Sized())};
  } else if (in.ok() && state[0] == static_cast<char>(LoginAnswer::State::kEnded)) {
    answer.state = LoginAnswer::State::kEnded;
    answer.asked = ReadKey(in);
    answer.has_ended = in.Varint() != 0;
    if (in.left() > 0) answer.successor = ReadKey(in);
  } else if (in.ok() && state[0] == static_cast<char>(LoginAnswer::State::kFinal)) {
    answer.state = LoginAnswer::State::kFinal;
  } else {
    in.Fail();
  }
  if (!in.ok() || in.left() > 0) return Fail(Code::kDamaged, "a malformed answer about a login");
  return answer;
}

}  // namespace cloakroom
