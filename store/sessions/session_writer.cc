#include "store/sessions/session_writer.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/inject_bug.h"
#include "store/sessions/ended_sessions.h"
#include "store/sessions/value/rotated_token.h"
#include "store/table/compressed_values.h"

namespace cloakroom {
namespace {

// Replaces the nonces of a session's old tokens when the session may change slots again. Otherwise
// the slot in an old nonce would make IsOutgoing report a cross-shard move in progress.
const SessionNonce kNoSuccessor = SessionNonce::Chosen({}, 0);

SessionChange ChangeOf(SessionEnd reason) {
  switch (reason) {
    case SessionEnd::kDestroyed:
      return SessionChange::kDestroyed;
    case SessionEnd::kEvicted:
      return SessionChange::kEvicted;
    case SessionEnd::kRevoked:
    case SessionEnd::kReused:
      return SessionChange::kRevoked;
    case SessionEnd::kExpired:
      break;
  }
  return SessionChange::kExpired;
}

/// Returns why an op ended a user's session. Only the per-user limit evicts such sessions.
EndCause CauseOf(SessionEnd reason) {
  if (reason == SessionEnd::kDestroyed) return EndCause::kLogout;
  if (reason == SessionEnd::kEvicted) return EndCause::kCap;
  return reason == SessionEnd::kReused ? EndCause::kReuse : EndCause::kRevoked;
}

}  // namespace

// Storing and freeing session entries

Entry* SessionWriter::ClearPlace(const SessionKey& key, TimeMs now) {
  Entry* entry = sessions_.table().Find(key.ref());
  if (entry == nullptr) return nullptr;
  SessionKey session = key;
  if (entry->type() == ValueType::kTombstone && RotatedToken::HasSession(*entry)) {
    session = RotatedToken::Read(*entry).session;
    entry = sessions_.At(session);
  }
  if (entry->type() == ValueType::kSession) {
    const auto ending = sessions_.EndOf(*entry, sessions_.View(*entry), now);
    if (!ending) {
      CHECK(session == key);
      return entry;
    }
    Free(session.ref(), entry, *ending, now);
    sessions_.EndRotatedTokens(now);
  }
  if ((entry = sessions_.table().Find(key.ref())) != nullptr)
    sessions_.EraseTombstone(key.ref(), entry);
  return nullptr;
}

Entry* SessionWriter::Insert(const SessionKey& key, std::string_view value, TimeMs deadline) {
  Table& table = sessions_.table();
  Entry* const entry = table.Insert(key.ref(), ValueType::kSession, Encoding::kPlain, value.size());
  std::memcpy(entry->value_data(), value.data(), value.size());
  table.SetDeadline(key.ref(), entry, deadline);
  const SessionView session = sessions_.View(*entry);
  quotas_.Replace(session, {}, sessions_.Counted(*entry, session));
  sessions_.namespaces().CountScattered(session, +1);
  sessions_.RecordDevice(DeviceBytes(session, *sessions_.NamespaceOf(session).names));
  return entry;
}

Entry* SessionWriter::Store(const SessionKey& key, Entry* entry) {
  Namespace& ns = sessions_.namespaces().At(draft_.head.ns);
  const TimeMs deadline = draft_.deadline();
  if (!draft_.head.anonymous())
    sessions_.namespaces().RecordTimeouts(ns, draft_.head.idle_ms, draft_.head.abs_ms);
  CountedSession before;
  size_t kept = 0;
  if (entry != nullptr) {
    sessions_.table().WillChange(key.ref());  // Encoding may release the session's old shape.
    const SessionView old = sessions_.View(*entry);
    before = sessions_.Counted(*entry, old);
    kept = HeadBytes(old, *entry);
    if ((draft_.head.flags & SessionView::kOrdered) != 0 &&
        (old.seen != draft_.head.seen || entry->deadline() != deadline))
      users_.index().SetTimes(old.ns, old.user, old.handle(), draft_.head.seen, deadline);
  }
  if (HistoryCuts& cuts = sessions_.history_cuts(); !cuts.empty()) [[unlikely]]
    if (entry == nullptr || entry->deadline() != deadline) cuts.RecordDeadline(key, deadline);
  value_.clear();
  const size_t head_bytes = draft_.Encode(sessions_.namespaces().shapes(), *ns.names, value_);
  if (entry == nullptr) return Insert(key, value_, deadline);
  if (entry->compressed()) [[unlikely]] {
    entry = OverwriteCompressed(key, entry, kept, head_bytes);
  } else {
    entry = Overwrite(key, entry);
  }
  sessions_.table().SetDeadline(key.ref(), entry, deadline);
  Recount(*entry, sessions_.View(*entry), before);
  return entry;
}

Entry* SessionWriter::OverwriteCompressed(const SessionKey& key, Entry* entry, size_t kept,
                                          size_t head_bytes) {
  const std::string_view bytes = value_;
  if (bytes.size() <= CompressedTrailer::kPlainBytesMax &&
      bytes.substr(head_bytes) == sessions_.compressed()->PlainRest(*entry, kept))
    return sessions_.table().ReplaceKept(key.ref(), entry, kept, bytes.substr(0, head_bytes));
  sessions_.table().WillReplace(key.ref(), *entry);
  return Overwrite(key, entry);
}

Entry* SessionWriter::Overwrite(const SessionKey& key, Entry* entry) {
  entry = sessions_.table().Resize(key.ref(), entry, value_.size());
  std::memcpy(entry->value_data(), value_.data(), value_.size());
  return entry;
}

void SessionWriter::Recount(const Entry& entry, const SessionView& session,
                            const CountedSession& before) {
  const CountedSession after = sessions_.Counted(entry, session);
  // Skip the update if the counts are unchanged, as for a session that is already revoked.
  if (after == before) return;
  quotas_.Replace(session, before, after);
  if ((session.flags & SessionView::kOrdered) != 0)
    users_.index().Recount(session.ns, session.user, before, after);
}

bool SessionWriter::AddToIndex(const SessionKey& key, Entry* entry) {
  const SessionView session = sessions_.View(*entry);
  if (!session.anonymous()) return users_.Add(key, *entry, session);
  quotas_.AddAnonymous(session);
  return true;
}

bool SessionWriter::Withdraw(const SessionKey& key, const Entry& entry,
                             const SessionView& session) {
  const CountedSession counted = sessions_.Counted(entry, session);
  quotas_.Replace(session, counted, {});
  sessions_.RecordRemoved(key);
  sessions_.namespaces().CountScattered(session, -1);
  if (session.anonymous())
    quotas_.RemoveAnonymous(session);
  else
    users_.Remove(key, session, counted);
  return !counted.empty();
}

void SessionWriter::Remember(const SessionView& session, const SessionEnding& ending, TimeMs now) {
  if (const auto record = RecordOf(sessions_, session, ending, now)) sessions_.AddEnded(*record);
}

void SessionWriter::ReportTokens(std::string_view keys) const {
  for (; changes_ != nullptr && !keys.empty(); keys.remove_prefix(SessionKey::kBytes))
    changes_->TokenChanged(SessionKey::FromBytes(keys));
}

void SessionWriter::ReportEnd(const SessionView& session, const SessionEnding& ending) const {
  Report(session, ChangeOf(ending.reason));
  if (!reports_logins() || session.anonymous()) [[likely]]
    return;
  if (!sessions_.Owns(SessionKey::FromBytes(session.key).slot()) &&
      !InjectBug(Bug::kReportsMovingCopy))
    return;
  const Namespace& ns = sessions_.NamespaceOf(session);
  if (ending.cause == EndCause::kRevoked &&
      std::ranges::count(ns.revocations, ending.serial, &Revocation::serial) > 0)
    return;  // The namespace's kEndAll event has already reported this session.
  ReportLogin(session, {.kind = LoginEvent::Kind::kEnd,
                        .reason = EndCauseName(ending.cause),
                        .by = ending.by,
                        .at = ending.at});
}

void SessionWriter::Free(const KeyRef& key, Entry* entry, const SessionEnding& ending, TimeMs now) {
  // Copy the key, because it may point into the entry being freed.
  const SessionKey session_key = SessionKey::FromBytes(key.bytes);
  sessions_.table().WillChange(session_key.ref());
  const SessionView session = sessions_.View(*entry);
  ReportEnd(session, ending);
  if (changes_ != nullptr && ending.reason != SessionEnd::kExpired) [[unlikely]]
    changes_->SessionEnded(session_key);
  if (!InjectBug(Bug::kMoveForgetsEarlierIds)) ReportTokens(session.rotated);
  Namespace& ns = sessions_.namespaces().At(session.ns);
  if (sessions_.PolicyOf(&ns).history_ms != 0) [[unlikely]]
    Remember(session, ending, now);
  const bool counted = Withdraw(session_key, *entry, session);
  if (ending.reason == SessionEnd::kExpired)
    ++ns.counters.expired;
  else if (counted) {  // A session covered by a revocation was already counted as revoked.
    if (ending.reason == SessionEnd::kDestroyed) ++ns.counters.destroyed;
    if (ending.reason == SessionEnd::kDestroyed && !session.anonymous()) ++ns.counters.logouts;
    if (ending.reason == SessionEnd::kEvicted) ++ns.counters.evicted;
    if (ChangeOf(ending.reason) == SessionChange::kRevoked) ++ns.counters.revoked;
  }
  for (size_t i = 0; i < session.rotated_count(); ++i)
    sessions_.EndRotatedLater(session.rotated_key(i), ending.tombstone_until);
  if (sessions_.PolicyOf(&ns).quota.any()) [[unlikely]]
    ns.quota_state.TombstonesOf(session.anonymous())
        .Add(1 + session.rotated_count(), ending.tombstone_until, now);
  ReleaseShared(session, sessions_.namespaces().shapes(), *ns.names);
  sessions_.LeaveTombstone(session_key, entry, ending.tombstone_until, now);
}

void SessionWriter::Renumber(const SessionKey& key) {
  Entry* const entry = sessions_.At(key);
  const SessionView session = sessions_.View(*entry);
  draft_.Load(session, *sessions_.NamespaceOf(session).names);
  draft_.head.serial = sessions_.serial();
  Store(key, entry);
}

// Applying session ops

void SessionWriter::ChangeRotated(std::string_view keys, FunctionRef<void(RotatedToken&)> change) {
  ReportTokens(keys);
  for (; !keys.empty(); keys.remove_prefix(SessionKey::kBytes)) {
    Entry* const entry = sessions_.table().Find(SessionKey::FromBytes(keys).ref());
    CHECK(entry != nullptr);
    RotatedToken rotated = RotatedToken::Read(*entry);
    change(rotated);
    rotated.Write(*entry);
  }
}

void SessionWriter::EndGraces(const SessionKey& key, const SessionView& session, TimeMs now) {
  // A snapshot must capture the session before its rotated tokens change.
  sessions_.table().WillChange(key.ref());
  ChangeRotated(session.rotated, [now](RotatedToken& rotated) {
    rotated.grace_until = std::min(rotated.grace_until, now);
    if (rotated.nonce.chosen()) rotated.nonce.set_ends_ms(0);
  });
}

void SessionWriter::Put(const RecordHeader& header, const SessionPutOp& op) {
  Namespace& ns = sessions_.namespaces().Make(op.ns);
  Entry* entry = ClearPlace(op.key, header.time_ms);
  draft_.Clear();
  SessionView old;
  if (entry != nullptr) {
    old = sessions_.View(*entry);
    CHECK(old.ns == ns.id);
    if (old.user != op.user || op.auth_at > old.auth_at) EndGraces(op.key, old, header.time_ms);
    draft_.Load(old, *ns.names);
  } else {
    draft_.head.ns = ns.id;
    ++ns.counters.created;
  }
  const auto change = entry == nullptr ? SessionChange::kCreated : SessionChange::kSet;
  // An op that only changes a session's expiry keeps its version, and publishes no event.
  const bool is_event = entry == nullptr || op.version != old.version;
  const bool new_owner = entry == nullptr || old.user != op.user;
  if (new_owner) {
    if (entry != nullptr) {
      CHECK(old.anonymous());  // A session is never transferred from one user to another.
      quotas_.RemoveAnonymous(old);
    }
    if (!op.user.empty()) ++ns.counters.logins;
    // The session has a new owner, so give it a new serial that earlier revocations do not cover.
    draft_.head.serial = sessions_.NextSerial();
  }
  SessionView& head = draft_.head;
  head.flags = static_cast<uint8_t>((head.flags & ~SessionView::kByPut) |
                                    (op.by_put ? SessionView::kByPut : 0));
  head.user = op.user;
  draft_.own_handle.reset();
  if (op.handle != DerivedHandle(op.key)) draft_.own_handle = op.handle;
  head.created = op.created;
  head.seen = op.seen;
  head.auth_at = op.auth_at;
  head.abs_start = op.abs_start;
  head.idle_ms = op.idle_ms;
  head.abs_ms = op.abs_ms;
  head.version = op.version;
  draft_.SetItems(op);
  const bool reports_meta = op.has_meta && reports_logins();
  std::optional<std::string> acted_as;
  if (reports_meta && entry != nullptr) acted_as = ActingAs(*entry).value_or("");
  const bool gets_user = entry != nullptr && new_owner;
  entry = Store(op.key, entry);
  if (gets_user) sessions_.namespaces().CountScattered(sessions_.View(*entry), +1);
  if (new_owner) CHECK(AddToIndex(op.key, entry));
  if (is_event && observer_ != nullptr) [[unlikely]]
    Report(sessions_.View(*entry), change);
  if (new_owner || op.auth_at != old.auth_at) ReportAuth(*entry, new_owner, header.time_ms);
  if (reports_meta) ReportImpersonation(*entry, acted_as);
}

void SessionWriter::Slide(const SessionSlideOp& op) {
  Entry* const entry = sessions_.At(op.key);
  const SessionView session = sessions_.View(*entry);
  const TimeMs deadline = op.seen + op.idle_ms;
  if (session.SlidesInPlace(op.seen, op.idle_ms)) [[likely]] {
    if ((session.flags & SessionView::kOrdered) != 0)
      users_.index().SetTimes(session.ns, session.user, session.handle(), op.seen, deadline);
    const CountedSession before = sessions_.Counted(*entry, session);
    sessions_.table().SetDeadline(op.key.ref(), entry, deadline);
    return Recount(*entry, session, before);
  }
  // The entry of a remembered session outlasts its token, and keeps its deadline.
  if (op.idle_ms == session.idle_ms && op.seen >= session.seen && deadline < entry->deadline()) {
    DCHECK(session.own_seen != nullptr);
    sessions_.table().WillChange(op.key.ref());
    if ((session.flags & SessionView::kOrdered) != 0)
      users_.index().SetTimes(session.ns, session.user, session.handle(), op.seen,
                              entry->deadline());
    std::memcpy(const_cast<char*>(session.own_seen), &op.seen, kU48);
    return;
  }
  draft_.Load(session, *sessions_.NamespaceOf(session).names);
  draft_.head.seen = op.seen;
  draft_.head.idle_ms = op.idle_ms;
  Store(op.key, entry);
}

void SessionWriter::Extend(const SessionExtension& extension) {
  const auto& [entry, ns, before, deadline] = extension;
  const SessionKey key = SessionKey::FromBytes(entry->key());
  DCHECK(entry == sessions_.At(key) && before == sessions_.Counted(*entry, sessions_.View(*entry)));
  sessions_.table().SetDeadline(key.ref(), const_cast<Entry*>(entry), deadline);
  quotas_.Reschedule(ns, key, before, {deadline, before.bytes, before.anonymous});
}

void SessionWriter::Merge(TimeMs time, const SessionMergeOp& op) {
  Entry* const entry = sessions_.At(op.key);
  const SessionView session = sessions_.View(*entry);
  Namespace& ns = sessions_.namespaces().At(session.ns);
  if (op.sets_device())
    sessions_.RecordDevice(op.meta[1]);
  else
    Report(session, SessionChange::kSet);
  const bool was_compressed = entry->compressed();
  // Limit the fast path to a few fields, because ReplaceFields takes quadratic time.
  constexpr size_t kReplacedStringsMax = 64;
  if (op.deleted.empty() && op.meta.empty() && op.fields.size() <= kReplacedStringsMax &&
      !was_compressed && ReplaceFields(*entry, session, *ns.names, op.version, op.fields, value_))
      [[likely]] {
    const CountedSession before = sessions_.Counted(*entry, session);
    const Entry& changed = *Overwrite(op.key, entry);
    return Recount(changed, sessions_.View(changed), before);
  }
  draft_.Load(session, *ns.names);
  draft_.head.version = op.version;
  draft_.SetItems(op);
  const uint8_t dictionary = was_compressed ? entry->trailer().dictionary : 0;
  // Keep the session compressed unless its own request writes it, because deletions, device updates
  // and SESSION.UPDATE are allowed even at the memory limit.
  const bool stays_compressed =
      was_compressed && (((op.meta.empty() || op.sets_device()) && op.fields.empty()) ||
                         SessionTable::LastUse(*entry, session, time) < time);
  std::optional<std::string> acted_as;
  if (!op.meta.empty() && !op.sets_device() && reports_logins())
    acted_as = ActingAs(*entry).value_or("");
  Entry* const stored = Store(op.key, entry);
  if (acted_as) {
    ReportImpersonation(*stored, acted_as);
    ReportReconnect(*stored, op);
  }
  if (stays_compressed && !stored->compressed() &&
      stored->value_size() <= CompressedTrailer::kPlainBytesMax)
    sessions_.table().Compress(op.key.ref(), stored, HeadBytes(sessions_.View(*stored), *stored),
                               dictionary);
}

void SessionWriter::End(TimeMs time, const SessionEndOp& op) {
  Entry* const entry = sessions_.At(op.key);
  SessionEnding ending{op.reason, op.tombstone_until, CauseOf(op.reason), time, 0, op.by};
  if (sessions_.used_store_features() &&
      sessions_.PolicyOf(&sessions_.NamespaceOf(sessions_.View(*entry))).history_ms != 0)
    ending.serial = sessions_.NextSerial();
  Free(op.key.ref(), entry, ending, time);
}

void SessionWriter::Rotate(const RecordHeader& header, const SessionRotateOp& op) {
  // A snapshot must capture the session before its rotated tokens change.
  sessions_.table().WillChange(op.key.ref());
  Entry* old_entry = sessions_.At(op.key);
  const SessionView old = sessions_.View(*old_entry);
  Namespace& ns = sessions_.namespaces().At(old.ns);
  CHECK(ClearPlace(op.next, header.time_ms) == nullptr);
  Report(old, SessionChange::kRotated);

  // The session keeps its rotated tokens. Their grace periods are capped at that of the newest one,
  // so that an older token never stays valid longer than a newer token.
  draft_.Load(old, *ns.names);
  if (old.rotated_count() >= RotatedToken::kMax) {
    const SessionKey oldest = old.rotated_key(0);
    const Entry* const entry = sessions_.table().Find(oldest.ref());
    CHECK(entry != nullptr);
    const TimeMs until = RotatedToken::Read(*entry).rotated_at + op.tombstone_ms;
    sessions_.EndRotatedLater(oldest, until);
    ReportTokens(oldest.view());
    if (sessions_.PolicyOf(&ns).quota.any())
      ns.quota_state.TombstonesOf(op.user.empty()).Add(1, until, header.time_ms);
    draft_.rotated.erase(0, SessionKey::kBytes);
  }
  ChangeRotated(draft_.rotated, [&op](RotatedToken& rotated) {
    rotated.session = op.next;
    rotated.grace_until = std::min(rotated.grace_until, op.grace_until);
    if (op.nonce.chosen() && !rotated.nonce.chosen()) rotated.nonce = kNoSuccessor;
    if (op.disarms && rotated.nonce.chosen()) rotated.nonce.set_ends_ms(0);
  });
  RotatedToken newest{op.next, op.nonce, op.grace_until, header.time_ms};
  if (op.repeats) {
    CHECK(old.awaits_use);
    const size_t last = draft_.rotated.size() - SessionKey::kBytes;
    ChangeRotated(std::string_view(draft_.rotated).substr(last),
                  [&newest](RotatedToken& previous) { previous = newest; });
    draft_.rotated.insert(last, op.key.view());
    newest.nonce = kNoSuccessor;
  } else {
    draft_.rotated += op.key.view();
  }
  draft_.own_handle = old.handle();

  SessionView& head = draft_.head;
  if (old.user != op.user) {
    CHECK(old.anonymous());
    head.serial = sessions_.NextSerial();
    head.logged_out = 0;
    ++ns.counters.logins;
  }
  head.flags = static_cast<uint8_t>((head.flags & ~SessionView::kByPut) |
                                    (op.nonce.chosen() ? SessionView::kByPut : 0));
  head.user = op.user;
  head.seen = op.seen;
  head.auth_at = op.auth_at;
  head.abs_start = op.abs_start;
  head.idle_ms = op.idle_ms;
  head.abs_ms = op.abs_ms;
  head.version = op.version;
  head.awaits_use = op.awaits_use;
  Withdraw(op.key, *old_entry, old);
  Entry* const next = Store(op.next, nullptr);
  CHECK(AddToIndex(op.next, next));
  // If the session moves to another shard, that shard reports the login.
  const bool leaves = op.nonce.chosen() && op.nonce.leaves();
  if (old.anonymous() || op.abs_start != old.abs_start || (op.disarms && !leaves))
    ReportAuth(*next, old.anonymous(), header.time_ms);

  // The draft now owns the old entry's reference to the session shape.
  old_entry = sessions_.At(op.key);
  sessions_.table().WillReplace(op.key.ref(), *old_entry);
  old_entry = sessions_.table().Resize(op.key.ref(), old_entry, RotatedToken::kBytes);
  old_entry->set_type(ValueType::kTombstone, Encoding::kPlain);
  newest.Write(*old_entry);
  sessions_.RecordRotated(newest);
  sessions_.table().SetDeadline(op.key.ref(), old_entry, kNoDeadline);
}

void SessionWriter::FirstUse(const SessionFirstUseOp& op) {
  Entry* const entry = sessions_.At(op.key);
  const SessionView session = sessions_.View(*entry);
  draft_.Load(session, *sessions_.NamespaceOf(session).names);
  draft_.head.awaits_use = false;
  Store(op.key, entry);
}

void SessionWriter::Logout(TimeMs time, const SessionLogoutOp& op) {
  Entry* entry = sessions_.At(op.key);
  const SessionView old = sessions_.View(*entry);
  Namespace& ns = sessions_.namespaces().At(old.ns);
  EndGraces(op.key, old, time);
  ChangeRotated(old.rotated, [](RotatedToken& rotated) { rotated.nonce = kNoSuccessor; });
  sessions_.RecordStoreFeature();
  const uint64_t serial = sessions_.NextSerial();
  const SessionEnding ending{SessionEnd::kDestroyed, time, EndCause::kLogout, time, serial};
  Remember(old, ending, time);
  ReportEnd(old, ending);
  ++ns.counters.destroyed;
  ++ns.counters.created;
  if (!old.anonymous()) ++ns.counters.logouts;
  sessions_.namespaces().CountScattered(old, -1);
  if (old.anonymous())
    quotas_.RemoveAnonymous(old);
  else
    users_.Remove(op.key, old, sessions_.Counted(*entry, old));

  draft_.Load(old, *ns.names);
  draft_.RemoveDevice();
  draft_.own_handle = op.handle;
  SessionView& head = draft_.head;
  head.flags &= SessionView::kByPut;
  head.awaits_use = false;
  head.serial = serial;
  head.user = {};
  head.created = head.seen = head.abs_start = time;
  head.auth_at = 0;
  head.idle_ms = op.idle_ms;
  head.abs_ms = op.abs_ms;
  head.version = head.logged_out = op.version;
  entry = Store(op.key, entry);
  CHECK(AddToIndex(op.key, entry));
  Report(sessions_.View(*entry), SessionChange::kCreated);
}

}  // namespace cloakroom
