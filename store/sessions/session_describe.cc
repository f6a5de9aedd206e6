#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string>

#include "store/base/format.h"
#include "store/sessions/session_space_impl.h"

namespace cloakroom {
namespace {

std::string SessionLine(const SessionKey& key, const Entry& entry, const SessionView& view,
                        const Namespace& ns) {
  std::string line = fmt::format(
      "session {} serial={} ns={} user={} handle={} created={} seen={} auth_at={} idle={} "
      "abs_start={} "
      "abs={} version={} by_put={} deadline={} forgotten={} spent={} meta",
      HexText(key.view()), view.serial, HexText(ns.name), HexText(view.user),
      HexText(view.handle().view()), view.created, view.seen, view.auth_at, view.idle_ms,
      view.abs_start, view.abs_ms, view.version, view.flags & SessionView::kByPut, entry.deadline(),
      view.forgotten, HexText(view.spent));
  ForEachMeta(view, *ns.names, [&](const SessionItem& item) {
    line += fmt::format(" {}={}", HexText(item.name), HexText(item.value));
  });
  line += " fields";
  ForEachField(view, *ns.names, [&](const SessionItem& item) {
    line += fmt::format(" {}@{}{}", HexText(item.name), item.version,
                        item.deleted ? std::string(" gone") : "=" + HexText(item.value));
  });
  return line;
}

}  // namespace

void SessionSpace::ForEachEntry(FunctionRef<void(const Entry&)> visit) const {
  uint64_t cursor = 0;
  do {
    cursor = impl_->sessions->Scan(cursor, [&](const Entry& entry) { visit(entry); });
  } while (cursor != 0);
}

std::set<std::pair<uint32_t, std::string>> SessionSpace::Impl::Owners() const {
  std::set<std::pair<uint32_t, std::string>> owners;
  uint64_t cursor = 0;
  do {
    cursor = sessions->Scan(cursor, [&](const Entry& entry) {
      if (entry.type() != ValueType::kSession) return;
      const SessionView session = View(entry);
      if (!session.anonymous()) owners.emplace(session.ns, session.user);
    });
  } while (cursor != 0);
  return owners;
}

void SessionSpace::Describe(TimeMs now, FunctionRef<void(std::string_view line)> emit) const {
  const Impl& impl = *impl_;
  ForEachEntry([&](const Entry& entry) {
    const SessionKey key = SessionKey::FromBytes(entry.key());
    const Entry* session = &entry;
    if (entry.type() == ValueType::kTombstone) {
      if (!SpentToken::HasSession(entry)) {
        if (entry.LiveAt(now))
          emit(fmt::format("ended {} until {}", HexText(key.view()), entry.deadline()));
        return;
      }
      session = impl.sessions->Find(SpentToken::Read(entry).session.ref());
    }
    const SessionView view = impl.View(*session);
    if (const auto ending = impl.EndOf(*session, view, now)) {
      if (now < ending->tombstone_until)
        emit(fmt::format("ended {} until {}", HexText(key.view()), ending->tombstone_until));
    } else if (session != &entry) {
      const SpentToken spent = SpentToken::Read(entry);
      emit(fmt::format("spent {} session={} nonce={} grace_until={} rotated_at={}",
                       HexText(key.view()), HexText(spent.session.view()),
                       HexText(spent.nonce.view()), spent.grace_until, spent.rotated_at));
    } else {
      emit(SessionLine(key, entry, view, impl.namespaces.At(view.ns)));
    }
  });

  impl.users->ForEach([&](uint32_t ns_id, std::string_view user, const UserIndex::User& known) {
    const Namespace& ns = impl.namespaces.At(ns_id);
    const TimeMs revoked = RevokedAt(ns, user, now);
    if (revoked != 0)
      emit(fmt::format("revocation ns={} user={} at {} until {}", HexText(ns.name), HexText(user),
                       revoked, known.revoked_until));
  });
  for (const auto& [ns_id, user] : impl.Owners()) {
    const Namespace& ns = impl.namespaces.At(ns_id);
    for (const UserSession& session : NewestOfUser(ns, user, now, nullptr, SIZE_MAX))
      emit(fmt::format("indexed ns={} user={} seen={} handle={} key={}", HexText(ns.name),
                       HexText(user), session.seen, HexText(session.handle.view()),
                       HexText(session.key.view())));
  }

  impl.namespaces.ForEach([&](const Namespace& ns) {
    const Counts counts = CountsOf(&ns, now);
    if (counts.live > 0)
      emit(fmt::format("count ns={} live={} anonymous={} bytes={} anonymous_bytes={}",
                       HexText(ns.name), counts.live, counts.anonymous, counts.bytes,
                       counts.anonymous_bytes));
    if (!ns.policy) return;
    const SessionPolicy& policy = *ns.policy;
    emit(fmt::format("policy ns={} {} {} {} {} {} {} {} {} {} {} {} {} {} {} {} {}",
                     HexText(ns.name), policy.idle_ms, policy.abs_ms, policy.anon_idle_ms,
                     policy.anon_abs_ms, policy.max, static_cast<int>(policy.on_limit),
                     policy.grace_ms, policy.quantum_ms, policy.tombstone_ms, policy.max_bytes,
                     static_cast<int>(policy.on_reuse), policy.strict_login,
                     static_cast<int>(policy.ack), policy.ack_replicas, policy.ack_timeout_ms,
                     static_cast<int>(policy.preset)));
    if (policy.quota.any())
      emit(fmt::format("quota ns={} {} {}", HexText(ns.name), policy.quota.sessions,
                       policy.quota.bytes));
  });
}

std::vector<std::string> SessionSpace::Inconsistencies() const {
  const Impl& impl = *impl_;
  std::vector<std::string> wrong;
  std::map<uint32_t, Counts> sums;
  std::map<uint32_t, Counts> foreign;
  std::map<const ManySessions*, uint64_t> bytes_of_many;
  size_t visitors = 0;
  size_t few = 0;
  size_t tombstones = 0;
  std::map<std::pair<uint32_t, std::string>, std::set<SessionKey>> of_user;
  ForEachEntry([&](const Entry& entry) {
    if (entry.type() == ValueType::kTombstone && !SpentToken::HasSession(entry)) ++tombstones;
    if (entry.type() != ValueType::kSession) return;
    const SessionKey key = SessionKey::FromBytes(entry.key());
    const SessionView view = impl.View(entry);
    for (size_t i = 0; i < view.spent_count(); ++i) {
      const Entry* const spent = impl.sessions->Find(view.spent_key(i).ref());
      if (spent == nullptr || spent->value_size() == 0 || SpentToken::Read(*spent).session != key)
        wrong.push_back("a spent token that does not name its session: " + HexText(key.view()));
    }
    if (!view.anonymous() && (view.flags & SessionView::kOrdered) == 0) ++few;
    if (view.anonymous() && impl.visitors->Has(view)) ++visitors;
    if (impl.Covered(view)) return;
    SessionDraft draft;
    draft.Load(view, *impl.namespaces.At(view.ns).names);
    const Counts one = Counts::OfOne(view.anonymous(), draft.CountedBytes());
    sums[view.ns] += one;
    if (impl.noted_slots != nullptr && !(*impl.noted_slots)[key.slot()]) foreign[view.ns] += one;
    if (view.anonymous()) return;
    of_user[{view.ns, std::string(view.user)}].insert(key);
    const ManySessions* const many = impl.UserOf(impl.namespaces.At(view.ns), view.user).many;
    const bool ordered = many != nullptr;
    if (ordered) bytes_of_many[many] += one.bytes;
    const bool flagged = (view.flags & SessionView::kOrdered) != 0;
    if (ordered != flagged) wrong.push_back("ordered or not: " + HexText(key.view()));
  });
  impl.namespaces.ForEach([&](const Namespace& ns) {
    const Counts& sum = sums[ns.id];
    if (sum != ns.counts)
      wrong.push_back(fmt::format("{}: live {} ({}), anonymous {} ({}), bytes {} ({})", ns.name,
                                  ns.counts.live, sum.live, ns.counts.anonymous, sum.anonymous,
                                  ns.counts.bytes, sum.bytes));
    if (impl.noted_slots != nullptr && foreign[ns.id] != ns.quota_notes.foreign)
      wrong.push_back(ns.name + ": the counts of other shards' slots");
  });
  for (const auto& [many, bytes] : bytes_of_many)
    if (many->bytes() != bytes)
      wrong.push_back(fmt::format("bytes of a user's sessions {} ({})", many->bytes(), bytes));
  if (impl.visitors->size() != visitors)
    wrong.push_back(fmt::format("ordered visitors {} ({})", impl.visitors->size(), visitors));
  const auto check = [&](uint32_t ns_id, std::string_view user, const SessionKey& key) {
    const Entry* const entry = impl.sessions->Find(key.ref());
    if (entry == nullptr || entry->type() != ValueType::kSession)
      wrong.push_back("indexed, but no session: " + HexText(key.view()));
    else if (of_user[{ns_id, std::string(user)}].erase(key) == 0 &&
             !impl.Covered(impl.View(*entry)))
      wrong.push_back("indexed twice, or under another user: " + HexText(key.view()));
  };
  impl.users->ForEach([&](uint32_t ns_id, std::string_view user, const UserIndex::User&) {
    const UserIndex::User found = impl.UserOf(impl.namespaces.At(ns_id), user);
    if (found.many == nullptr) return;
    found.many->OldestFirst([&](const UserSession& session) {
      const Entry* const entry = impl.sessions->Find(session.key.ref());
      if (entry != nullptr && entry->type() == ValueType::kSession &&
          (impl.View(*entry).seen != session.seen || impl.View(*entry).serial != session.serial))
        wrong.push_back("out of order: " + HexText(session.key.view()));
      check(ns_id, user, session.key);
      return true;
    });
  });
  for (const auto& [ns_id, user] : impl.Owners())
    impl.ForEachFew(impl.namespaces.At(ns_id), user,
                    [&, ns_id = ns_id, &user = user](const Entry&, const SessionView& session) {
                      if ((session.flags & SessionView::kOrdered) == 0)
                        check(ns_id, user, SessionKey::FromBytes(session.key));
                    });
  if (impl.users->few() != few)
    wrong.push_back(
        fmt::format("{} places of few sessions, but {} of those", impl.users->few(), few));
  if (impl.tombstones != tombstones)
    wrong.push_back(fmt::format("tombstones {} ({})", impl.tombstones, tombstones));
  for (const auto& [user, keys] : of_user)
    for (const SessionKey& key : keys)
      wrong.push_back(fmt::format("not indexed: {} of {}", HexText(key.view()), user.second));
  return wrong;
}

}  // namespace cloakroom
