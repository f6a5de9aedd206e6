#include "store/sessions/session_table.h"

#include <fmt/format.h>

#include <algorithm>

#include "store/base/check.h"
#include "store/base/format.h"
#include "store/base/inject_bug.h"
#include "store/sessions/value/session_draft.h"
#include "store/table/access_clock.h"

namespace cloakroom {
namespace {

Position LocateSession(const void*, std::string_view key) {
  return SessionKey::FromBytes(key).position();
}

std::unique_ptr<Table> MakeSessionTable(CompressedValues* compressed) {
  Table::Options options;
  options.locate = &LocateSession;
  options.compressed = compressed;
  return std::make_unique<Table>(options);
}

PlacedToken PlacedTokenOf(const SessionKey& key, const RotatedToken& rotated) {
  return {.key = key,
          .nonce = rotated.nonce,
          .grace_until = rotated.grace_until,
          .rotated_at = rotated.rotated_at};
}

}  // namespace

std::optional<SessionEnding> EndingOf(const Namespaces& namespaces, const Entry& entry,
                                      const SessionView& session, TimeMs now, uint64_t serial_max) {
  const Namespace& ns = namespaces.At(session.ns);
  const Revocation* const revocation = ns.Covering(session.user, session.serial);
  const TimeMs deadline = entry.deadline();
  // A session ends by expiry or by revocation, whichever happened first.
  if (revocation != nullptr && revocation->time < deadline && revocation->serial <= serial_max)
    return SessionEnding{SessionEnd::kRevoked, revocation->tombstone_until, revocation->cause,
                         revocation->time,     revocation->serial,          revocation->by};
  if (now < deadline) [[likely]]
    return std::nullopt;
  const bool was_idle = deadline == session.deadline() && deadline != session.abs();
  return SessionEnding{SessionEnd::kExpired, deadline + namespaces.TombstoneAt(ns, deadline),
                       was_idle ? EndCause::kIdle : EndCause::kAbsolute, deadline};
}

SessionTable::SessionTable(uint64_t hash_seed, CompressedValues* compressed)
    : seed_(hash_seed),
      compressed_(compressed),
      table_(MakeSessionTable(compressed)),
      namespaces_(hash_seed) {}

SessionTable::Flushed SessionTable::Flush() {
  tombstones_ = 0;
  history_cuts_ = {};
  departing_.clear();
  return {std::exchange(table_, MakeSessionTable(compressed_)), namespaces_.Flush(),
          std::exchange(history_, std::make_unique<SessionHistory>(seed_))};
}

// Token lookup

SessionTable::Found SessionTable::Find(const SessionKey& token, TimeMs now) const {
  Found found;
  const Entry* entry = table_->Find(token.ref());
  if (entry == nullptr) return found;
  found.key = token;
  RotatedToken rotated;
  const bool is_session = entry->type() == ValueType::kSession;
  if (!is_session) {
    if (!RotatedToken::HasSession(*entry)) {
      if (entry->LiveAt(now)) found.state = TokenState::kEnded;
      if (entry->LiveAt(now) && entry->value_size() > 0) FollowRotated(*entry, now, found);
      return found;
    }
    rotated = RotatedToken::Read(*entry);
    found.key = rotated.session;
    entry = At(found.key);
  }
  found.view = View(*entry);
  if (const auto ending = EndOf(*entry, found.view, now)) {
    if (now < ending->tombstone_until) found.state = TokenState::kEnded;
    return found;
  }
  found.entry = entry;
  found.state = is_session || now < rotated.grace_until ? TokenState::kLive : TokenState::kRotated;
  found.old_token = !is_session && found.state == TokenState::kLive;
  found.nonce = rotated.nonce;
  return found;
}

/// Resolves a rotated token that its session does not list, because the session changed shards.
void SessionTable::FollowRotated(const Entry& entry, TimeMs now, Found& found) const {
  const RotatedToken rotated = RotatedToken::Read(entry);
  const Found session = Find(rotated.session, now);
  if (session.entry == nullptr) {
    found.elsewhere = rotated.session;
    found.reused_elsewhere = now >= rotated.grace_until;
    return;
  }
  found = session;
  found.nonce = rotated.nonce;
  // A token rotated before the last login or logout is invalid. That change could not end the
  // token's grace period, because the session does not list the token.
  found.old_token = now < rotated.grace_until && session.state == TokenState::kLive &&
                    rotated.rotated_at >= session.view.login_changed_at();
  if (!found.old_token) found.state = TokenState::kRotated;
}

std::optional<RotatedToken> SessionTable::RotatedTokenAt(const SessionKey& key, TimeMs now) const {
  const Entry* const entry = table_->Find(key.ref());
  if (entry == nullptr || entry->type() != ValueType::kTombstone || entry->value_size() == 0 ||
      !entry->LiveAt(now))
    return std::nullopt;
  return RotatedToken::Read(*entry);
}

const Entry* SessionTable::FindLive(const SessionKey& key, TimeMs now) const {
  const Entry* const entry = Owns(key.slot()) ? table_->Find(key.ref()) : nullptr;
  const bool lives =
      entry != nullptr && entry->type() == ValueType::kSession && !EndOf(*entry, View(*entry), now);
  return lives ? entry : nullptr;
}

void SessionTable::RecordRemoteReuse(const SessionKey& session, std::string_view only_ns) const {
  // The list of reused tokens can be capped, because the first entries already expose an attacker.
  constexpr size_t kRecordedMax = 1000;
  if (reused_elsewhere_.size() < kRecordedMax && only_ns != kNoNamespace)
    reused_elsewhere_.insert({session, std::string(only_ns)});
}

std::set<SessionTable::Reuse> SessionTable::TakeReusedElsewhere() const {
  return std::exchange(reused_elsewhere_, {});
}

bool SessionTable::FitsLogout(const SessionMergeOp& merge) const {
  constexpr uint64_t kLogoutBytes = 256;
  const Entry& entry = *At(merge.key);
  const SessionView session = View(entry);
  SessionDraft draft;
  draft.Load(session, *NamespaceOf(session).names);
  draft.SetItems(merge);
  return !session.anonymous() && draft.CountedBytes() <= BytesOf(entry) + kLogoutBytes;
}

TimeMs SessionTable::LastUse(const Entry& entry, const SessionView& session, TimeMs now) {
  // The session has not been used since it was created or loaded.
  if (entry.clock() == 0) return session.last_seen();
  constexpr TimeMs kSecond = 1000;
  const TimeMs second = now / kSecond - AccessClock::IdleSeconds(entry, now);
  return std::max(session.last_seen(), second * kSecond + kSecond - 1);
}

bool SessionTable::IsOutgoing(const SessionView& session, TimeMs now) const {
  if (session.rotated_count() == 0) return false;
  const SessionNonce nonce = Find(session.rotated_key(session.rotated_count() - 1), now).nonce;
  return nonce.chosen() ? nonce.leaves()
                        : nonce.slot() != SessionKey::FromBytes(session.key).slot();
}

size_t SessionTable::SavedBytes(const SessionKey& key) const {
  const Entry* const entry = table_->Find(key.ref());
  return entry == nullptr ? 0 : entry->plain_size() - entry->value_size();
}

// Slot ownership

void SessionTable::SetOwnSlots(const SlotSet* own, const SlotSet* held) {
  own_slots_ = own;
  held_slots_ = held;
}

bool SessionTable::IsOpen(uint32_t slot) const {
  return Owns(slot) && (own_slots_ == nullptr || !(*held_slots_)[slot]);
}

std::optional<uint16_t> SessionTable::OpenSlot(uint16_t wanted, RandomBits random) const {
  // Random probing almost always finds an open slot, because only a new or departing shard has few.
  constexpr int kTriesMax = 1000;
  for (int tries = 0; tries < kTriesMax && !IsOpen(wanted); ++tries)
    wanted = static_cast<uint16_t>(random() % kSlotCount);
  for (uint32_t slot = 0; slot < kSlotCount && !IsOpen(wanted); ++slot)
    wanted = static_cast<uint16_t>(slot);
  return IsOpen(wanted) ? std::optional(wanted) : std::nullopt;
}

// Scanning sessions

uint64_t SessionTable::Scan(uint64_t cursor, TimeMs now, VisitSession visit) const {
  const auto take = [&](const Entry& entry) {
    if (entry.type() != ValueType::kSession) return;
    const SessionView view = View(entry);
    if (!EndOf(entry, view, now)) visit(entry, view);
  };
  if (own_slots_ == nullptr) return table_->Scan(cursor, take);
  return table_->ScanSlots(*own_slots_, false, seed_, cursor, take);
}

uint64_t SessionTable::ScanSlots(const SlotSet& slots, uint64_t cursor,
                                 FunctionRef<void(const SessionKey& key)> visit) const {
  return table_->ScanSlots(slots, false, seed_, cursor,
                           [&visit](Entry& entry) { visit(SessionKey::FromBytes(entry.key())); });
}

void SessionTable::ForEachEntry(FunctionRef<void(const Entry&)> visit) const {
  uint64_t cursor = 0;
  do {
    cursor = table_->Scan(cursor, [&](const Entry& entry) { visit(entry); });
  } while (cursor != 0);
}

// Exporting sessions for slot migration

bool SessionTable::PlaceOf(const SessionKey& key, TimeMs now, const SlotSet& slots,
                           Placed& out) const {
  using Form = SessionPlaceOp::Form;
  out.op = {};
  out.op.key = key;
  const Entry* const entry = table_->Find(key.ref());
  if (entry == nullptr) return true;
  const Entry* session = entry;
  RotatedToken rotated;
  if (entry->type() == ValueType::kTombstone) {
    if (entry->value_size() > 0) rotated = RotatedToken::Read(*entry);
    if (!RotatedToken::HasSession(*entry)) {
      if (!entry->LiveAt(now)) return true;
      out.op.until = entry->deadline();
      out.op.form = entry->value_size() > 0 ? Form::kRotated : Form::kEnded;
      if (entry->value_size() > 0) out.op.rotated = PlacedTokenOf(rotated.session, rotated);
      return true;
    }
    session = At(rotated.session);
  }
  const SessionView view = View(*session);
  if (const auto ending = EndOf(*session, view, now)) {
    if (now >= ending->tombstone_until) return true;
    out.op.form = Form::kEnded;
    out.op.until = ending->tombstone_until;
  } else if (session != entry) {
    if (slots[rotated.session.slot()]) return false;
    out.op.form = Form::kRotated;
    out.op.until = std::max(OrphanDeadline(view, now), rotated.grace_until);
    // The key of a session that is moving between shards is temporary. Refer to its last token
    // instead, which resolves to the session whether or not the move succeeds.
    const SessionKey last = view.rotated_key(view.rotated_count() - 1);
    const SessionNonce nonce = RotatedTokenAt(last, now)->nonce;
    const bool is_parked = nonce.chosen() ? nonce.leaves() : nonce.slot() != rotated.session.slot();
    out.op.rotated = PlacedTokenOf(is_parked && last != key ? last : rotated.session, rotated);
  } else {
    out.op.form = Form::kSession;
    PlaceOfSession(view, slots, out);
  }
  return true;
}

void SessionTable::PlaceOfSession(const SessionView& view, const SlotSet& slots,
                                  Placed& out) const {
  const Namespace& ns = NamespaceOf(view);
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
  out.op.logged_out = view.logged_out;
  out.op.by_put = (view.flags & SessionView::kByPut) != 0;
  // ForEachMeta and ForEachField decode into a temporary buffer, so the values are copied.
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
  for (size_t i = 0; i < view.rotated_count(); ++i) {
    const SessionKey token = view.rotated_key(i);
    if (!slots[token.slot()]) continue;
    const Entry* const rotated = table_->Find(token.ref());
    CHECK(rotated != nullptr);
    out.parts.tokens.push_back(PlacedTokenOf(token, RotatedToken::Read(*rotated)));
  }
  // Only the newest rotated token may repeat its rotation, so the right does not pass to another.
  out.op.awaits_use = view.awaits_use && slots[view.rotated_key(view.rotated_count() - 1).slot()] &&
                      !InjectBug(Bug::kMoveForgetsRepeat);
  out.op.meta = out.parts.meta;
  out.op.fields = out.parts.fields;
  out.op.tokens = out.parts.tokens;
}

// Tombstones and rotated tokens

void SessionTable::AddRotated(const SessionKey& key, const RotatedToken& rotated) {
  rotated.Write(
      *table_->Insert(key.ref(), ValueType::kTombstone, Encoding::kPlain, RotatedToken::kBytes));
  RecordRotated(rotated);
}

void SessionTable::AddEnded(std::string_view record) {
  const EndedSession added = ViewEnded(record);
  RecordStoreFeature();
  history_->Add(record, HistoryMaxOf(added.ns));
}

void SessionTable::RecordRotated(const RotatedToken& rotated) {
  if (!rotated.nonce.chosen()) return;
  RecordStoreFeature();
  if (rotated.nonce.leaves()) departing_.insert(rotated.session);
}

void SessionTable::AddTombstone(const SessionKey& key, TimeMs until, const RotatedToken* rotated) {
  Entry* const entry = table_->Insert(key.ref(), ValueType::kTombstone, Encoding::kPlain,
                                      rotated != nullptr ? RotatedToken::kBytes : 0);
  if (rotated != nullptr) rotated->Write(*entry);
  if (rotated != nullptr && rotated->nonce.chosen()) RecordStoreFeature();
  table_->SetDeadline(key.ref(), entry, until);
  ++tombstones_;
}

void SessionTable::LeaveTombstone(const SessionKey& key, Entry* entry, TimeMs until, TimeMs now) {
  if (until <= now) return table_->Erase(key.ref(), entry);
  table_->WillReplace(key.ref(), *entry);
  entry = table_->Resize(key.ref(), entry, 0);
  entry->set_type(ValueType::kTombstone, Encoding::kPlain);
  table_->SetDeadline(key.ref(), entry, until);
  ++tombstones_;
}

void SessionTable::OrphanRotated(const SessionKey& key, TimeMs until, TimeMs now) {
  Entry* const entry = table_->Find(key.ref());
  CHECK(entry != nullptr);
  if (until <= now) return table_->Erase(key.ref(), entry);
  table_->SetDeadline(key.ref(), entry, until);
  ++tombstones_;
}

void SessionTable::EraseTombstone(const KeyRef& key, Entry* entry) {
  CHECK(entry->type() == ValueType::kTombstone && !RotatedToken::HasSession(*entry));
  CHECK(tombstones_ > 0);
  --tombstones_;
  table_->Erase(key, entry);
}

void SessionTable::EndRotatedTokens(TimeMs now) {
  for (const auto& [key, until] : ended_rotated_) {
    Entry* entry = table_->Find(key.ref());
    CHECK(entry != nullptr && entry->type() == ValueType::kTombstone);
    if (until <= now) {
      table_->Erase(key.ref(), entry);
      continue;
    }
    entry = table_->Resize(key.ref(), entry, 0);
    table_->SetDeadline(key.ref(), entry, until);
    ++tombstones_;
  }
  ended_rotated_.clear();
}

size_t SessionTable::TombstoneBytes() const {
  constexpr size_t kBytesEach = 64;  // memory per tombstone, including its index entry and timer
  return tombstones_ * kBytesEach;
}

void SessionTable::AddInconsistencies(std::vector<std::string>& wrong) const {
  size_t tombstones = 0;
  ForEachEntry([&](const Entry& entry) {
    if (entry.type() == ValueType::kTombstone && !RotatedToken::HasSession(entry)) ++tombstones;
    if (entry.type() != ValueType::kSession) return;
    const SessionKey key = SessionKey::FromBytes(entry.key());
    const SessionView view = View(entry);
    for (size_t i = 0; i < view.rotated_count(); ++i) {
      const Entry* const rotated = table_->Find(view.rotated_key(i).ref());
      if (rotated == nullptr || rotated->value_size() == 0 ||
          RotatedToken::Read(*rotated).session != key)
        wrong.push_back("a rotated token does not name its session: " + HexText(key.view()));
    }
  });
  if (tombstones_ != tombstones)
    wrong.push_back(fmt::format("tombstones {} ({})", tombstones_, tombstones));
}

}  // namespace cloakroom
