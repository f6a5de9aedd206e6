// Reading the sessions of one user.

#include <algorithm>
#include <vector>

#include "store/sessions/session_space_impl.h"

namespace cloakroom {
namespace {

/// The order of lists: last seen first. Of sessions seen in one millisecond, the newest is first.
bool SeenLater(const UserSession& a, const UserSession& b) { return a.order() > b.order(); }

}  // namespace

UserIndex::User SessionSpace::Impl::UserOf(const Namespace& ns, std::string_view user) const {
  UserIndex::User found = users->Find(ns.id, user);
  if (found.many != nullptr && !ns.revocations.empty() &&
      ns.revocations.back().serial > found.many->made_at())
    found.many = nullptr;
  return found;
}

void SessionSpace::Impl::ForEachFew(const Namespace& ns, std::string_view user,
                                    FunctionRef<void(Entry&, const SessionView&)> visit) const {
  const std::vector<BriefPosition> places = users->Few(ns.id, user);
  // The sessions are far apart in memory. So all are prefetched before the first is read.
  if (places.size() > 1) {
    for (const BriefPosition& at : places) sessions->PrefetchBucket(at.First());
    for (const BriefPosition& at : places) sessions->PrefetchEntry(at.First());
  }
  for (const BriefPosition& at : places)
    sessions->ForEachAt(at, [&](Entry* entry) {
      if (entry->type() != ValueType::kSession) return;
      const SessionView session = View(*entry);
      if (session.ns == ns.id && session.user == user) visit(*entry, session);
    });
}

std::vector<SessionSpace::LiveSession> SessionSpace::Impl::LiveFew(const Namespace& ns,
                                                                   std::string_view user,
                                                                   TimeMs now) const {
  std::vector<LiveSession> out;
  ForEachFew(ns, user, [&](const Entry& entry, const SessionView& session) {
    const SessionKey key = SessionKey::FromBytes(session.key);
    if (Owns(key.slot()) && !EndOf(entry, session, now))
      out.push_back({{session.seen, session.serial, session.handle(), key}, &entry});
  });
  return out;
}

const Entry* SessionSpace::Impl::FindLive(const SessionKey& key, TimeMs now) const {
  const Entry* const entry = Owns(key.slot()) ? sessions->Find(key.ref()) : nullptr;
  const bool lives =
      entry != nullptr && entry->type() == ValueType::kSession && !EndOf(*entry, View(*entry), now);
  return lives ? entry : nullptr;
}

size_t SessionSpace::CountOfUser(const Namespace& ns, std::string_view user, TimeMs now) const {
  const UserIndex::User found = impl_->UserOf(ns, user);
  size_t count = 0;
  if (found.many != nullptr) {
    count = found.many->size();
    impl_->ForEachUnswept(now, [&](const Entry& /*entry*/, const SessionView& dead) {
      if (dead.ns == ns.id && dead.user == user) --count;
    });
    impl_->ForEachForeign(now, [&](const Entry& /*entry*/, const SessionView& session) {
      if (session.ns == ns.id && session.user == user) --count;
    });
    return count;
  }
  impl_->ForEachFew(ns, user, [&](const Entry& entry, const SessionView& session) {
    if (Owns(SessionKey::FromBytes(session.key).slot()) && !impl_->EndOf(entry, session, now))
      ++count;
  });
  return count;
}

std::vector<SessionSpace::LiveSession> SessionSpace::NewestOfUser(const Namespace& ns,
                                                                  std::string_view user, TimeMs now,
                                                                  const SeenSerial* after,
                                                                  size_t limit) const {
  std::vector<LiveSession> out;
  const UserIndex::User found = impl_->UserOf(ns, user);
  if (found.many != nullptr) {
    if (limit > 0)
      found.many->NewestFirst(after, [&](const UserSession& session) {
        if (const Entry* const entry = impl_->FindLive(session.key, now))
          out.push_back({session, entry});
        return out.size() < limit;
      });
    return out;
  }
  out = impl_->LiveFew(ns, user, now);
  if (after != nullptr)
    std::erase_if(out, [&](const UserSession& session) { return session.order() >= *after; });
  std::sort(out.begin(), out.end(), SeenLater);
  if (out.size() > limit) out.resize(limit);
  return out;
}

std::vector<SessionSpace::LiveSession> SessionSpace::OldestOfUser(const Namespace& ns,
                                                                  std::string_view user, TimeMs now,
                                                                  const SessionKey* except,
                                                                  size_t limit) const {
  std::vector<LiveSession> out;
  if (limit == 0) return out;
  const UserIndex::User found = impl_->UserOf(ns, user);
  const auto wanted = [&](const UserSession& session) {
    return except == nullptr || session.key != *except;
  };
  if (found.many != nullptr) {
    found.many->OldestFirst([&](const UserSession& session) {
      const Entry* const entry = wanted(session) ? impl_->FindLive(session.key, now) : nullptr;
      if (entry != nullptr) out.push_back({session, entry});
      return out.size() < limit;
    });
    return out;
  }
  out = impl_->LiveFew(ns, user, now);
  std::erase_if(out, [&](const UserSession& session) { return !wanted(session); });
  std::sort(out.begin(), out.end(),
            [](const UserSession& a, const UserSession& b) { return SeenLater(b, a); });
  if (out.size() > limit) out.resize(limit);
  return out;
}

std::optional<SessionKey> SessionSpace::FindHandle(const Namespace& ns, std::string_view user,
                                                   const SessionHandle& handle, TimeMs now) const {
  const UserIndex::User found = impl_->UserOf(ns, user);
  if (found.many != nullptr) {
    const SessionKey* const key = found.many->Find(handle);
    if (key == nullptr || impl_->FindLive(*key, now) == nullptr) return std::nullopt;
    return *key;
  }
  std::optional<SessionKey> key;
  for (const UserSession& session : impl_->LiveFew(ns, user, now))
    if (session.handle == handle) key = session.key;
  return key;
}

uint64_t SessionSpace::RevocationBytes(const Namespace& ns) const {
  return impl_->users->RevocationBytes(ns.id);
}

TimeMs SessionSpace::RevokedAt(const Namespace& ns, std::string_view user, TimeMs now) const {
  const UserIndex::User found = impl_->users->Find(ns.id, user);
  return found.revoked_at != 0 && now < found.revoked_until ? found.revoked_at : 0;
}

}  // namespace cloakroom
