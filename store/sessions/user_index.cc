#include "store/sessions/user_index.h"

#include <algorithm>
#include <cstring>
#include <memory>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/hash.h"
#include "store/sessions/many_sessions.h"

namespace cloakroom {
namespace {

constexpr uint8_t kOrderedFlag = 1;
constexpr uint8_t kRevokedFlag = 2;
constexpr size_t kRevocationBytes =
    48;  // The memory of a revocation, including its index entry and timer but excluding its key.
constexpr size_t kPointerBytes = sizeof(void*);

/// The decoded value of a user index entry.
struct Value {
  TimeMs revoked_at = 0;
  ManySessions* many = nullptr;
};

Value ReadValue(const Entry& entry) {
  std::string_view bytes = entry.value();
  const auto flags = static_cast<uint8_t>(bytes[0]);
  bytes.remove_prefix(1);
  Value value;
  if ((flags & kRevokedFlag) != 0) {
    std::memcpy(&value.revoked_at, bytes.data(), kU48);
    bytes.remove_prefix(kU48);
  }
  if ((flags & kOrderedFlag) != 0) std::memcpy(&value.many, bytes.data(), kPointerBytes);
  return value;
}

UserIndex::User ReadUser(const Entry& entry) {
  const Value value = ReadValue(entry);
  return {value.revoked_at, entry.deadline(), value.many};
}

}  // namespace

UserIndex::UserIndex(uint64_t hash_seed)
    : seed_(hash_seed),
      table_({.count_slots = false, .expires = true, .locate = &Locate, .context = &seed_}),
      refs_(&seed_) {}

UserIndex::~UserIndex() {
  while (!ordered_users_.empty() && !Drain(1 << 16, [](std::unique_ptr<ManySessions>) {})) {
  }
}

Position UserIndex::Locate(const void* seed, std::string_view key) {
  uint64_t ns = 0;
  const char* const user = GetVarint(key.data(), key.data() + key.size(), &ns);
  CHECK(user != nullptr);
  return {SlotOf({user, static_cast<size_t>(key.end() - user)}),
          HashBytes(key, *static_cast<const uint64_t*>(seed))};
}

KeyRef UserIndex::Ref(uint32_t ns, std::string_view user) const {
  key_.clear();
  AppendVarint(key_, ns);
  key_ += user;
  return {key_, {SlotOf(user), HashBytes(key_, seed_)}};
}

UserIndex::OrderedUser UserIndex::NameOf(uint32_t ns, std::string_view user) const {
  const Position position = Ref(ns, user).position;
  return {ns, position.slot, UserRefs::OrderOf(position), std::string(user)};
}

void UserIndex::Write(const KeyRef& key, Entry* entry, TimeMs revoked_at, ManySessions* many) {
  const bool was_revoked = entry != nullptr && ReadValue(*entry).revoked_at != 0;
  if (was_revoked != (revoked_at != 0)) {
    uint64_t ns = 0;
    CHECK(GetVarint(key.bytes.data(), key.bytes.data() + key.bytes.size(), &ns) != nullptr);
    if (ns >= revocation_bytes_.size()) revocation_bytes_.resize(ns + 1);
    const uint64_t bytes = kRevocationBytes + key.bytes.size();
    revocation_bytes_[ns] =
        was_revoked ? revocation_bytes_[ns] - bytes : revocation_bytes_[ns] + bytes;
  }
  if (revoked_at == 0 && many == nullptr) {
    if (entry != nullptr) table_.Erase(key, entry);
    return;
  }
  const size_t size = 1 + (revoked_at != 0 ? kU48 : 0) + (many != nullptr ? kPointerBytes : 0);
  entry = entry == nullptr ? table_.Insert(key, ValueType::kUserIndex, Encoding::kPlain, size)
                           : table_.Resize(key, entry, size);
  char* out = entry->value_data();
  *out++ = static_cast<char>((many != nullptr ? kOrderedFlag : 0) |
                             (revoked_at != 0 ? kRevokedFlag : 0));
  if (revoked_at != 0) {
    std::memcpy(out, &revoked_at, kU48);
    out += kU48;
  }
  if (many != nullptr) std::memcpy(out, &many, kPointerBytes);
}

UserIndex::User UserIndex::Find(uint32_t ns, std::string_view user) const {
  if (table_.size() == 0) [[likely]]
    return {};
  const Entry* entry = table_.Find(Ref(ns, user));
  return entry == nullptr ? User{} : ReadUser(*entry);
}

std::vector<BriefPosition> UserIndex::Few(uint32_t ns, std::string_view user) const {
  std::vector<BriefPosition> places;
  refs_.Find(Ref(ns, user).position, places);
  // Remove duplicates. Two sessions may share a truncated position, and one lookup finds both.
  std::sort(places.begin(), places.end());
  places.erase(std::unique(places.begin(), places.end()), places.end());
  return places;
}

size_t UserIndex::AddFew(uint32_t ns, std::string_view user, const SessionKey& key) {
  return refs_.Add(Ref(ns, user).position, key.position());
}

void UserIndex::RemoveFew(uint32_t ns, std::string_view user, const SessionKey& key) {
  refs_.Remove(Ref(ns, user).position, key.position());
}

bool UserIndex::Order(uint32_t ns, std::string_view user, const std::vector<UserSession>& sessions,
                      uint64_t made_at) {
  const KeyRef key = Ref(ns, user);
  Entry* const entry = table_.Find(key);
  const Value value = entry == nullptr ? Value{} : ReadValue(*entry);
  CHECK(value.many == nullptr);
  auto many = std::make_unique<ManySessions>(ordered_, histogram_bytes_, made_at);
  for (const UserSession& session : sessions)
    if (!many->Add(session)) return false;
  Write(key, entry, value.revoked_at, many.release());
  ordered_users_.insert(NameOf(ns, user));
  return true;
}

std::vector<SessionKey> UserIndex::Unorder(uint32_t ns, std::string_view user) {
  const KeyRef key = Ref(ns, user);
  Entry* const entry = table_.Find(key);
  if (entry == nullptr) return {};
  const Value value = ReadValue(*entry);
  if (value.many == nullptr || value.many->size() > kFewMax / 2) return {};
  std::vector<SessionKey> keys;
  value.many->OldestFirst({}, [&](const UserSession& session) {
    keys.push_back(session.key);
    refs_.Add(key.position, session.key.position());
    return true;
  });
  delete value.many;
  Write(key, entry, value.revoked_at, nullptr);
  ordered_users_.erase(NameOf(ns, user));
  return keys;
}

bool UserIndex::AddOrdered(uint32_t ns, std::string_view user, const UserSession& session) {
  const Entry* const entry = table_.Find(Ref(ns, user));
  CHECK(entry != nullptr);
  ManySessions* const many = ReadValue(*entry).many;
  CHECK(many != nullptr);
  return many->Add(session);
}

bool UserIndex::RemoveOrdered(uint32_t ns, std::string_view user, const SessionKey& session,
                              const SessionHandle& handle) {
  const Entry* const entry = table_.Find(Ref(ns, user));
  if (entry == nullptr) return false;
  ManySessions* const many = ReadValue(*entry).many;
  if (many == nullptr) return false;
  const SessionKey* const found = many->Find(handle);
  if (found == nullptr || *found != session) return false;
  return many->Remove(handle);
}

void UserIndex::SetTimes(uint32_t ns, std::string_view user, const SessionHandle& handle,
                         TimeMs seen, TimeMs deadline) {
  const Entry* const entry = table_.Find(Ref(ns, user));
  CHECK(entry != nullptr);
  ManySessions* const many = ReadValue(*entry).many;
  CHECK(many != nullptr);
  many->SetTimes(handle, seen, deadline);
}

void UserIndex::Recount(uint32_t ns, std::string_view user, const CountedSession& before,
                        const CountedSession& after) {
  const Entry* const entry = table_.Find(Ref(ns, user));
  CHECK(entry != nullptr);
  ManySessions* const many = ReadValue(*entry).many;
  CHECK(many != nullptr);
  many->counted().Replace(before, after);
}

void UserIndex::RecordRevoked(uint32_t ns, std::string_view user, TimeMs time, TimeMs until) {
  const KeyRef key = Ref(ns, user);
  Entry* entry = table_.Find(key);
  Write(key, entry, time, entry == nullptr ? nullptr : ReadValue(*entry).many);
  entry = table_.Find(key);
  // Never shorten the lifetime of a revocation that was recorded under an earlier policy.
  table_.SetDeadline(key, entry, std::max(entry->deadline(), until));
}

void UserIndex::Remember(uint32_t ns, std::string_view user, TimeMs time, TimeMs until) {
  if (time != 0) return RecordRevoked(ns, user, time, until);
  const KeyRef key = Ref(ns, user);
  Entry* const entry = table_.Find(key);
  if (entry == nullptr) return;
  ManySessions* const many = ReadValue(*entry).many;
  Write(key, entry, 0, many);
  if (many != nullptr) table_.SetDeadline(key, table_.Find(key), kNoDeadline);
}

std::unique_ptr<ManySessions> UserIndex::Detach(uint32_t ns, std::string_view user) {
  const KeyRef key = Ref(ns, user);
  Entry* const entry = table_.Find(key);
  if (entry == nullptr) return nullptr;
  const Value value = ReadValue(*entry);
  if (value.many == nullptr) return nullptr;
  Write(key, entry, value.revoked_at, nullptr);
  ordered_users_.erase(NameOf(ns, user));
  return std::unique_ptr<ManySessions>(value.many);
}

bool UserIndex::Sweep(TimeMs now, size_t budget) {
  return table_.FireDue(now, budget, [this](const KeyRef& key, Entry* entry) {
    const Value value = ReadValue(*entry);
    if (value.many == nullptr) return Write(key, entry, 0, nullptr);
    key_.assign(key.bytes);  // Copy the key, because Write may move the entry that holds it.
    const KeyRef same = {key_, key.position};
    Write(same, entry, 0, value.many);
    table_.SetDeadline(same, table_.Find(same), kNoDeadline);
  });
}

bool UserIndex::Compact(size_t budget) {
  const bool table = table_.Compact(budget);
  return refs_.Compact(budget) && table;
}

void UserIndex::Repack() {
  for (const auto& [ns, slot, tag, user] : ordered_users_)
    ReadValue(*table_.Find(Ref(ns, user))).many->Repack();
}

bool UserIndex::Drain(size_t budget, FunctionRef<void(std::unique_ptr<ManySessions>)> take) {
  const bool drained = table_.Drain(budget, [&](Entry* entry) {
    const Value value = ReadValue(*entry);
    if (value.many == nullptr) return;
    const RevokedUser named = ReadRevoked(*entry);
    ordered_users_.erase(NameOf(named.ns, named.user));
    take(std::unique_ptr<ManySessions>(value.many));
  });
  return drained && refs_.Drain(budget);
}

Table::Memory UserIndex::memory() const {
  Table::Memory memory = table_.memory();
  const Table::Memory refs = refs_.memory();
  memory.index_bytes += refs.index_bytes + ordered_.overhead_bytes() + histogram_bytes_;
  memory.slab_bytes += refs.slab_bytes + ordered_.page_bytes();
  memory.block_bytes += refs.block_bytes + ordered_.slab_used_bytes() + ordered_.malloc_bytes();
  memory.large_bytes += refs.large_bytes + ordered_.malloc_bytes();
  return memory;
}

UserIndex::RevokedUser UserIndex::ReadRevoked(const Entry& entry) {
  const std::string_view key = entry.key();
  uint64_t ns = 0;
  const char* const user = GetVarint(key.data(), key.data() + key.size(), &ns);
  return {static_cast<uint32_t>(ns),
          {user, static_cast<size_t>(key.end() - user)},
          ReadValue(entry).revoked_at,
          entry.deadline()};
}

void UserIndex::ForEach(
    FunctionRef<void(uint32_t ns, std::string_view user, const User& sessions)> visit) const {
  uint64_t cursor = 0;
  do {
    cursor = table_.Scan(cursor, [&](Entry& entry) {
      const RevokedUser revocation = ReadRevoked(entry);
      visit(revocation.ns, revocation.user, ReadUser(entry));
    });
  } while (cursor != 0);
}

}  // namespace cloakroom
