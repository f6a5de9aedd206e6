// Sessions that go from one shard to another.

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/sessions/session_space_impl.h"

namespace cloakroom {
namespace {

using Form = SessionPlaceOp::Form;

PlacedToken Placed(const SessionKey& key, const SpentToken& spent) {
  return {.key = key,
          .nonce = spent.nonce,
          .grace_until = spent.grace_until,
          .rotated_at = spent.rotated_at};
}

}  // namespace

// Reading

uint64_t SessionSpace::ScanSlots(const SlotSet& slots, uint64_t cursor,
                                 FunctionRef<void(const SessionKey& key)> visit) const {
  return impl_->sessions->ScanSlots(slots, false, impl_->seed, cursor, [&visit](Entry& entry) {
    visit(SessionKey::FromBytes(entry.key()));
  });
}

uint32_t SessionSpace::SlotSize(uint32_t slot) const { return impl_->sessions->SlotSize(slot); }

uint64_t SessionSpace::ScanRevoked(const SlotSet& slots, uint64_t cursor, TimeMs now,
                                   FunctionRef<void(const UserRevokedOp& revoked)> visit) const {
  return impl_->users->ScanSlots(slots, cursor, [&](const Entry& entry) {
    const UserIndex::RevokedUser revocation = UserIndex::ReadRevoked(entry);
    if (revocation.revoked_at == 0 || !entry.LiveAt(now)) return;
    const Namespace& ns = std::as_const(impl_->namespaces).At(revocation.ns);
    visit({.ns = ns.name,
           .user = revocation.user,
           .at = revocation.revoked_at,
           .until = revocation.revoked_until});
  });
}

UserRevokedOp SessionSpace::RevocationOf(const Namespace& ns, std::string_view user,
                                         TimeMs now) const {
  const TimeMs at = RevokedAt(ns, user, now);
  return {.ns = ns.name,
          .user = user,
          .at = at,
          .until = at == 0 ? 0 : impl_->users->Find(ns.id, user).revoked_until};
}

bool SessionSpace::PlaceOf(const SessionKey& key, TimeMs now, const SlotSet& slots,
                           Placed& out) const {
  out.op = {};
  out.op.key = key;
  const Entry* const entry = impl_->sessions->Find(key.ref());
  if (entry == nullptr) return true;
  if (entry->type() == ValueType::kTombstone) {
    if (!SpentToken::HasSession(*entry)) {
      if (!entry->LiveAt(now)) return true;
      out.op.until = entry->deadline();
      out.op.form = entry->value_size() > 0 ? Form::kSpent : Form::kEnded;
      if (entry->value_size() > 0) {
        const SpentToken spent = SpentToken::Read(*entry);
        out.op.spent = cloakroom::Placed(spent.session, spent);
      }
      return true;
    }
    const SpentToken spent = SpentToken::Read(*entry);
    if (slots[spent.session.slot()]) return false;
    const Entry* const session = impl_->sessions->Find(spent.session.ref());
    const SessionView view = impl_->View(*session);
    if (const auto ending = impl_->EndOf(*session, view, now)) {
      if (now >= ending->tombstone_until) return true;
      out.op.form = Form::kEnded;
      out.op.until = ending->tombstone_until;
      return true;
    }
    out.op.form = Form::kSpent;
    out.op.until = std::max(now + view.idle_ms, spent.grace_until);
    out.op.spent = cloakroom::Placed(spent.session, spent);
    return true;
  }

  const SessionView view = impl_->View(*entry);
  const Namespace& ns = std::as_const(impl_->namespaces).At(view.ns);
  if (const auto ending = impl_->EndOf(*entry, view, now)) {
    if (now >= ending->tombstone_until) return true;
    out.op.form = Form::kEnded;
    out.op.until = ending->tombstone_until;
    return true;
  }
  out.op.form = Form::kSession;
  out.op.ns = ns.name;
  out.op.user = view.user;
  out.op.handle = view.handle();
  out.op.created = view.created;
  out.op.seen = view.seen;
  out.op.auth_at = view.auth_at;
  out.op.abs_start = view.abs_start;
  out.op.idle_ms = view.idle_ms;
  out.op.abs_ms = view.abs_ms;
  out.op.version = view.version;
  out.op.forgotten = view.forgotten;
  out.op.by_put = (view.flags & SessionView::kByPut) != 0;
  // The visits unpack values into a buffer of their own, so the values are copied.
  size_t count = view.meta_count + size_t{view.field_count};
  if (out.values.size() < count) out.values.resize(count);
  out.parts.meta.clear();
  out.parts.fields.clear();
  out.parts.tokens.clear();
  ForEachMeta(view, *ns.names, [&](const SessionItem& item) {
    std::string& value = out.values[--count];
    value.assign(item.value);
    out.parts.meta.push_back(item.name);
    out.parts.meta.push_back(value);
  });
  ForEachField(view, *ns.names, [&](const SessionItem& item) {
    std::string& value = out.values[--count];
    value.assign(item.deleted ? std::string_view() : item.value);
    out.parts.fields.push_back({item.name, value, item.version, item.deleted});
  });
  for (size_t i = 0; i < view.spent_count(); ++i) {
    const SessionKey token = view.spent_key(i);
    if (!slots[token.slot()]) continue;
    const Entry* const spent = impl_->sessions->Find(token.ref());
    CHECK(spent != nullptr);
    out.parts.tokens.push_back(cloakroom::Placed(token, SpentToken::Read(*spent)));
  }
  out.op.meta = out.parts.meta;
  out.op.fields = out.parts.fields;
  out.op.tokens = out.parts.tokens;
  return true;
}

void SessionSpace::NoteReuseElsewhere(const SessionKey& session, std::string_view only_ns) const {
  constexpr size_t kNotedMax = 1000;  // whoever shows more tokens is noticed by the first ones
  if (impl_->reused_elsewhere.size() < kNotedMax && only_ns != kNoNamespace)
    impl_->reused_elsewhere.insert({session, std::string(only_ns)});
}

std::set<SessionSpace::Reuse> SessionSpace::TakeReusedElsewhere() const {
  return std::exchange(impl_->reused_elsewhere, {});
}

// Ops

void SessionSpace::Impl::Place(TimeMs time, const SessionPlaceOp& op) {
  Vacate(op.key, time, op.form == Form::kEmpty ? op.until : 0);
  if (op.form == Form::kSession) return PlaceSession(time, op);
  if (op.form == Form::kEmpty || op.until <= time) return;
  const bool spent = op.form == Form::kSpent;
  Entry* const entry = sessions->Insert(op.key.ref(), ValueType::kTombstone, Encoding::kPlain,
                                        spent ? SpentToken::kBytes : 0);
  if (spent)
    SpentToken{op.spent.key, op.spent.nonce, op.spent.grace_until, op.spent.rotated_at}.Write(
        *entry);
  sessions->SetDeadline(op.key.ref(), entry, op.until);
  ++tombstones;
}

void SessionSpace::Impl::Vacate(const SessionKey& key, TimeMs time, TimeMs until) {
  Entry* entry = sessions->Find(key.ref());
  if (entry == nullptr) return;
  if (entry->type() == ValueType::kTombstone) {
    if (!SpentToken::HasSession(*entry)) return EraseTombstone(key.ref(), entry);
    RemoveSpent(key, SpentToken::Read(*entry).session);
    return sessions->Erase(key.ref(), sessions->Find(key.ref()));
  }
  // Nodes differ in which ended sessions they have freed.
  if (const auto ending = EndOf(*entry, View(*entry), time)) {
    FreeSession(key.ref(), entry, *ending, time);
    EndSpentTokens(time);
    if (Entry* const left = sessions->Find(key.ref())) EraseTombstone(key.ref(), left);
    return;
  }
  sessions->WillChange(key.ref());
  const SessionView session = View(*entry);
  Namespace& ns = namespaces.At(session.ns);
  Withdraw(key, *entry, session);
  std::vector<SessionKey> spent;
  for (size_t i = 0; i < session.spent_count(); ++i) spent.push_back(session.spent_key(i));
  ReleaseShape(session, namespaces.shapes(), *ns.names);
  sessions->Erase(key.ref(), entry);
  for (const SessionKey& token : spent) {
    Entry* const left = sessions->Find(token.ref());
    CHECK(left != nullptr);
    if (until <= time) {
      sessions->Erase(token.ref(), left);
      continue;
    }
    sessions->SetDeadline(token.ref(), left, until);
    ++tombstones;
  }
}

/// Has a session forget one of its spent tokens.
void SessionSpace::Impl::RemoveSpent(const SessionKey& token, const SessionKey& session) {
  Entry* const entry = Live(session);
  const SessionView view = View(*entry);
  draft.Load(view, *namespaces.At(view.ns).names);
  for (size_t at = 0; at < draft.spent.size(); at += SessionKey::kBytes)
    if (std::string_view(draft.spent).substr(at, SessionKey::kBytes) == token.view()) {
      draft.spent.erase(at, SessionKey::kBytes);
      break;
    }
  Store(session, entry);
}

// A session that has been rotated several times since it was sent may come under a token that this
// shard has never heard of.
void SessionSpace::Impl::VacateTwins(TimeMs time, const SessionPlaceOp& op) {
  if (op.user.empty()) return;
  const Namespace& ns = namespaces.Make(op.ns);
  std::vector<SessionKey> twins;
  if (const UserIndex::User user = users->Find(ns.id, op.user); user.many != nullptr) {
    if (const SessionKey* const twin = user.many->Find(op.handle)) twins.push_back(*twin);
  }
  ForEachFew(ns, op.user, [&](const Entry&, const SessionView& session) {
    if (session.handle() == op.handle) twins.push_back(SessionKey::FromBytes(session.key));
  });
  for (const SessionKey& twin : twins) Vacate(twin, time, 0);
}

void SessionSpace::Impl::PlaceSession(TimeMs time, const SessionPlaceOp& op) {
  for (const PlacedToken& token : op.tokens) Vacate(token.key, time, 0);
  VacateTwins(time, op);
  const Namespace& ns = namespaces.Make(op.ns);
  draft.Clear();
  SessionView& head = draft.head;
  head.ns = ns.id;
  head.serial = ++serial;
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
  if (op.handle != DerivedHandle(op.key)) draft.own_handle = op.handle;
  draft.SetItems(op);
  for (const PlacedToken& token : op.tokens) draft.spent += token.key.view();
  CHECK(AddToIndex(op.key, Store(op.key, nullptr)));
  for (const PlacedToken& token : op.tokens) {
    Entry* const entry = sessions->Insert(token.key.ref(), ValueType::kTombstone, Encoding::kPlain,
                                          SpentToken::kBytes);
    SpentToken{op.key, token.nonce, token.grace_until, token.rotated_at}.Write(*entry);
  }
}

}  // namespace cloakroom
