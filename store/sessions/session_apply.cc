#include <algorithm>
#include <cstring>

#include "store/base/check.h"
#include "store/sessions/session_space_impl.h"
#include "store/table/compressed_values.h"

namespace cloakroom {

// The primary's handlers make ops from this very state, at the record's time. So what an op names
// exists. A replica that finds otherwise has diverged and must stop.
void SessionSpace::Apply(const RecordHeader& header, const Op& op) {
  Impl& impl = *impl_;
  if (op.kind == kOpSessionSlide) {
    SessionSlideOp slide;
    CHECK(Decode(op, slide));
    impl.Slide(slide);
  } else if (op.kind == kOpSessionPut) {
    SessionPutOp put;
    CHECK(Decode(op, put, impl.words));
    impl.Put(header, put);
  } else if (op.kind == kOpSessionMerge) {
    SessionMergeOp merge;
    CHECK(Decode(op, merge, impl.words));
    impl.Merge(merge);
  } else if (op.kind == kOpSessionEnd) {
    SessionEndOp end;
    CHECK(Decode(op, end));
    Entry* const entry = impl.Live(end.key);
    impl.FreeSession(end.key.ref(), entry, {end.reason, end.tombstone_until}, header.time_ms);
  } else if (op.kind == kOpSessionRotate) {
    SessionRotateOp rotate;
    CHECK(Decode(op, rotate));
    impl.Rotate(header, rotate);
  } else if (op.kind == kOpSessionMarkUser) {
    SessionMarkUserOp revocation;
    CHECK(Decode(op, revocation));
    impl.RevokeUser(header, revocation);
  } else if (op.kind == kOpSessionTrimUser) {
    SessionTrimUserOp trim;
    CHECK(Decode(op, trim));
    impl.TrimUser(header, trim);
  } else if (op.kind == kOpSessionMarkNamespace) {
    SessionMarkNamespaceOp revocation;
    CHECK(Decode(op, revocation));
    impl.RevokeNamespace(header, revocation);
  } else if (op.kind == kOpSessionPlace) {
    SessionPlaceOp place;
    PlacedParts parts;
    CHECK(Decode(op, place, parts));
    impl.Place(header.time_ms, place);
  } else if (op.kind == kOpUserRevoked) {
    UserRevokedOp revoked;
    CHECK(Decode(op, revoked));
    impl.users->Remember(impl.namespaces.Make(revoked.ns).id, revoked.user, revoked.at,
                         revoked.until);
  } else {
    SessionPolicyOp policy;
    CHECK(op.kind == kOpSessionPolicy && Decode(op, policy));
    impl.SetPolicy(policy, header.time_ms);
  }
  impl.EndSpentTokens(header.time_ms);
}

Entry* SessionSpace::Impl::Live(const SessionKey& key) const {
  Entry* const entry = sessions->Find(key.ref());
  CHECK(entry != nullptr && entry->type() == ValueType::kSession);
  return entry;
}

Entry* SessionSpace::Impl::ClearPlace(const SessionKey& key, TimeMs now) {
  Entry* entry = sessions->Find(key.ref());
  if (entry == nullptr) return nullptr;
  SessionKey session = key;
  if (entry->type() == ValueType::kTombstone && SpentToken::HasSession(*entry)) {
    session = SpentToken::Read(*entry).session;
    entry = Live(session);
  }
  if (entry->type() == ValueType::kSession) {
    const auto ending = EndOf(*entry, View(*entry), now);
    if (!ending) {
      CHECK(session == key);
      return entry;
    }
    FreeSession(session.ref(), entry, *ending, now);
    EndSpentTokens(now);
  }
  if ((entry = sessions->Find(key.ref())) != nullptr) EraseTombstone(key.ref(), entry);
  return nullptr;
}

Entry* SessionSpace::Impl::Store(const SessionKey& key, Entry* entry) {
  Namespace& ns = namespaces.At(draft.head.ns);
  uint64_t bytes_before = 0;
  size_t kept = 0;
  if (entry != nullptr) {
    sessions->WillChange(key.ref());  // the draft may release its shape
    const SessionView old = View(*entry);
    bytes_before = Uncount(*entry, old);
    kept = HeadBytes(old, *entry);
  }
  value.clear();
  const size_t head_bytes = draft.Encode(namespaces.shapes(), *ns.names, value);
  if (entry == nullptr) {
    entry = sessions->Insert(key.ref(), ValueType::kSession, Encoding::kPlain, value.size());
    std::memcpy(entry->value_data(), value.data(), value.size());
  } else if (entry->compressed()) [[unlikely]] {
    entry = OverwriteCompressed(key, entry, kept, head_bytes);
  } else {
    entry = Overwrite(key, entry);
  }
  sessions->SetDeadline(key.ref(), entry, draft.head.deadline());
  Recount(*entry, bytes_before);
  return entry;
}

Entry* SessionSpace::Impl::OverwriteCompressed(const SessionKey& key, Entry* entry, size_t kept,
                                               size_t head_bytes) {
  const std::string_view bytes = value;
  if (bytes.size() <= CompressedTrailer::kPlainBytesMax &&
      bytes.substr(head_bytes) == compressed->PlainRest(*entry, kept))
    return sessions->ReplaceKept(key.ref(), entry, kept, bytes.substr(0, head_bytes));
  sessions->WillReplace(key.ref(), *entry);
  return Overwrite(key, entry);
}

Entry* SessionSpace::Impl::Overwrite(const SessionKey& key, Entry* entry) {
  entry = sessions->Resize(key.ref(), entry, value.size());
  std::memcpy(entry->value_data(), value.data(), value.size());
  return entry;
}

void SessionSpace::Impl::Recount(const Entry& entry, uint64_t bytes_before) {
  const SessionView session = View(entry);
  const uint64_t bytes = Count(entry, session);
  // A new entry is not in the index yet.
  if ((session.flags & SessionView::kOrdered) != 0 && bytes_before != 0 && bytes != bytes_before)
    users->AddBytes(session.ns, session.user, bytes, bytes_before);
}

bool SessionSpace::Impl::AddToIndex(const SessionKey& key, Entry* entry) {
  const SessionView session = View(*entry);
  if (session.anonymous()) {
    AddVisitor(session);
    return true;
  }
  const Namespace& ns = namespaces.At(session.ns);
  if (users->Find(ns.id, session.user).many != nullptr && UserOf(ns, session.user).many == nullptr)
    set_aside.push_back({ns.id, std::string(session.user), 0, users->Detach(ns.id, session.user)});

  const bool ordered = users->Find(ns.id, session.user).many != nullptr;
  StoreOrdered(*entry, ordered);
  if (ordered) {
    users->AddBytes(ns.id, session.user, CountsOf(*entry, session).bytes, 0);
    return users->AddOrdered(ns.id, session.user,
                             {session.seen, session.serial, session.handle(), key});
  }
  return users->AddFew(ns.id, session.user, key) <= UserIndex::kFewMax ||
         OrderMany(ns, session.user);
}

bool SessionSpace::Impl::OrderMany(const Namespace& ns, std::string_view user) {
  std::vector<UserSession> living;
  std::vector<SessionKey> covered;
  uint64_t bytes = 0;
  ForEachFew(ns, user, [&](const Entry& entry, const SessionView& session) {
    const SessionKey key = SessionKey::FromBytes(session.key);
    if (Covered(session)) return covered.push_back(key);
    living.push_back({session.seen, session.serial, session.handle(), key});
    bytes += CountsOf(entry, session).bytes;
  });
  if (living.size() <= UserIndex::kFewMax) return true;
  // Covered sessions need no order. They are treated as if a revocation had set them aside.
  for (const UserSession& session : living) covered.push_back(session.key);
  for (const SessionKey& key : covered) {
    users->RemoveFew(ns.id, user, key);
    StoreOrdered(*Live(key), true);
  }
  if (!users->Order(ns.id, user, living, serial)) return false;
  users->AddBytes(ns.id, user, bytes, 0);
  return true;
}

bool SessionSpace::Impl::Withdraw(const SessionKey& key, const Entry& entry,
                                  const SessionView& session) {
  const uint64_t bytes = Uncount(entry, session);
  if (session.anonymous()) {
    RemoveVisitor(session);
  } else if ((session.flags & SessionView::kOrdered) == 0) {
    users->RemoveFew(session.ns, session.user, key);
  } else if (users->RemoveOrdered(session.ns, session.user, key, session.handle())) {
    users->AddBytes(session.ns, session.user, 0, bytes);
    for (const SessionKey& other : users->Unorder(session.ns, session.user))
      StoreOrdered(*Live(other), false);
  }
  return bytes != 0;
}

void SessionSpace::Impl::EndGraces(const SessionKey& key, const SessionView& session, TimeMs now) {
  sessions->WillChange(key.ref());  // its spent tokens change with it
  for (size_t i = 0; i < session.spent_count(); ++i) {
    Entry* const entry = sessions->Find(session.spent_key(i).ref());
    CHECK(entry != nullptr);
    SpentToken spent = SpentToken::Read(*entry);
    spent.grace_until = std::min(spent.grace_until, now);
    spent.Write(*entry);
  }
}

void SessionSpace::Impl::Put(const RecordHeader& header, const SessionPutOp& op) {
  Namespace& ns = namespaces.Make(op.ns);
  Entry* entry = ClearPlace(op.key, header.time_ms);
  draft.Clear();
  SessionView old;
  if (entry != nullptr) {
    old = View(*entry);
    CHECK(old.ns == ns.id);
    if (old.user != op.user || op.auth_at > old.auth_at) EndGraces(op.key, old, header.time_ms);
    draft.Load(old, *ns.names);
  } else {
    draft.head.ns = ns.id;
    ++ns.counters.created;
  }
  const auto change = entry == nullptr ? SessionChange::kCreated : SessionChange::kSet;
  // An op that only slides the session, or cuts its lifetimes, leaves the version. It is no event.
  const bool is_event = entry == nullptr || op.version != old.version;
  const bool new_owner = entry == nullptr || old.user != op.user;
  if (new_owner) {
    if (entry != nullptr) {
      CHECK(old.anonymous());  // a session never goes from one user to another
      RemoveVisitor(old);
    }
    draft.head.serial = ++serial;  // revocations from before do not cover it, as the owner is new
  }
  SessionView& head = draft.head;
  head.flags = static_cast<uint8_t>((head.flags & ~SessionView::kByPut) |
                                    (op.by_put ? SessionView::kByPut : 0));
  head.user = op.user;
  draft.own_handle.reset();
  if (op.handle != DerivedHandle(op.key)) draft.own_handle = op.handle;
  head.created = op.created;
  head.seen = op.seen;
  head.auth_at = op.auth_at;
  head.abs_start = op.abs_start;
  head.idle_ms = op.idle_ms;
  head.abs_ms = op.abs_ms;
  head.version = op.version;
  draft.SetItems(op);
  const bool slid = entry != nullptr && !new_owner && old.seen != op.seen &&
                    (old.flags & SessionView::kOrdered) != 0;
  entry = Store(op.key, entry);
  if (new_owner) CHECK(AddToIndex(op.key, entry));
  if (slid) users->SetSeen(ns.id, op.user, op.handle, op.seen);
  if (is_event && observer != nullptr) [[unlikely]]
    Report(View(*entry), change);
}

void SessionSpace::Impl::Slide(const SessionSlideOp& op) {
  Entry* const entry = Live(op.key);
  const SessionView session = View(*entry);
  if ((session.flags & SessionView::kOrdered) != 0)
    users->SetSeen(session.ns, session.user, session.handle(), op.seen);
  const TimeMs deadline = op.seen + op.idle_ms;
  if (op.idle_ms == session.idle_ms && deadline <= session.abs() &&
      (session.flags & SessionView::kSeen) == 0) [[likely]] {
    sessions->SetDeadline(op.key.ref(), entry, deadline);
    return;
  }
  draft.Load(session, *namespaces.At(session.ns).names);
  draft.head.seen = op.seen;
  draft.head.idle_ms = op.idle_ms;
  Store(op.key, entry);
}

void SessionSpace::Impl::Merge(const SessionMergeOp& op) {
  Entry* const entry = Live(op.key);
  const SessionView session = View(*entry);
  Namespace& ns = namespaces.At(session.ns);
  Report(session, SessionChange::kSet);
  const bool was_compressed = entry->compressed();
  if (op.deleted.empty() && op.meta.empty() && !was_compressed &&
      ReplaceFields(*entry, session, *ns.names, op.version, op.fields, value)) [[likely]] {
    const uint64_t bytes_before = Uncount(*entry, session);
    Recount(*Overwrite(op.key, entry), bytes_before);
    return;
  }
  draft.Load(session, *ns.names);
  draft.head.version = op.version;
  draft.SetItems(op);
  const uint8_t dictionary = was_compressed ? entry->trailer().dictionary : 0;
  Entry* const stored = Store(op.key, entry);
  // A full server takes deletions, so they must not need memory.
  if (was_compressed && op.meta.empty() && op.fields.empty() && !stored->compressed() &&
      stored->value_size() <= CompressedTrailer::kPlainBytesMax)
    sessions->Compress(op.key.ref(), stored, HeadBytes(View(*stored), *stored), dictionary);
}

void SessionSpace::Impl::Rotate(const RecordHeader& header, const SessionRotateOp& op) {
  sessions->WillChange(op.key.ref());  // its spent tokens change with it
  Entry* old_entry = Live(op.key);
  const SessionView old = View(*old_entry);
  Namespace& ns = namespaces.At(old.ns);
  CHECK(ClearPlace(op.next, header.time_ms) == nullptr);
  Report(old, SessionChange::kRotated);

  // The spent tokens stay with the session. The grace of an older one ends with that of the newest
  // at the latest. Otherwise the older token would give access when the newer one no longer does.
  draft.Load(old, *ns.names);
  if (old.spent_count() >= SpentToken::kMax) {
    const SessionKey oldest = old.spent_key(0);
    const Entry* const entry = sessions->Find(oldest.ref());
    CHECK(entry != nullptr);
    ended_spent.emplace_back(oldest, SpentToken::Read(*entry).rotated_at + op.tombstone_ms);
    if (namespaces.PolicyOf(&ns).quota.any())
      ns.quota_notes.TombstonesOf(op.user.empty())
          .Add(1, ended_spent.back().second, header.time_ms);
    draft.spent.erase(0, SessionKey::kBytes);
  }
  for (size_t at = 0; at < draft.spent.size(); at += SessionKey::kBytes) {
    Entry* const entry =
        sessions->Find(SessionKey::FromBytes(std::string_view(draft.spent).substr(at)).ref());
    CHECK(entry != nullptr);
    SpentToken spent = SpentToken::Read(*entry);
    spent.session = op.next;
    spent.grace_until = std::min(spent.grace_until, op.grace_until);
    spent.Write(*entry);
  }
  draft.spent += op.key.view();
  draft.own_handle = old.handle();

  SessionView& head = draft.head;
  if (old.user != op.user) {
    CHECK(old.anonymous());
    head.serial = ++serial;
  }
  head.flags = static_cast<uint8_t>(head.flags & ~SessionView::kByPut);  // the new token is ours
  head.user = op.user;
  head.seen = op.seen;
  head.auth_at = op.auth_at;
  head.abs_start = op.abs_start;
  head.idle_ms = op.idle_ms;
  head.abs_ms = op.abs_ms;
  head.version = op.version;
  Withdraw(op.key, *old_entry, old);
  Entry* const next = Store(op.next, nullptr);
  CHECK(AddToIndex(op.next, next));

  // The draft has taken over the use of the shape.
  old_entry = Live(op.key);
  sessions->WillReplace(op.key.ref(), *old_entry);
  old_entry = sessions->Resize(op.key.ref(), old_entry, SpentToken::kBytes);
  old_entry->set_type(ValueType::kTombstone, Encoding::kPlain);
  SpentToken{op.next, op.nonce, op.grace_until, header.time_ms}.Write(*old_entry);
  sessions->SetDeadline(op.key.ref(), old_entry, kNoDeadline);
}

}  // namespace cloakroom
