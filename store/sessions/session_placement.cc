// How SessionWriter applies the ops that move sessions between shards.

#include <string_view>
#include <vector>

#include "store/base/check.h"
#include "store/sessions/session_writer.h"
#include "store/sessions/value/rotated_token.h"

namespace cloakroom {

void SessionWriter::Place(TimeMs time, const SessionPlaceOp& op) {
  using Form = SessionPlaceOp::Form;
  Vacate(op.key, time, op.form == Form::kEmpty ? op.until : 0);
  if (op.form == Form::kSession) return PlaceSession(time, op);
  if (op.form == Form::kEmpty || op.until <= time) return;
  const RotatedToken rotated = {op.rotated.key, op.rotated.nonce, op.rotated.grace_until,
                                op.rotated.rotated_at};
  sessions_.AddTombstone(op.key, op.until, op.form == Form::kRotated ? &rotated : nullptr);
}

void SessionWriter::Vacate(const SessionKey& key, TimeMs time, TimeMs until) {
  ReportTokens(key.view());
  Entry* entry = sessions_.table().Find(key.ref());
  if (entry == nullptr) return;
  if (entry->type() == ValueType::kTombstone) {
    if (!RotatedToken::HasSession(*entry)) return sessions_.EraseTombstone(key.ref(), entry);
    RemoveRotated(key, RotatedToken::Read(*entry).session);
    return sessions_.table().Erase(key.ref(), sessions_.table().Find(key.ref()));
  }
  // Free an ended session normally, because other nodes may already have done so.
  if (const auto ending = sessions_.EndOf(*entry, sessions_.View(*entry), time)) {
    Free(key.ref(), entry, *ending, time);
    sessions_.EndRotatedTokens(time);
    if (Entry* const left = sessions_.table().Find(key.ref()))
      sessions_.EraseTombstone(key.ref(), left);
    return;
  }
  sessions_.table().WillChange(key.ref());
  const SessionView session = sessions_.View(*entry);
  Namespace& ns = sessions_.namespaces().At(session.ns);
  Withdraw(key, *entry, session);
  ReportTokens(session.rotated);
  std::vector<SessionKey> rotated;
  rotated.reserve(session.rotated_count());
  for (size_t i = 0; i < session.rotated_count(); ++i) rotated.push_back(session.rotated_key(i));
  ReleaseShared(session, sessions_.namespaces().shapes(), *ns.names);
  sessions_.table().Erase(key.ref(), entry);
  for (const SessionKey& token : rotated) sessions_.OrphanRotated(token, until, time);
}

void SessionWriter::RemoveRotated(const SessionKey& token, const SessionKey& session) {
  Entry* const entry = sessions_.At(session);
  const SessionView view = sessions_.View(*entry);
  draft_.Load(view, *sessions_.NamespaceOf(view).names);
  for (size_t at = 0; at < draft_.rotated.size(); at += SessionKey::kBytes)
    if (std::string_view(draft_.rotated).substr(at, SessionKey::kBytes) == token.view()) {
      draft_.rotated.erase(at, SessionKey::kBytes);
      if (at == draft_.rotated.size()) draft_.head.awaits_use = false;
      break;
    }
  Store(session, entry);
}

// Finds stale copies by handle, because a session that was rotated several times during migration
// may arrive under an unknown token. A copy may also remain from a session that migrated away.
void SessionWriter::EraseStaleCopies(TimeMs time, const SessionPlaceOp& op) {
  if (op.user.empty()) return;
  const Namespace& ns = sessions_.namespaces().Make(op.ns);
  for (const SessionKey& copy : users_.KeysOfHandle(ns, op.user, op.handle))
    Vacate(copy, time, sessions_.OrphanDeadline(sessions_.View(*sessions_.At(copy)), time));
}

void SessionWriter::PlaceSession(TimeMs time, const SessionPlaceOp& op) {
  for (const PlacedToken& token : op.tokens) Vacate(token.key, time, 0);
  EraseStaleCopies(time, op);
  Namespace& ns = sessions_.namespaces().Make(op.ns);
  // Count cross-shard logins, whose lifetime starts now, but not older sessions in a migrating
  // slot.
  if (!op.user.empty() && op.abs_start == time) ++ns.counters.logins;
  draft_.Clear();
  SessionView& head = draft_.head;
  head.ns = ns.id;
  head.serial = sessions_.NextSerial();
  head.flags = op.by_put ? SessionView::kByPut : 0;
  head.user = op.user;
  head.created = op.created;
  head.seen = op.seen;
  head.auth_at = op.auth_at;
  head.abs_start = op.abs_start;
  head.idle_ms = op.idle_ms;
  head.abs_ms = op.abs_ms;
  head.version = op.version;
  head.forgotten = op.forgotten;
  head.logged_out = op.logged_out;
  head.awaits_use = op.awaits_use;
  if (op.logged_out != 0) sessions_.RecordStoreFeature();
  if (op.handle != DerivedHandle(op.key)) draft_.own_handle = op.handle;
  draft_.SetItems(op);
  for (const PlacedToken& token : op.tokens) draft_.rotated += token.key.view();
  CHECK(AddToIndex(op.key, Store(op.key, nullptr)));
  for (const PlacedToken& token : op.tokens)
    sessions_.AddRotated(token.key, {op.key, token.nonce, token.grace_until, token.rotated_at});
}

}  // namespace cloakroom
