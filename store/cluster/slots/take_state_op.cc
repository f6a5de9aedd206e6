#include <optional>
#include <string_view>
#include <vector>

#include "store/cluster/slots/state_ops.h"
#include "store/op/session_place_op.h"

namespace cloakroom {
namespace {

/// What a type of value an op needs, if the key exists.
std::optional<ValueType> NeededType(OpKind kind) {
  switch (kind) {
    case OpKind::kWriteString:
      return ValueType::kString;
    case OpKind::kHashSet:
    case OpKind::kHashDeadlines:
    case OpKind::kHashDelete:
      return ValueType::kHash;
    case OpKind::kSetAdd:
    case OpKind::kSetRemove:
      return ValueType::kSet;
    default:
      return std::nullopt;
  }
}

std::vector<std::string_view> ElementsOf(const Op& op) {
  std::vector<std::string_view> elements;
  for (ElementReader reader(op.payload); reader.more();) elements.push_back(reader.Next());
  return elements;
}

std::vector<FieldDeadline> ShiftedDeadlinesOf(const Op& op, TimeMs shift) {
  std::vector<FieldDeadline> fields;
  for (ElementReader reader(op.payload); reader.more();) {
    const std::string_view field = reader.Next();
    fields.push_back({field, ShiftedTime(reader.NextDeadline(), shift)});
  }
  return fields;
}

/// Takes an op of a session: see TakeStateOp.
bool TakeSessionOp(const SlotSet& slots, const Op& op, TimeMs shift, WriteBatch& out) {
  if (op.kind == kOpSessionPlace) {
    SessionPlaceOp place;
    PlacedParts parts;
    if (!Decode(op, place, parts) || !slots[place.key.slot()]) return false;
    ShiftTimes(place, shift);
    Add(out, place);
    return true;
  }
  if (op.kind == kOpUserRevoked) {
    UserRevokedOp revoked;
    if (!Decode(op, revoked)) return false;
    ShiftTimes(revoked, shift);
    Add(out, revoked);
    return true;
  }
  SessionPolicyOp policy;
  if (op.kind != kOpSessionPolicy || !Decode(op, policy)) return false;
  Add(out, policy);
  return true;
}

}  // namespace

bool TakeStateOp(const Keyspace& keys, TimeMs now, const SlotSet& slots, const Op& op, TimeMs shift,
                 WriteBatch& out) {
  if (op.ForSessions()) return TakeSessionOp(slots, op, shift, out);
  const KeyRef key = keys.Ref(op.key);
  if (op.db >= keys.databases() || !slots[key.position.slot]) return false;
  const Entry* const entry = keys.Find(op.db, key, now);
  const std::optional<ValueType> type = NeededType(op.kind);
  if (type && entry != nullptr && entry->type() != *type) return false;
  const TimeMs deadline = ShiftedTime(op.deadline, shift);
  switch (op.kind) {
    case OpKind::kPutString:
      out.PutString(op.db, key, op.payload, deadline);
      return true;
    case OpKind::kPutText:
      out.PutText(op.db, key, op.payload, deadline);
      return true;
    case OpKind::kWriteString:
      out.WriteString(op.db, key, op.offset, op.payload);
      return true;
    case OpKind::kSetDeadline:
      if (entry == nullptr) return false;
      out.SetDeadline(op.db, key, deadline);
      return true;
    case OpKind::kDelete:
      out.Delete(op.db, key);
      return true;
    case OpKind::kHashSet:
      out.HashSet(op.db, key, ElementsOf(op));
      return true;
    case OpKind::kHashDeadlines:
      out.HashSetDeadlines(op.db, key, ShiftedDeadlinesOf(op, shift));
      return true;
    case OpKind::kHashDelete:
      out.HashDelete(op.db, key, ElementsOf(op));
      return true;
    case OpKind::kSetAdd:
      out.SetAdd(op.db, key, ElementsOf(op));
      return true;
    case OpKind::kSetRemove:
      out.SetRemove(op.db, key, ElementsOf(op));
      return true;
    default:
      return false;
  }
}

}  // namespace cloakroom
