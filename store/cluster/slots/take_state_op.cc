#include "store/cluster/slots/take_state_op.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <vector>

#include "store/base/inject_bug.h"
#include "store/collections/value_types.h"
#include "store/keyspace/restore_mark.h"
#include "store/op/group_element.h"
#include "store/op/session_place_op.h"
#include "store/sessions/session_history.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

void TakeGroupPut(const Op& op, const KeyRef& key, TimeMs shift, WriteBatch& out) {
  std::vector<GroupElement> elements;
  for (ElementReader reader(op.payload); reader.more();) {
    const std::string_view name = reader.Next();
    GroupElement element = GroupElement::Of(name, reader.Next());
    element.ShiftTimes(shift);
    if (element.kind != GroupElement::Kind::kPending || !InjectBug(Bug::kMovesWithoutPending))
      elements.push_back(element);
  }
  out.GroupPut(op.db, key, elements);
}

/// Implements TakeStateOp for collection ops.
void TakeCollectionOp(const Op& op, const KeyRef& key, TimeMs shift, WriteBatch& out) {
  if (op.kind == OpKind::kGroupPut) return TakeGroupPut(op, key, shift, out);
  if (op.kind != OpKind::kHashDeadlines) return out.Repeat(op, key);
  std::vector<FieldDeadline> fields;
  for (ElementReader reader(op.payload); reader.more();) {
    const std::string_view field = reader.Next();
    fields.push_back({field, ShiftedTime(reader.NextDeadline(), shift)});
  }
  out.HashSetDeadlines(op.db, key, fields);
}

/// Whether the session and all its rotated tokens have distinct keys.
bool HasDistinctTokens(const SessionPlaceOp& place) {
  const auto is_distinct = [&place](const PlacedToken& token) {
    return token.key != place.key &&
           std::ranges::count(place.tokens, token.key, &PlacedToken::key) == 1;
  };
  return place.tokens.size() <= RotatedToken::kMax &&
         std::ranges::all_of(place.tokens, is_distinct);
}

/// If the local clock is behind, a token rotation appears to be in the future. That must not extend
/// the grace period.
void CapGrace(PlacedToken& token, TimeMs now) {
  const TimeMs grace_ms = std::max<TimeMs>(token.grace_until - token.rotated_at, 0);
  token.grace_until = std::min(token.grace_until, now + grace_ms);
}

/// Implements TakeStateOp for session ops.
bool TakeSessionOp(const SessionSpace& sessions, TimeMs now, const SlotSet& slots, const Op& op,
                   TimeMs shift, WriteBatch& out) {
  if (op.kind == kOpSessionPlace) {
    SessionPlaceOp place;
    PlacedParts parts;
    if (!Decode(op, place, parts) || !slots[place.key.slot()] || !HasDistinctTokens(place))
      return false;
    ShiftTimes(place, shift);
    CapGrace(place.rotated, now);
    for (PlacedToken& token : place.tokens) CapGrace(token, now);
    Add(out, place);
    return true;
  }
  if (op.kind == kOpUserRevoked) {
    UserRevokedOp revoked;
    if (!Decode(op, revoked)) return false;
    ShiftTimes(revoked, shift);
    const Namespace* const ns = sessions.FindNamespace(revoked.ns);
    // Keep the later revocation time, because a newer revocation may have reached this shard
    // directly.
    if (ns != nullptr)
      revoked.at = std::max(revoked.at, sessions.users().RevokedAt(*ns, revoked.user, now));
    Add(out, revoked);
    return true;
  }
  if (EndedSession record; op.kind == kOpSessionEnded) {
    if (!Decode(op, record) || !slots[record.key.slot()]) return false;
    for (TimeMs* const time : {&record.created, &record.seen, &record.ended, &record.until})
      *time = ShiftedTime(*time, shift);
    Add(out, record);
    return true;
  }
  if (SessionForgetOp forget; op.kind == kOpSessionForget) {
    if (!Decode(op, forget)) return false;
    // Erase only the history records in the imported slots. An op for the whole user would be
    // forwarded by any outgoing migration, so two migrations in opposite directions would never
    // end.
    sessions.history().ForEachOfUser(forget.ns, forget.user, [&](std::string_view bytes) {
      if (const EndedSession record = ViewEnded(bytes); slots[record.key.slot()])
        Add(out, SessionForgetOp{forget.ns, forget.user, record.handle});
    });
    // Expired sessions that have not been freed yet also count as history records.
    const Namespace* const ns = sessions.FindNamespace(forget.ns);
    if (ns == nullptr) return true;
    for (const SessionKey& key : sessions.users().DeadOf(*ns, forget.user, now))
      if (slots[key.slot()])
        Add(out,
            SessionForgetOp{forget.ns, forget.user, sessions.View(*sessions.At(key)).handle()});
    return true;
  }
  if (SessionDatabaseOp database; op.kind == kOpSessionDatabase) {
    if (!Decode(op, database)) return false;
    // Another source may have used a namespace that is pending in this one.
    const Namespace* const ns = sessions.FindNamespace(database.ns);
    if (IsDecided(database.binding) || ns == nullptr || !IsDecided(ns->binding)) Add(out, database);
    return true;
  }
  SessionPolicyOp policy;
  if (op.kind != kOpSessionPolicy || !Decode(op, policy)) return false;
  Add(out, policy);
  return true;
}

}  // namespace

bool DisplacesTwin(const SessionSpace& sessions, TimeMs now, const SlotSet& imported, const Op& op,
                   TimeMs sent) {
  SessionPlaceOp place;
  PlacedParts parts;
  if (op.kind != kOpSessionPlace || sessions.OwnsAll() || !Decode(op, place, parts) ||
      place.user.empty() || !(place.by_put || sessions.used_store_features()))
    return false;
  const auto is_kept = [&](const SessionKey& key) {
    return sessions.Owns(key.slot()) || imported[key.slot()];
  };
  if (const Namespace* const ns = sessions.FindNamespace(place.ns)) {
    if (std::ranges::any_of(sessions.users().KeysOfHandle(*ns, place.user, place.handle), is_kept))
      return true;
    if (sessions.PolicyOf(ns).history_ms != 0)
      for (const SessionKey& key : sessions.users().DeadOf(*ns, place.user, now))
        if (is_kept(key) && sessions.View(*sessions.At(key)).handle() == place.handle) return true;
  }
  // If a session is still live well after its history record was written, the record describes an
  // abandoned copy, and must not block the migration.
  const bool is_parked = !place.tokens.empty() && place.tokens.back().nonce.chosen() &&
                         place.tokens.back().nonce.leaves();
  bool has_ended = false;
  sessions.history().ForEachOfUser(place.ns, place.user, [&](std::string_view bytes) {
    const EndedSession record = ViewEnded(bytes);
    if (record.handle == place.handle && is_kept(record.key))
      has_ended = is_parked || sent <= record.ended + kSecondMs;
  });
  return has_ended;
}

bool TakeStateOp(const Keyspace& keys, TimeMs now, const SlotSet& slots, const Op& op, TimeMs shift,
                 WriteBatch& out) {
  if (op.ForSessions()) return TakeSessionOp(keys.sessions(), now, slots, op, shift, out);
  if (IsRestoreMark(op.db, op.key)) return true;
  const KeyRef key = keys.Ref(op.key);
  if (!HasDatabase(op.db, keys.databases()) || !slots[SlotIn(op.db, key.position.slot)])
    return false;
  const Entry* const entry = keys.Find(op.db, key, now);
  const auto fits = [entry](ValueType type) { return entry == nullptr || entry->type() == type; };
  if (const std::optional<CollectionOp> what = CollectionOpOf(op.kind)) {
    if (fits(what->type)) TakeCollectionOp(op, key, shift, out);
    return fits(what->type);
  }
  const TimeMs deadline = ShiftedTime(op.deadline, shift);
  switch (op.kind) {
    case OpKind::kPutString:
      out.PutString(op.db, key, op.payload, deadline);
      return true;
    case OpKind::kPutText:
      out.PutText(op.db, key, op.payload, deadline);
      return true;
    case OpKind::kWriteString:
      if (!fits(ValueType::kString)) return false;
      out.WriteString(op.db, key, op.offset, op.payload);
      return true;
    case OpKind::kSetDeadline:
      if (entry == nullptr) return false;
      out.SetDeadline(op.db, key, deadline);
      return true;
    case OpKind::kDelete:
      out.Delete(op.db, key);
      return true;
    default:
      return false;
  }
}

}  // namespace cloakroom
