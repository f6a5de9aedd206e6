#include "store/op/session_op.h"

#include <string>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/hash.h"
#include "store/base/put.h"
#include "store/op/op_payload.h"

namespace cloakroom {
namespace {

constexpr uint8_t kByPut = 1;
constexpr uint8_t kHasMeta = 2;
constexpr uint8_t kHasFields = 4;
constexpr uint8_t kOrdersFields = 8;

constexpr uint8_t kDisarms = 1;
constexpr uint8_t kAwaitsUse = 2;
constexpr uint8_t kRepeats = 4;

/// Returns the maximum encoded size of a list of strings, including its count.
size_t BytesMaxOf(StringSpan strings) {
  size_t bytes = kVarintBytesMax * (1 + strings.size());
  for (const std::string_view text : strings) bytes += text.size();
  return bytes;
}

/// Builds the op payloads for logins and updates. Short payloads are built on the stack, because
/// appending each part to a std::string costs several times as much as copying it.
class Payload {
 public:
  /// Reserves space for a payload of up to `bytes_max` bytes.
  explicit Payload(size_t bytes_max) {
    if (bytes_max <= sizeof stack_) return;
    heap_.resize(bytes_max);
    begin_ = at_ = heap_.data();
  }
  Payload(const Payload&) = delete;
  Payload& operator=(const Payload&) = delete;

  void Number(uint64_t number) { at_ = PutVarint(at_, number); }
  void Time(TimeMs time) {
    DCHECK(time >= 0 && time <= kDeadlineMax);
    Number(static_cast<uint64_t>(time));
  }
  void Byte(int byte) { *at_++ = static_cast<char>(byte); }
  void Bytes(std::string_view bytes) { at_ = PutBytes(at_, bytes); }
  void Sized(std::string_view bytes) {
    Number(bytes.size());
    Bytes(bytes);
  }
  /// Writes the number of groups of `parts` strings, then the strings.
  void Strings(StringSpan strings, size_t parts) {
    CHECK(strings.size() % parts == 0);
    Number(strings.size() / parts);
    for (const std::string_view text : strings) Sized(text);
  }
  [[nodiscard]] std::string_view view() const {
    return {begin_, static_cast<size_t>(at_ - begin_)};
  }

 private:
  char stack_[1024];
  std::string heap_;
  char* begin_ = stack_;
  char* at_ = stack_;
};
// The maximum encoded size of a payload's timestamps, sizes and flags.
constexpr size_t kNumbersBytesMax = 12 * kVarintBytesMax;

/// Appends strings to `strings` and returns how many. The caller creates spans only after the last
/// call, because the vector may reallocate.
size_t ReadStrings(ByteReader& bytes, uint64_t parts, std::vector<std::string_view>& strings) {
  const uint64_t count = bytes.Varint();
  if (count > bytes.left() / parts) bytes.Fail();
  if (!bytes.ok()) return 0;
  for (uint64_t left = count * parts; left > 0 && bytes.ok(); --left)
    strings.push_back(bytes.Sized());
  return static_cast<size_t>(count * parts);
}

void AppendAccount(std::string& out, std::string_view by) {
  if (!by.empty()) AppendSized(out, by);
}

/// Reads the optional account name that AppendAccount writes. Returns whether the payload is valid
/// and ends there.
bool ReadAccount(ByteReader& bytes, std::string_view& by) {
  by = {};
  if (Done(bytes)) return true;
  by = bytes.Sized();
  return Done(bytes) && !by.empty();
}

}  // namespace

void Add(WriteBatch& batch, const SessionPutOp& op) {
  Payload payload(kNumbersBytesMax + op.ns.size() + op.user.size() + SessionHandle::kBytes +
                  BytesMaxOf(op.meta) + BytesMaxOf(op.fields));
  payload.Sized(op.ns);
  payload.Sized(op.user);
  payload.Bytes(op.handle.view());
  for (const TimeMs time :
       {op.created, op.seen, op.auth_at, op.abs_start, op.idle_ms, op.abs_ms, TimeMs{op.version}})
    payload.Time(time);
  payload.Byte((op.by_put ? kByPut : 0) | (op.has_meta ? kHasMeta : 0) |
               (op.has_fields ? kHasFields : 0) | (op.orders_fields ? kOrdersFields : 0));
  payload.Strings(op.meta, 2);
  payload.Strings(op.fields, 2);
  batch.Add(kOpSessionPut, 0, op.key.ref(), payload.view());
}

bool Decode(const Op& op, SessionPutOp& out, std::vector<std::string_view>& strings) {
  if (!ReadKey(op, out.key)) return false;
  strings.clear();
  ByteReader bytes(op.payload);
  out.ns = bytes.Sized();
  out.user = bytes.Sized();
  ReadFixed(bytes, out.handle);
  out.created = ReadTime(bytes);
  out.seen = ReadTime(bytes);
  out.auth_at = ReadTime(bytes);
  out.abs_start = ReadTime(bytes);
  out.idle_ms = ReadTime(bytes);
  out.abs_ms = ReadTime(bytes);
  out.version = ReadU32(bytes);
  const auto flags = bytes.Int<uint8_t>();
  out.by_put = (flags & kByPut) != 0;
  out.has_meta = (flags & kHasMeta) != 0;
  out.has_fields = (flags & kHasFields) != 0;
  out.orders_fields = (flags & kOrdersFields) != 0;
  const size_t meta = ReadStrings(bytes, 2, strings);
  const size_t fields = ReadStrings(bytes, 2, strings);
  if (!Done(bytes)) return false;
  out.meta = StringSpan(strings).first(meta);
  out.fields = StringSpan(strings).subspan(meta, fields);
  return true;
}

void Add(WriteBatch& batch, const SessionSlideOp& op) {
  Payload payload(kNumbersBytesMax);
  payload.Time(op.seen);
  payload.Time(op.idle_ms);
  batch.Add(kOpSessionSlide, 0, op.key.ref(), payload.view());
}

bool Decode(const Op& op, SessionSlideOp& out) {
  if (!ReadKey(op, out.key)) return false;
  ByteReader bytes(op.payload);
  out.seen = ReadTime(bytes);
  out.idle_ms = ReadTime(bytes);
  return Done(bytes);
}

void Add(WriteBatch& batch, const SessionMergeOp& op) {
  Payload payload(kNumbersBytesMax + BytesMaxOf(op.deleted) + BytesMaxOf(op.meta) +
                  BytesMaxOf(op.fields));
  payload.Number(op.version);
  payload.Strings(op.deleted, 1);
  payload.Strings(op.meta, 2);
  payload.Strings(op.fields, 2);
  batch.Add(kOpSessionMerge, 0, op.key.ref(), payload.view());
}

bool Decode(const Op& op, SessionMergeOp& out, std::vector<std::string_view>& strings) {
  if (!ReadKey(op, out.key)) return false;
  strings.clear();
  ByteReader bytes(op.payload);
  out.version = ReadU32(bytes);
  const size_t deleted = ReadStrings(bytes, 1, strings);
  const size_t meta = ReadStrings(bytes, 2, strings);
  const size_t fields = ReadStrings(bytes, 2, strings);
  if (!Done(bytes)) return false;
  out.deleted = StringSpan(strings).first(deleted);
  out.meta = StringSpan(strings).subspan(deleted, meta);
  out.fields = StringSpan(strings).subspan(deleted + meta, fields);
  return true;
}

void Add(WriteBatch& batch, const SessionEndOp& op) {
  std::string payload;
  AppendVarint(payload, static_cast<uint64_t>(op.reason));
  AppendTimes(payload, {op.tombstone_until});
  AppendAccount(payload, op.by);
  batch.Add(kOpSessionEnd, 0, op.key.ref(), payload);
}

bool Decode(const Op& op, SessionEndOp& out) {
  if (!ReadKey(op, out.key)) return false;
  ByteReader bytes(op.payload);
  out.reason = static_cast<SessionEnd>(ReadEnum(bytes, 4));
  out.tombstone_until = ReadTime(bytes);
  // An op never has expiry as its reason, because expiry is not logged.
  return ReadAccount(bytes, out.by) && out.reason != SessionEnd::kExpired;
}

void Add(WriteBatch& batch, const SessionRotateOp& op) {
  std::string payload;
  payload += op.next.view();
  payload += op.nonce.view();
  AppendTimes(payload, {op.grace_until, op.tombstone_ms});
  AppendSized(payload, op.user);
  AppendTimes(payload, {op.seen, op.auth_at, op.abs_start, op.idle_ms, op.abs_ms, op.version});
  const int flags =
      (op.disarms ? kDisarms : 0) | (op.awaits_use ? kAwaitsUse : 0) | (op.repeats ? kRepeats : 0);
  if (flags != 0 || op.nonce.chosen()) payload += static_cast<char>(flags);
  batch.Add(kOpSessionRotate, 0, op.key.ref(), payload);
}

bool Decode(const Op& op, SessionRotateOp& out) {
  if (!ReadKey(op, out.key)) return false;
  ByteReader bytes(op.payload);
  ReadFixed(bytes, out.next);
  ReadFixed(bytes, out.nonce);
  out.grace_until = ReadTime(bytes);
  out.tombstone_ms = ReadTime(bytes);
  out.user = bytes.Sized();
  out.seen = ReadTime(bytes);
  out.auth_at = ReadTime(bytes);
  out.abs_start = ReadTime(bytes);
  out.idle_ms = ReadTime(bytes);
  out.abs_ms = ReadTime(bytes);
  out.version = ReadU32(bytes);
  const int flags = bytes.left() > 0 ? ReadEnum(bytes, kDisarms | kAwaitsUse | kRepeats) : 0;
  out.disarms = (flags & kDisarms) != 0;
  out.awaits_use = (flags & kAwaitsUse) != 0;
  out.repeats = (flags & kRepeats) != 0;
  return Done(bytes) && out.next.slot() < kSlotCount;
}

void Add(WriteBatch& batch, const SessionFirstUseOp& op) {
  batch.Add(kOpSessionFirstUse, 0, op.key.ref(), "");
}

bool Decode(const Op& op, SessionFirstUseOp& out) {
  return ReadKey(op, out.key) && op.payload.empty();
}

void Add(WriteBatch& batch, const SessionLogoutOp& op) {
  std::string payload(op.handle.view());
  AppendTimes(payload, {op.idle_ms, op.abs_ms, op.version});
  batch.Add(kOpSessionLogout, 0, op.key.ref(), payload);
}

bool Decode(const Op& op, SessionLogoutOp& out) {
  if (!ReadKey(op, out.key)) return false;
  ByteReader bytes(op.payload);
  ReadFixed(bytes, out.handle);
  out.idle_ms = ReadTime(bytes);
  out.abs_ms = ReadTime(bytes);
  out.version = ReadU32(bytes);
  return Done(bytes);
}

void Add(WriteBatch& batch, const SessionMarkUserOp& op) {
  std::string payload;
  AppendSized(payload, op.ns);
  AppendSized(payload, op.has_except ? op.except.view() : std::string_view());
  AppendTimes(payload, {op.until, op.tombstone_until});
  AppendAccount(payload, op.by);
  batch.Add(op.blocks ? kOpSessionBlockUser : kOpSessionMarkUser, 0, NameRef(op.user), payload);
}

bool Decode(const Op& op, SessionMarkUserOp& out) {
  ByteReader bytes(op.payload);
  out.user = op.key;
  out.blocks = op.kind == kOpSessionBlockUser;
  out.ns = bytes.Sized();
  const std::string_view except = bytes.Sized();
  out.has_except = !except.empty();
  if (out.has_except && except.size() != SessionKey::kBytes) return false;
  if (out.has_except) out.except = SessionKey::FromBytes(except);
  out.until = ReadTime(bytes);
  out.tombstone_until = ReadTime(bytes);
  return ReadAccount(bytes, out.by);
}

void Add(WriteBatch& batch, const SessionTrimUserOp& op) {
  std::string payload;
  AppendSized(payload, op.ns);
  AppendTimes(payload, {op.seen});
  AppendVarint(payload, op.serial);
  AppendTimes(payload, {op.tombstone_until});
  batch.Add(kOpSessionTrimUser, 0, NameRef(op.user), payload);
}

bool Decode(const Op& op, SessionTrimUserOp& out) {
  ByteReader bytes(op.payload);
  out.user = op.key;
  out.ns = bytes.Sized();
  out.seen = ReadTime(bytes);
  out.serial = bytes.Varint();
  out.tombstone_until = ReadTime(bytes);
  return Done(bytes);
}

void Add(WriteBatch& batch, const SessionMarkNamespaceOp& op) {
  std::string payload;
  AppendTimes(payload, {op.tombstone_until});
  AppendAccount(payload, op.by);
  batch.Add(kOpSessionMarkNamespace, 0, NameRef(op.ns), payload);
}

bool Decode(const Op& op, SessionMarkNamespaceOp& out) {
  ByteReader bytes(op.payload);
  out.ns = op.key;
  out.tombstone_until = ReadTime(bytes);
  return ReadAccount(bytes, out.by);
}

void AppendPolicy(std::string& out, const SessionPolicy& policy) {
  AppendTimes(
      out, {policy.idle_ms, policy.abs_ms, policy.anon_idle_ms, policy.anon_abs_ms, policy.max,
            static_cast<TimeMs>(policy.on_limit), policy.grace_ms, policy.quantum_ms,
            policy.tombstone_ms, policy.max_bytes, static_cast<TimeMs>(policy.on_reuse),
            policy.strict_login ? 1 : 0, policy.ack_timeout_ms, static_cast<TimeMs>(policy.preset),
            static_cast<TimeMs>(policy.ack)});
  if (policy.ack == PolicyAck::kReplicas) AppendVarint(out, policy.ack_replicas);
  // Omit the last settings if they are unused, because ReadPolicy rejects a trailing default.
  const uint64_t chosen = (policy.is_idle_chosen ? 1 : 0) | (policy.is_abs_chosen ? 2 : 0);
  const bool has_repeat = policy.repeat_rotation || chosen != 0;
  const bool has_unread = policy.anon_unread_ms != 0 || has_repeat;
  const bool has_max = policy.history_max != kHistoryMaxDefault || has_unread;
  if (!policy.quota.any() && policy.history_ms == 0 && !has_max) return;
  AppendVarint(out, policy.quota.sessions);
  AppendVarint(out, policy.quota.bytes);
  if (policy.history_ms != 0 || has_max) AppendTimes(out, {policy.history_ms});
  if (has_max) AppendVarint(out, policy.history_max);
  if (has_unread) AppendTimes(out, {policy.anon_unread_ms});
  if (has_repeat) AppendVarint(out, policy.repeat_rotation ? 1 : 0);
  if (chosen != 0) AppendVarint(out, chosen);
}

bool ReadPolicy(std::string_view from, SessionPolicy& policy) {
  ByteReader bytes(from);
  policy.idle_ms = ReadTime(bytes);
  policy.abs_ms = ReadTime(bytes);
  policy.anon_idle_ms = ReadTime(bytes);
  policy.anon_abs_ms = ReadTime(bytes);
  policy.max = ReadU32(bytes);
  policy.on_limit = static_cast<OnLimit>(ReadEnum(bytes, 1));
  policy.grace_ms = ReadTime(bytes);
  policy.quantum_ms = ReadTime(bytes);
  policy.tombstone_ms = ReadTime(bytes);
  policy.max_bytes = ReadU32(bytes);
  policy.on_reuse = static_cast<OnReuse>(ReadEnum(bytes, 1));
  policy.strict_login = ReadEnum(bytes, 1) != 0;
  policy.ack_timeout_ms = ReadTime(bytes);
  policy.preset = static_cast<PolicyPreset>(ReadEnum(bytes, 4));
  policy.ack = static_cast<PolicyAck>(ReadEnum(bytes, 4));
  policy.ack_replicas = policy.ack == PolicyAck::kReplicas ? ReadU32(bytes) : 0;
  SessionQuota& quota = policy.quota = {};
  policy.history_ms = 0;
  policy.history_max = kHistoryMaxDefault;
  policy.anon_unread_ms = 0;
  policy.repeat_rotation = policy.is_idle_chosen = policy.is_abs_chosen = false;
  if (Done(bytes)) return true;
  quota.sessions = bytes.Varint();
  quota.bytes = bytes.Varint();
  const bool has_history = bytes.left() > 0;
  if (has_history) policy.history_ms = ReadTime(bytes);
  const bool has_max = bytes.left() > 0;
  if (has_max) policy.history_max = ReadU32(bytes);
  const bool has_unread = bytes.left() > 0;
  if (has_unread) policy.anon_unread_ms = ReadTime(bytes);
  const bool has_repeat = bytes.left() > 0;
  if (has_repeat) policy.repeat_rotation = ReadEnum(bytes, 1) != 0;
  const bool has_chosen = bytes.left() > 0;
  const uint64_t chosen = has_chosen ? ReadEnum(bytes, 3) : 0;
  policy.is_idle_chosen = (chosen & 1) != 0;
  policy.is_abs_chosen = (chosen & 2) != 0;
  const bool ends_with_setting = has_chosen    ? chosen != 0
                                 : has_repeat  ? policy.repeat_rotation
                                 : has_unread  ? policy.anon_unread_ms != 0
                                 : has_max     ? policy.history_max != kHistoryMaxDefault
                                 : has_history ? policy.history_ms != 0
                                               : quota.any();
  return Done(bytes) && ends_with_setting && policy.history_max - 1 < kHistoryMaxLimit &&
         quota.sessions <= kQuotaSessionsMax && quota.bytes <= kQuotaBytesMax;
}

void Add(WriteBatch& batch, const SessionPolicyOp& op) {
  std::string payload;
  AppendPolicy(payload, op.policy);
  batch.Add(kOpSessionPolicy, 0, NameRef(op.ns), payload);
}

bool Decode(const Op& op, SessionPolicyOp& out) {
  out.ns = op.key;
  return ReadPolicy(op.payload, out.policy);
}

void Add(WriteBatch& batch, const SessionDatabaseOp& op) {
  std::string payload;
  AppendVarint(payload, static_cast<uint32_t>(op.binding));
  batch.Add(kOpSessionDatabase, 0, NameRef(op.ns), payload);
}

bool Decode(const Op& op, SessionDatabaseOp& out) {
  ByteReader bytes(op.payload);
  out.ns = op.key;
  out.binding = DatabaseBinding{ReadU32(bytes)};
  return Done(bytes) && out.binding != DatabaseBinding::kUnrecorded;
}

}  // namespace cloakroom
