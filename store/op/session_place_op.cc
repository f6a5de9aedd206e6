#include "store/op/session_place_op.h"

#include <algorithm>
#include <string>

#include "store/op/op_payload.h"

namespace cloakroom {
namespace {

using Form = SessionPlaceOp::Form;

constexpr uint8_t kPlacedByPut = 1;
constexpr uint8_t kPlacedAwaitsUse = 2;

void AppendToken(std::string& out, const PlacedToken& token) {
  out += token.key.view();
  out += token.nonce.view();
  AppendTimes(out, {token.grace_until, token.rotated_at});
}

PlacedToken ReadToken(ByteReader& bytes) {
  PlacedToken token;
  ReadFixed(bytes, token.key);
  ReadFixed(bytes, token.nonce);
  token.grace_until = ReadTime(bytes);
  token.rotated_at = ReadTime(bytes);
  if (token.key.slot() >= kSlotCount) bytes.Fail();
  return token;
}

void AppendSession(std::string& out, const SessionPlaceOp& op) {
  AppendSized(out, op.ns);
  AppendSized(out, op.user);
  out += op.handle.view();
  AppendTimes(
      out, {op.created, op.seen, op.auth_at, op.abs_start, op.idle_ms, op.abs_ms, op.version,
            op.forgotten, (op.by_put ? kPlacedByPut : 0) | (op.awaits_use ? kPlacedAwaitsUse : 0)});
  AppendVarint(out, op.meta.size() / 2);
  for (const std::string_view text : op.meta) AppendSized(out, text);
  AppendVarint(out, op.fields.size());
  for (const PlacedField& field : op.fields) {
    AppendSized(out, field.name);
    AppendVarint(out, field.version);
    AppendVarint(out, field.deleted ? 1 : 0);
    AppendSized(out, field.value);
  }
  AppendVarint(out, op.tokens.size());
  for (const PlacedToken& token : op.tokens) AppendToken(out, token);
  if (op.logged_out != 0) AppendVarint(out, op.logged_out);
}

void ReadSession(ByteReader& bytes, SessionPlaceOp& out, PlacedParts& parts) {
  out.ns = bytes.Sized();
  out.user = bytes.Sized();
  ReadFixed(bytes, out.handle);
  for (TimeMs* const time :
       {&out.created, &out.seen, &out.auth_at, &out.abs_start, &out.idle_ms, &out.abs_ms})
    *time = ReadTime(bytes);
  out.version = ReadU32(bytes);
  out.forgotten = ReadU32(bytes);
  const int flags = ReadEnum(bytes, kPlacedByPut | kPlacedAwaitsUse);
  out.by_put = (flags & kPlacedByPut) != 0;
  out.awaits_use = (flags & kPlacedAwaitsUse) != 0;
  parts = {};
  for (uint64_t left = bytes.Varint(); left > 0 && bytes.ok(); --left) {
    parts.meta.push_back(bytes.Sized());
    parts.meta.push_back(bytes.Sized());
  }
  for (uint64_t left = bytes.Varint(); left > 0 && bytes.ok(); --left) {
    PlacedField& field = parts.fields.emplace_back();
    field.name = bytes.Sized();
    field.version = ReadU32(bytes);
    field.deleted = ReadEnum(bytes, 1) != 0;
    field.value = bytes.Sized();
  }
  for (uint64_t left = bytes.Varint(); left > 0 && bytes.ok(); --left)
    parts.tokens.push_back(ReadToken(bytes));
  if (bytes.left() > 0) out.logged_out = ReadU32(bytes);
  out.meta = parts.meta;
  out.fields = parts.fields;
  out.tokens = parts.tokens;
}

}  // namespace

void Add(WriteBatch& batch, const SessionPlaceOp& op) {
  std::string payload(1, static_cast<char>(op.form));
  if (op.form == Form::kSession)
    AppendSession(payload, op);
  else
    AppendTimes(payload, {op.until});
  if (op.form == Form::kRotated) AppendToken(payload, op.rotated);
  batch.Add(kOpSessionPlace, 0, op.key.ref(), payload);
}

bool Decode(const Op& op, SessionPlaceOp& out, PlacedParts& parts) {
  out = {};
  if (!ReadKey(op, out.key)) return false;
  ByteReader bytes(op.payload);
  out.form = static_cast<Form>(ReadEnum(bytes, static_cast<uint8_t>(Form::kSession)));
  if (out.form == Form::kSession)
    ReadSession(bytes, out, parts);
  else
    out.until = ReadTime(bytes);
  if (out.form == Form::kRotated) out.rotated = ReadToken(bytes);
  return Done(bytes);
}

void Add(WriteBatch& batch, const UserRevokedOp& op) {
  std::string payload;
  AppendSized(payload, op.ns);
  AppendTimes(payload, {op.at, op.until});
  batch.Add(kOpUserRevoked, 0, NameRef(op.user), payload);
}

bool Decode(const Op& op, UserRevokedOp& out) {
  ByteReader bytes(op.payload);
  out.user = op.key;
  out.ns = bytes.Sized();
  out.at = ReadTime(bytes);
  out.until = ReadTime(bytes);
  return Done(bytes);
}

TimeMs ShiftedTime(TimeMs time, TimeMs by) {
  return time == 0 ? 0 : std::clamp<TimeMs>(time + by, 1, kDeadlineMax);
}

void ShiftTimes(SessionPlaceOp& op, TimeMs by) {
  for (TimeMs* const time : {&op.until, &op.rotated.grace_until, &op.rotated.rotated_at,
                             &op.created, &op.seen, &op.auth_at, &op.abs_start})
    *time = ShiftedTime(*time, by);
  for (PlacedToken& token : op.tokens) {
    token.grace_until = ShiftedTime(token.grace_until, by);
    token.rotated_at = ShiftedTime(token.rotated_at, by);
  }
}

void ShiftTimes(UserRevokedOp& op, TimeMs by) {
  op.at = ShiftedTime(op.at, by);
  op.until = ShiftedTime(op.until, by);
}

}  // namespace cloakroom
