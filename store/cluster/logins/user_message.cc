#include "store/cluster/logins/user_message.h"

#include "store/base/coding.h"
#include "store/cluster/logins/message_parts.h"

namespace cloakroom {

std::string Encode(const UserMessage& message) {
  std::string out = EncodeActor(message.actor);
  AppendVarint(out, static_cast<uint64_t>(message.operation));
  for (const uint64_t number : {message.epoch, message.number, message.round})
    AppendVarint(out, number);
  AppendSized(out, message.ns);
  AppendSized(out, message.user);
  AppendVarint(out, message.auth_wall ? 1 : message.auth_age_ms ? 2 : 0);
  if (const auto time = message.auth_wall ? message.auth_wall : message.auth_age_ms)
    AppendVarint(out, static_cast<uint64_t>(*time));
  AppendHandles(out, message.handles);
  if (message.delay_ms) AppendInt(out, *message.delay_ms);
  if (message.lists_timed_out) AppendInt(out, uint8_t{1});
  if (message.destination) out += message.destination->view();
  return out;
}

std::string Encode(const UserAnswer& answer) {
  std::string out;
  for (const uint64_t number : {answer.epoch, answer.number, answer.round, uint64_t{answer.from},
                                answer.owners, static_cast<uint64_t>(answer.wall), answer.count})
    AppendVarint(out, number);
  AppendSized(out, answer.revoked);
  AppendVarint(out, answer.sessions.size());
  for (const UserAnswer::Session& session : answer.sessions) {
    out += session.handle.view();
    AppendVarint(out, static_cast<uint64_t>(session.unseen_ms));
  }
  if (answer.successor) out += answer.successor->view();
  if (answer.quiet_us) AppendInt(out, *answer.quiet_us);
  return out;
}

Result<UserMessage> DecodeUserMessage(std::string_view bytes) {
  ByteReader in(bytes);
  UserMessage message;
  message.actor = ReadActor(bytes, in);
  const uint64_t operation = in.Varint();
  if (operation == 0 || operation > static_cast<uint64_t>(UserMessage::Operation::kResolve))
    in.Fail();
  message.operation = static_cast<UserMessage::Operation>(operation);
  for (uint64_t* const number : {&message.epoch, &message.number, &message.round})
    *number = in.Varint();
  message.ns = in.Sized();
  message.user = in.Sized();
  if (const uint64_t form = in.Varint())
    (form == 2 ? message.auth_age_ms : message.auth_wall) = ReadTime(in);
  message.handles = ReadHandles(in);
  if (in.left() > 0 && message.operation == UserMessage::Operation::kCount)
    message.delay_ms = in.Int<uint16_t>();
  if (in.left() == 1 && message.delay_ms) message.lists_timed_out = in.Int<uint8_t>() != 0;
  if (in.left() > 0 && message.operation == UserMessage::Operation::kResolve)
    message.destination = ReadKey(in);
  if (!in.ok() || in.left() > 0 || message.user.empty())
    return Fail(Code::kDamaged, "a malformed message about a user");
  return message;
}

Result<UserAnswer> DecodeUserAnswer(std::string_view bytes) {
  ByteReader in(bytes);
  UserAnswer answer;
  for (uint64_t* const number : {&answer.epoch, &answer.number, &answer.round})
    *number = in.Varint();
  const uint64_t from = in.Varint();
  if (from >= kNoShard) in.Fail();
  answer.from = static_cast<ShardId>(from);
  answer.owners = in.Varint();
  answer.wall = ReadTime(in);
  answer.count = in.Varint();
  answer.revoked = in.Sized();
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) {
    const SessionHandle handle = ReadHandle(in);
    answer.sessions.push_back({handle, ReadTime(in)});
  }
  if (in.left() == SessionKey::kBytes) answer.successor = ReadKey(in);
  if (in.left() > 0) answer.quiet_us = in.Int<uint32_t>();
  if (!in.ok() || in.left() > 0) return Fail(Code::kDamaged, "a malformed answer about a user");
  return answer;
}

}  // namespace cloakroom
