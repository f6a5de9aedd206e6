#include "store/sessions/unused_sessions.h"

#include <iterator>
#include <utility>

#include "store/base/check.h"

namespace cloakroom {
namespace {

constexpr size_t kEntriesPerItem = 16;
constexpr size_t kItemsMin = 256;
// A search begins when 1/N of the list is left. With this many buckets for each eviction, it ends
// before the list is empty.
constexpr size_t kLowPart = 4;
constexpr size_t kBucketsPerEviction = 32;
// The most outdated items that one call removes.
constexpr size_t kOutdatedMax = 32;

}  // namespace

UnusedSessions::Item UnusedSessions::ItemOf(const SessionView& session) {
  return {session.created, BriefPosition::Of(SessionKey::FromBytes(session.key).position())};
}

void UnusedSessions::Replace(const SessionView& session, const CountedSession& before,
                             const CountedSession& after) {
  if (counted_by_namespace_.size() <= session.ns) counted_by_namespace_.resize(session.ns + 1);
  uint64_t& of_namespace = counted_by_namespace_[session.ns];
  CHECK(of_namespace >= before.unused_bytes());
  of_namespace += after.unused_bytes() - before.unused_bytes();
  counted_bytes_ += after.unused_bytes() - before.unused_bytes();
  if (before.unused == after.unused || session.created > horizon_.created) return;
  if (after.unused)
    Add(ItemOf(session));
  else
    oldest_.erase(ItemOf(session));
}

void UnusedSessions::UncountAll(uint32_t ns) {
  if (ns < counted_by_namespace_.size())
    counted_bytes_ -= std::exchange(counted_by_namespace_[ns], 0);
}

size_t UnusedSessions::bytes() const {
  constexpr size_t kBytesEach = 20;
  return oldest_.size() * kBytesEach;
}

size_t UnusedSessions::Capacity() const {
  return kItemsMin + sessions_.table().size() / kEntriesPerItem;
}

void UnusedSessions::Add(const Item& item) {
  if (!(item < horizon_)) return;
  oldest_.insert(item);
  if (oldest_.size() <= Capacity()) return;
  const auto newest = std::prev(oldest_.end());
  horizon_ = *newest;
  oldest_.erase(newest);
}

std::optional<SessionView> UnusedSessions::Candidate(const Entry& entry, TimeMs now) {
  if (entry.type() != ValueType::kSession) return std::nullopt;
  const SessionView session = sessions_.View(entry);
  if (!session.UnusedAt(SessionTable::LastUse(entry, session, now)) ||
      sessions_.EndOf(entry, session, now))
    return std::nullopt;
  const uint32_t slot = SessionKey::FromBytes(session.key).slot();
  if (sessions_.Owns(slot)) return session;
  missed_.set(slot);
  return std::nullopt;
}

bool UnusedSessions::IsSearchDue() const {
  if (counted_bytes_ == 0) return false;
  if (horizon_.created != kNoHorizon && oldest_.size() < Capacity() / kLowPart) return true;
  return sessions_.OwnsAll() ? missed_.any() : (missed_ & *sessions_.own_slots()).any();
}

bool UnusedSessions::Search(TimeMs now, size_t buckets) {
  if (!cursor_ && IsSearchDue()) {
    cursor_ = 0;
    searched_from_ = std::exchange(horizon_, {.created = kNoHorizon});
    missed_.reset();
  }
  for (; cursor_ && buckets > 0; --buckets) {
    cursor_ = sessions_.table().Scan(*cursor_, [&](const Entry& entry) {
      if (const std::optional<SessionView> session = Candidate(entry, now)) Add(ItemOf(*session));
    });
    if (*cursor_ == 0) cursor_.reset();
  }
  return !cursor_;
}

UnusedSessions::Oldest UnusedSessions::FindOldest(TimeMs now,
                                                  FunctionRef<bool(const SessionKey&)> may_end) {
  Search(now, kBucketsPerEviction);
  size_t outdated = 0;
  for (auto it = oldest_.begin(); it != oldest_.end() && (!cursor_ || *it < searched_from_);) {
    std::optional<SessionView> session;
    sessions_.table().ForEachAt(it->at, [&](const Entry* entry) {
      if (!session) session = Candidate(*entry, now);
    });
    if (session && session->created == it->created) {
      const SessionKey key = SessionKey::FromBytes(session->key);
      if (sessions_.IsOpen(key.slot()) && !sessions_.IsOutgoing(*session, now) && may_end(key))
        return {key};
      ++it;
      continue;
    }
    it = oldest_.erase(it);
    if (session) Add(ItemOf(*session));  // It has been restarted under the same key.
    if (session || ++outdated == kOutdatedMax) return {.is_searching = true};
  }
  return {.is_searching = cursor_.has_value() || IsSearchDue()};
}

}  // namespace cloakroom
