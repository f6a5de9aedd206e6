#include "store/sessions/user_sessions.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <span>

#include "store/base/check.h"
#include "store/base/format.h"
#include "store/sessions/value/session_draft.h"

namespace cloakroom {
namespace {

/// Sorts sessions by last use, most recent first. Ties go to the newer session.
bool SeenLater(const UserSession& a, const UserSession& b) { return a.order() > b.order(); }

UserSession Indexed(const Entry& entry, const SessionView& session) {
  return {session.seen, session.serial, session.handle(), SessionKey::FromBytes(session.key),
          entry.deadline()};
}

}  // namespace

UserSessions::UserSessions(SessionTable& sessions)
    : sessions_(sessions), index_(std::make_unique<UserIndex>(sessions.hash_seed())) {}

// Reading a user's sessions

const ManySessions* UserSessions::ManyOf(const Namespace& ns, std::string_view user) const {
  const ManySessions* const many = index_->Find(ns.id, user).many;
  const bool covered =
      many != nullptr && !ns.revocations.empty() && ns.revocations.back().serial > many->made_at();
  return covered ? nullptr : many;
}

void UserSessions::ForEachFew(const Namespace& ns, std::string_view user,
                              SessionTable::VisitSession visit) const {
  const std::vector<BriefPosition> places = index_->Few(ns.id, user);
  // A user's sessions are scattered in memory, so prefetch them all before reading the first.
  if (places.size() > 1) {
    for (const BriefPosition& at : places) sessions_.table().PrefetchBucket(at.First());
    for (const BriefPosition& at : places) sessions_.table().PrefetchEntry(at.First());
  }
  for (const BriefPosition& at : places)
    sessions_.table().ForEachAt(at, [&](Entry* entry) {
      if (entry->type() != ValueType::kSession) return;
      const SessionView session = sessions_.View(*entry);
      if (session.ns == ns.id && session.user == user) visit(*entry, session);
    });
}

std::vector<UserSessions::LiveSession> UserSessions::LiveFew(const Namespace& ns,
                                                             std::string_view user,
                                                             TimeMs now) const {
  std::vector<LiveSession> out;
  ForEachFew(ns, user, [&](const Entry& entry, const SessionView& session) {
    const SessionKey key = SessionKey::FromBytes(session.key);
    if (sessions_.Owns(key.slot()) && !sessions_.EndOf(entry, session, now))
      out.push_back({Indexed(entry, session), &entry});
  });
  return out;
}

SessionFilter UserSessions::LiveFilter(const Namespace& ns, std::string_view user,
                                       TimeMs now) const {
  const bool owns_all = ns.scattered == 0 && sessions_.Owns(SlotOf(user));
  return {now, owns_all ? nullptr : sessions_.own_slots()};
}

size_t UserSessions::Count(const Namespace& ns, std::string_view user, TimeMs now) const {
  if (const ManySessions* const many = ManyOf(ns, user))
    return many->Count(LiveFilter(ns, user, now));
  size_t count = 0;
  ForEachFew(ns, user, [&](const Entry& entry, const SessionView& session) {
    if (sessions_.Owns(SessionKey::FromBytes(session.key).slot()) &&
        !sessions_.EndOf(entry, session, now))
      ++count;
  });
  return count;
}

std::vector<UserSessions::LiveSession> UserSessions::Newest(const Namespace& ns,
                                                            std::string_view user, TimeMs now,
                                                            const SeenSerial* after,
                                                            size_t limit) const {
  std::vector<LiveSession> out;
  const ManySessions* const many = ManyOf(ns, user);
  if (many != nullptr) {
    if (limit > 0)
      many->NewestFirst(after, LiveFilter(ns, user, now), [&](const UserSession& session) {
        out.push_back({session, sessions_.At(session.key)});
        return out.size() < limit;
      });
    return out;
  }
  out = LiveFew(ns, user, now);
  if (after != nullptr)
    std::erase_if(out, [&](const UserSession& session) { return session.order() >= *after; });
  std::sort(out.begin(), out.end(), SeenLater);
  if (out.size() > limit) out.resize(limit);
  return out;
}

std::vector<UserSessions::LiveSession> UserSessions::Oldest(const Namespace& ns,
                                                            std::string_view user, TimeMs now,
                                                            const SessionKey* except,
                                                            size_t limit) const {
  std::vector<LiveSession> out;
  if (limit == 0) return out;
  const ManySessions* const many = ManyOf(ns, user);
  const auto wanted = [&](const UserSession& session) {
    return except == nullptr || session.key != *except;
  };
  if (many != nullptr) {
    many->OldestFirst(LiveFilter(ns, user, now), [&](const UserSession& session) {
      if (wanted(session)) out.push_back({session, sessions_.At(session.key)});
      return out.size() < limit;
    });
    return out;
  }
  out = LiveFew(ns, user, now);
  std::erase_if(out, [&](const UserSession& session) { return !wanted(session); });
  std::sort(out.begin(), out.end(),
            [](const UserSession& a, const UserSession& b) { return SeenLater(b, a); });
  if (out.size() > limit) out.resize(limit);
  return out;
}

std::optional<SessionKey> UserSessions::FindHandle(const Namespace& ns, std::string_view user,
                                                   const SessionHandle& handle, TimeMs now) const {
  const ManySessions* const many = ManyOf(ns, user);
  if (many != nullptr) {
    const SessionKey* const key = many->Find(handle);
    if (key == nullptr || sessions_.FindLive(*key, now) == nullptr) return std::nullopt;
    return *key;
  }
  std::optional<SessionKey> key;
  for (const UserSession& session : LiveFew(ns, user, now))
    if (session.handle == handle) key = session.key;
  return key;
}

std::vector<SessionKey> UserSessions::KeysOfHandle(const Namespace& ns, std::string_view user,
                                                   const SessionHandle& handle) const {
  std::vector<SessionKey> keys;
  if (const ManySessions* const many = index_->Find(ns.id, user).many)
    if (const SessionKey* const key = many->Find(handle)) keys.push_back(*key);
  ForEachFew(ns, user, [&](const Entry&, const SessionView& session) {
    if (session.handle() == handle) keys.push_back(SessionKey::FromBytes(session.key));
  });
  return keys;
}

std::set<SessionKey> UserSessions::DeadOf(const Namespace& ns, std::string_view user,
                                          TimeMs now) const {
  std::set<SessionKey> dead;
  const auto take = [&](const Entry& entry, const SessionView& session) {
    if (session.ns == ns.id && session.user == user && sessions_.EndOf(entry, session, now))
      dead.insert(SessionKey::FromBytes(session.key));
  };
  const auto take_key = [&](const SessionKey& key) {
    const Entry* const entry = sessions_.table().Find(key.ref());
    if (entry != nullptr && entry->type() == ValueType::kSession)
      take(*entry, sessions_.View(*entry));
  };
  // Returns true if this index yields enough history records to displace those of older indexes.
  const auto take_newest = [&](const ManySessions& many) {
    // Take one extra session, which becomes the gap marker in the history.
    const size_t count = sessions_.PolicyOf(&ns).history_max + 1;
    if (many.size() == 0) return false;
    // The sessions in a detached index were revoked together, except in the small indexes that
    // OrderMany builds.
    if (many.made_at() == 0) {
      many.LastExpired(kDeadlineMax, many.size(), take_key);
      return false;
    }
    const Revocation* const revocation = ns.Covering(user, many.Any().serial);
    if (revocation != nullptr && many.LastRevoked(revocation->time, count, take_key) == count)
      return true;
    many.LastExpired(revocation != nullptr ? revocation->time : now, count, take_key);
    return false;
  };
  ForEachFew(ns, user, take);
  sessions_.history_cuts().ForEachExempt(take_key);
  if (const ManySessions* const many = index_->Find(ns.id, user).many) take_newest(*many);
  for (auto aside = set_aside_.rbegin(); aside != set_aside_.rend(); ++aside)
    if (aside->ns == ns.id && aside->user == user && take_newest(*aside->sessions)) break;
  return dead;
}

bool UserSessions::HasOrdered(const Namespace& ns, std::string_view user) const {
  return index_->Find(ns.id, user).many != nullptr ||
         std::ranges::any_of(set_aside_, [&](const Detached& aside) {
           return aside.ns == ns.id && aside.user == user;
         });
}

TimeMs UserSessions::RevokedAt(const Namespace& ns, std::string_view user, TimeMs now) const {
  const UserIndex::User found = index_->Find(ns.id, user);
  return found.revoked_at != 0 && now < found.revoked_until ? found.revoked_at : 0;
}

uint64_t UserSessions::ScanRevoked(const SlotSet& slots, uint64_t cursor, TimeMs now,
                                   FunctionRef<void(const UserRevokedOp& revoked)> visit) const {
  return index_->ScanSlots(slots, cursor, [&](const Entry& entry) {
    const UserIndex::RevokedUser revocation = UserIndex::ReadRevoked(entry);
    if (revocation.revoked_at == 0 || !entry.LiveAt(now)) return;
    const Namespace& ns = sessions_.namespaces().At(revocation.ns);
    visit({.ns = ns.name,
           .user = revocation.user,
           .at = revocation.revoked_at,
           .until = revocation.revoked_until});
  });
}

UserRevokedOp UserSessions::RevocationOf(const Namespace& ns, std::string_view user,
                                         TimeMs now) const {
  const TimeMs at = RevokedAt(ns, user, now);
  return {.ns = ns.name,
          .user = user,
          .at = at,
          .until = at == 0 ? 0 : index_->Find(ns.id, user).revoked_until};
}

// Updating the user index

bool UserSessions::Add(const SessionKey& key, Entry& entry, const SessionView& session) {
  const Namespace& ns = sessions_.NamespaceOf(session);
  if (index_->Find(ns.id, session.user).many != nullptr && ManyOf(ns, session.user) == nullptr)
    set_aside_.push_back(
        {ns.id, std::string(session.user), 0, index_->Detach(ns.id, session.user)});

  const bool ordered = index_->Find(ns.id, session.user).many != nullptr;
  StoreOrdered(entry, ordered);
  if (ordered) {
    index_->Recount(ns.id, session.user, {}, sessions_.Counted(entry, session));
    return index_->AddOrdered(ns.id, session.user, Indexed(entry, session));
  }
  return index_->AddFew(ns.id, session.user, key) <= UserIndex::kFewMax ||
         OrderMany(ns, session.user);
}

bool UserSessions::OrderMany(const Namespace& ns, std::string_view user) {
  std::vector<UserSession> living;
  std::vector<UserSession> covered;
  std::vector<CountedSession> counted;
  ForEachFew(ns, user, [&](const Entry& entry, const SessionView& session) {
    const UserSession found = Indexed(entry, session);
    if (sessions_.Covered(session)) return covered.push_back(found);
    living.push_back(found);
    counted.push_back(sessions_.Counted(entry, session));
  });
  if (living.size() <= UserIndex::kFewMax) return true;
  for (const auto* const part : {&covered, &living})
    for (const UserSession& session : *part) {
      index_->RemoveFew(ns.id, user, session.key);
      StoreOrdered(*sessions_.At(session.key), true);
    }
  // Move revoked sessions to a detached index, where history queries find them. Duplicate handles
  // are skipped, because the history has one record per handle.
  if (!covered.empty()) {
    CHECK(index_->Order(ns.id, user, {}, 0));
    for (const UserSession& session : covered) (void)index_->AddOrdered(ns.id, user, session);
    set_aside_.push_back({ns.id, std::string(user), 0, index_->Detach(ns.id, user)});
  }
  if (!index_->Order(ns.id, user, living, sessions_.serial())) return false;
  for (const CountedSession& each : counted) index_->Recount(ns.id, user, {}, each);
  return true;
}

void UserSessions::Remove(const SessionKey& key, const SessionView& session,
                          const CountedSession& counted) {
  if ((session.flags & SessionView::kOrdered) == 0) {
    index_->RemoveFew(session.ns, session.user, key);
  } else if (index_->RemoveOrdered(session.ns, session.user, key, session.handle())) {
    index_->Recount(session.ns, session.user, counted, {});
    for (const SessionKey& other : index_->Unorder(session.ns, session.user))
      StoreOrdered(*sessions_.At(other), false);
  }
}

// Freeing revoked sessions

ManySessions& UserSessions::SetAside(Namespace& ns, std::string_view user,
                                     const Revocation& revocation) {
  ns.user_revocations[std::string(user)].push_back(revocation);
  set_aside_.push_back({ns.id, std::string(user), revocation.serial, index_->Detach(ns.id, user)});
  return *set_aside_.back().sessions;
}

bool UserSessions::SweepSetAside(size_t& budget,
                                 FunctionRef<void(const SessionKey&, Entry*)> release) {
  constexpr size_t kUnitsEach = 4;  // Freeing a session costs as much as erasing this many entries.
  while (!set_aside_.empty()) {
    Detached& aside = set_aside_.front();
    while (aside.sessions->size() > 0) {
      if (budget == 0) return false;
      // The sessions are scattered in memory, so prefetch them in small batches.
      std::array<SessionKey, 8> keys;
      const size_t affordable = (budget + kUnitsEach - 1) / kUnitsEach;
      const size_t count = std::min({keys.size(), affordable, aside.sessions->size()});
      const std::span<SessionKey> taken(keys.data(), count);
      for (SessionKey& key : taken) {
        key = aside.sessions->TakeAny();
        sessions_.PrefetchBucket(key);
      }
      for (const SessionKey& key : taken) sessions_.PrefetchEntry(key);
      for (const SessionKey& key : taken) {
        Entry* const entry = sessions_.table().Find(key.ref());
        if (entry != nullptr && entry->type() == ValueType::kSession) release(key, entry);
      }
      budget -= std::min(budget, count * kUnitsEach);
    }
    if (aside.serial != 0) {
      auto& revocations = sessions_.namespaces().At(aside.ns).user_revocations;
      const auto it = revocations.find(aside.user);
      CHECK(it != revocations.end());
      std::erase_if(it->second, [&](const Revocation& revocation) {
        return revocation.serial == aside.serial;
      });
      if (it->second.empty()) revocations.erase(it);
    }
    set_aside_.pop_front();
  }
  return true;
}

size_t UserSessions::SetAsideBytes() const {
  size_t bytes = 0;
  for (const Detached& aside : set_aside_) bytes += aside.sessions->memory_bytes();
  return bytes;
}

UserSessions::Flushed UserSessions::Flush() {
  return {std::exchange(index_, std::make_unique<UserIndex>(sessions_.hash_seed())),
          std::exchange(set_aside_, {})};
}

bool UserSessions::Flushed::Drain(size_t budget) {
  const bool drained = index->Drain(budget, [&](std::unique_ptr<ManySessions> many) {
    set_aside.push_back({0, {}, 0, std::move(many)});
  });
  if (!drained) return false;
  for (; !set_aside.empty(); --budget) {
    if (budget == 0) return false;
    if (set_aside.front().sessions->size() == 0)
      set_aside.pop_front();
    else
      (void)set_aside.front().sessions->TakeAny();
  }
  return true;
}

// Consistency checks

std::set<std::pair<uint32_t, std::string>> UserSessions::Owners() const {
  std::set<std::pair<uint32_t, std::string>> owners;
  sessions_.ForEachEntry([&](const Entry& entry) {
    if (entry.type() != ValueType::kSession) return;
    const SessionView session = sessions_.View(entry);
    if (!session.anonymous()) owners.emplace(session.ns, session.user);
  });
  return owners;
}

void UserSessions::Describe(TimeMs now, FunctionRef<void(std::string_view line)> emit) const {
  index_->ForEach([&](uint32_t ns_id, std::string_view user, const UserIndex::User& known) {
    const Namespace& ns = sessions_.namespaces().At(ns_id);
    const TimeMs revoked = RevokedAt(ns, user, now);
    if (revoked != 0)
      emit(fmt::format("revocation ns={} user={} at {} until {}", HexText(ns.name), HexText(user),
                       revoked, known.revoked_until));
  });
  for (const auto& [ns_id, user] : Owners()) {
    const Namespace& ns = sessions_.namespaces().At(ns_id);
    for (const UserSession& session : Newest(ns, user, now, nullptr, SIZE_MAX))
      emit(fmt::format("indexed ns={} user={} seen={} handle={} key={}", HexText(ns.name),
                       HexText(user), session.seen, HexText(session.handle.view()),
                       HexText(session.key.view())));
  }
}

void UserSessions::AddInconsistencies(std::vector<std::string>& wrong) const {
  std::map<const ManySessions*, uint64_t> bytes_of_many;
  size_t few = 0;
  std::map<std::pair<uint32_t, std::string>, std::set<SessionKey>> of_user;
  sessions_.ForEachEntry([&](const Entry& entry) {
    if (entry.type() != ValueType::kSession) return;
    const SessionKey key = SessionKey::FromBytes(entry.key());
    const SessionView view = sessions_.View(entry);
    if (view.anonymous()) return;
    if ((view.flags & SessionView::kOrdered) == 0) ++few;
    if (sessions_.Covered(view)) return;
    of_user[{view.ns, std::string(view.user)}].insert(key);
    const Namespace& ns = sessions_.NamespaceOf(view);
    const ManySessions* const many = ManyOf(ns, view.user);
    const bool ordered = many != nullptr;
    if (ordered) {
      SessionDraft draft;
      draft.Load(view, *ns.names);
      bytes_of_many[many] += draft.CountedBytes();
    }
    const bool flagged = (view.flags & SessionView::kOrdered) != 0;
    if (ordered != flagged) wrong.push_back("ordered or not: " + HexText(key.view()));
  });
  for (const auto& [many, bytes] : bytes_of_many)
    if (many->counted().total().bytes != bytes)
      wrong.push_back(
          fmt::format("bytes of a user's sessions {} ({})", many->counted().total().bytes, bytes));
  const auto check = [&](uint32_t ns_id, std::string_view user, const SessionKey& key) {
    const Entry* const entry = sessions_.table().Find(key.ref());
    if (entry == nullptr || entry->type() != ValueType::kSession)
      wrong.push_back("indexed, but no session: " + HexText(key.view()));
    else if (of_user[{ns_id, std::string(user)}].erase(key) == 0 &&
             !sessions_.Covered(sessions_.View(*entry)))
      wrong.push_back("indexed twice, or under another user: " + HexText(key.view()));
  };
  index_->ForEach([&](uint32_t ns_id, std::string_view user, const UserIndex::User&) {
    const ManySessions* const many = ManyOf(sessions_.namespaces().At(ns_id), user);
    if (many == nullptr) return;
    many->OldestFirst({}, [&](const UserSession& session) {
      const Entry* const entry = sessions_.table().Find(session.key.ref());
      if (entry != nullptr && entry->type() == ValueType::kSession &&
          (sessions_.View(*entry).seen != session.seen || entry->deadline() != session.deadline ||
           sessions_.View(*entry).serial != session.serial))
        wrong.push_back("out of order: " + HexText(session.key.view()));
      check(ns_id, user, session.key);
      return true;
    });
  });
  for (const auto& [ns_id, user] : Owners())
    ForEachFew(sessions_.namespaces().At(ns_id), user,
               [&, ns_id = ns_id, &user = user](const Entry&, const SessionView& session) {
                 if ((session.flags & SessionView::kOrdered) == 0)
                   check(ns_id, user, SessionKey::FromBytes(session.key));
               });
  if (index_->few() != few)
    wrong.push_back(fmt::format("{} places of few sessions, but {} of those", index_->few(), few));
  for (const auto& [user, keys] : of_user)
    for (const SessionKey& key : keys)
      wrong.push_back(fmt::format("not indexed: {} of {}", HexText(key.view()), user.second));
}

}  // namespace cloakroom
