#include "store/op/session_history_op.h"

#include "store/op/op_payload.h"

namespace cloakroom {

bool EndedSession::Has(const SessionKey& token) const {
  for (size_t at = 0; at < tokens.size(); at += SessionKey::kBytes)
    if (tokens.substr(at, SessionKey::kBytes) == token.view()) return true;
  return token == key;
}

EndedSession EndedSession::AsGap() const {
  EndedSession gap;
  // Slot migration finds history records by key, so each gap marker in a slot needs its own key.
  gap.key = InSlot({}, key.slot());
  StoreInt(gap.key.bytes.data() + sizeof(uint16_t), HashBytes(user, HashBytes(ns, 0)));
  gap.ns = ns;
  gap.user = user;
  gap.created = gap.seen = gap.ended = ended;
  gap.until = until;
  return gap;
}

EndedSession EndedSession::AsLoss() const {
  EndedSession loss = *this;
  loss.key = InSlot({}, SlotOf(ns));
  loss.ns = {};
  loss.user = ns;
  return loss.AsGap();
}

HistoryRank EndedSession::rank() const {
  if (is_loss()) return HistoryRank::kLoss;
  const bool is_ordinary =
      cause == EndCause::kLogout || cause == EndCause::kIdle || cause == EndCause::kAbsolute;
  return is_ordinary ? HistoryRank::kOrdinary : HistoryRank::kRevocation;
}

std::string_view EndCauseName(EndCause cause) {
  constexpr std::string_view kNames[] = {"logout", "revoked",  "cap",    "reuse",
                                         "idle",   "absolute", "blocked"};
  return kNames[static_cast<size_t>(cause)];
}

std::string EncodeEnded(const EndedSession& record) {
  std::string out(record.key.view());
  AppendSized(out, record.ns);
  AppendSized(out, record.user);
  out += record.handle.view();
  AppendVarint(out, static_cast<uint64_t>(record.cause));
  AppendSized(out, record.by);
  AppendTimes(out, {record.created, record.seen, record.ended, record.until});
  AppendVarint(out, record.serial);
  AppendSized(out, record.tokens);
  AppendSized(out, record.meta);
  return out;
}

bool DecodeEnded(std::string_view from, EndedSession& out) {
  ByteReader bytes(from);
  ReadFixed(bytes, out.key);
  out.ns = bytes.Sized();
  out.user = bytes.Sized();
  ReadFixed(bytes, out.handle);
  out.cause = static_cast<EndCause>(ReadEnum(bytes, static_cast<uint8_t>(EndCause::kBlocked)));
  out.by = bytes.Sized();
  for (TimeMs* const time : {&out.created, &out.seen, &out.ended, &out.until})
    *time = ReadTime(bytes);
  out.serial = bytes.Varint();
  out.tokens = bytes.Sized();
  out.meta = bytes.Sized();
  ByteReader meta(out.meta);
  while (meta.ok() && meta.left() > 0) {
    (void)meta.Sized();
    (void)meta.Sized();
  }
  return Done(bytes) && meta.ok() && out.key.slot() < kSlotCount && !out.user.empty() &&
         out.tokens.size() % SessionKey::kBytes == 0;
}

EndedSession ViewEnded(std::string_view from) {
  EndedSession record;
  CHECK(DecodeEnded(from, record));
  return record;
}

void Add(WriteBatch& batch, const EndedSession& op) {
  batch.Add(kOpSessionEnded, 0, op.key.ref(), EncodeEnded(op));
}

bool Decode(const Op& op, EndedSession& out) {
  return DecodeEnded(op.payload, out) && out.key.view() == op.key;
}

void Add(WriteBatch& batch, const SessionForgetOp& op) {
  std::string payload;
  AppendSized(payload, op.ns);
  if (op.handle) payload += op.handle->view();
  batch.Add(kOpSessionForget, 0, NameRef(op.user), payload);
}

bool Decode(const Op& op, SessionForgetOp& out) {
  ByteReader bytes(op.payload);
  out = {.ns = bytes.Sized(), .user = op.key};
  if (bytes.left() > 0) ReadFixed(bytes, out.handle.emplace());
  return Done(bytes);
}

}  // namespace cloakroom
