#include "store/operations/sessions/user.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "store/base/check.h"
#include "store/base/number.h"
#include "store/operations/sessions/logout_quota.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/token.h"

namespace cloakroom {
namespace {

/// A cursor identifies the last session of a page, in the form "<seen>-<serial>".
std::string CursorText(const UserSession& last) {
  return fmt::format("{}-{}", last.seen, last.serial);
}

std::optional<SeenSerial> ParseCursor(std::string_view text) {
  const size_t dash = text.find('-');
  if (dash == std::string_view::npos) return std::nullopt;
  int64_t seen = 0;
  int64_t serial = 0;
  if (!ParseInteger(text.substr(0, dash), seen) || !ParseInteger(text.substr(dash + 1), serial) ||
      seen < 0 || serial < 0)
    return std::nullopt;
  return SeenSerial{seen, static_cast<uint64_t>(serial)};
}

/// Fills one page of a scan. Within each slot, sessions that are found by their token come first,
/// and then those that are found by their user. A position has one of three forms:
///
///   slot (14) | 00 | token's hash (37)
///   slot (14) | 01 | handle (37)                                    with kPartOfAll
///   slot (14) | 1  | seed (10) | user's order (16) | handle (12)    otherwise
///
/// Given a cursor with a different form or seed, a server rescans the slot's users.
class SessionScanner {
 public:
  static constexpr unsigned kSlotShift = Table::kSlotOfCursorShift;
  static constexpr uint64_t kEnd = uint64_t{kSlotCount} << kSlotShift;

  SessionScanner(const SessionSpace& space, const Namespace& ns, ScanScope scope, size_t count,
                 TimeMs now, SlotSearch& search, bool only_logins)
      : space_(space),
        ns_(ns),
        scope_(scope),
        count_(count),
        now_(now),
        search_(search),
        only_logins_(only_logins) {}

  /// Lists some sessions of one slot, starting at position `at`. Returns the next position.
  uint64_t Step(uint64_t at) {
    DCHECK(at < kEnd);
    const uint64_t slot_at = at >> kSlotShift << kSlotShift;
    return at - slot_at < kUsersAt ? ByToken(at, slot_at + kUsersAt) : ByUser(at, slot_at);
  }
  [[nodiscard]] bool is_full() const {
    return listed_.size() >= count_ || read_ >= (only_logins_ ? count_ : kReadMax);
  }
  [[nodiscard]] std::vector<ScanPage::Session> Take() { return std::move(listed_); }

 private:
  using Found = std::vector<ScanPage::Session>;
  // The shift that reduces a table position's prefix to the 37 hash bits of a cursor.
  static constexpr unsigned kPrefixShift = 13;
  static constexpr uint64_t kUsersAt = uint64_t{1} << 37;
  static constexpr unsigned kSeedShift = 28;
  // Limits the entries read per page, because few of them may belong to the namespace.
  static constexpr size_t kReadMax = 10'000;

  /// Whether the scan finds a session through the user index. The scan of a slot range cannot do so
  /// for a session stored outside its user's slot.
  [[nodiscard]] bool IsOfUser(const SessionView& session) const {
    return !session.anonymous() &&
           (scope_ != ScanScope::kOwnRun ||
            SlotOf(session.user) == SessionKey::FromBytes(session.key).slot());
  }
  [[nodiscard]] bool IsListed(const Entry& entry, const SessionView& session) const {
    return session.ns == ns_.id && space_.Owns(SessionKey::FromBytes(session.key).slot()) &&
           !(only_logins_ && session.anonymous()) && !space_.EndOf(entry, session, now_);
  }
  static uint64_t PositionOf(uint64_t prefix) {
    return prefix >> 50 << kSlotShift | (prefix >> kPrefixShift & (kUsersAt - 1));
  }
  /// Returns the first `bits` bits of a handle as a number that preserves the order of handles.
  static uint64_t BitsOf(const SessionHandle& handle, unsigned bits) {
    uint64_t number = 0;
    for (size_t i = 0; i < sizeof number; ++i)
      number = number << 8 | static_cast<uint8_t>(handle.bytes[i] ^ 0x80);
    return number >> (64 - bits);
  }
  static SessionHandle FirstHandleWith(uint64_t number, unsigned bits) {
    SessionHandle handle;
    number <<= 64 - bits;
    for (char& byte : handle.bytes)
      byte = static_cast<char>(std::exchange(number, number << 8) >> 56 ^ 0x80);
    return handle;
  }

  /// Adds the sessions of `found` in [from, end) until the page is full. Returns the next position.
  uint64_t List(const Found& found, uint64_t from, uint64_t end) {
    auto next = std::ranges::lower_bound(found, from, {}, &ScanPage::Session::position);
    for (; next != found.end() && next->position < end; ++next) {
      if (listed_.size() >= count_ && next->position != listed_.back().position)
        return next->position;
      listed_.push_back(*next);
    }
    return end;
  }

  uint64_t ByToken(uint64_t at, uint64_t users_at) {
    const bool lists_anonymous = !only_logins_ && ns_.counts.anonymous != 0;
    if (!lists_anonymous && (scope_ != ScanScope::kOwnRun || ns_.scattered == 0)) return users_at;
    if (at >= segment_end_) {
      static const SlotSet kAll = SlotSet().set();
      segment_.clear();
      const uint64_t prefix = at >> kSlotShift << 50 | (at & (kUsersAt - 1)) << kPrefixShift;
      const SlotSet& slots = space_.OwnsAll() ? kAll : *space_.own_slots();
      const uint64_t end = space_.table().ScanSegment(slots, prefix, [&](const Entry& entry) {
        ++read_;
        if (entry.type() != ValueType::kSession) return;
        const SessionView session = space_.View(entry);
        if (!IsOfUser(session) && IsListed(entry, session))
          segment_.push_back(
              {PositionOf(SessionKey::FromBytes(session.key).position().Prefix()), &entry});
      });
      segment_end_ = end == 0 ? kEnd : PositionOf(end);
      std::ranges::sort(segment_, {}, &ScanPage::Session::position);
    }
    return List(segment_, at, std::min(segment_end_, users_at));
  }

  /// Maps the users of one slot to cursor positions.
  struct Users {
    uint16_t slot;
    bool by_order;
    unsigned handle_bits;
    uint64_t first;

    [[nodiscard]] uint64_t Start(uint64_t order) const {
      return first + (by_order ? order << handle_bits : 0);
    }
    [[nodiscard]] uint64_t Of(uint64_t order, const SessionHandle& handle) const {
      return Start(order) + BitsOf(handle, handle_bits);
    }
    [[nodiscard]] uint64_t end() const {
      return first + (by_order ? uint64_t{1} << kSeedShift : kUsersAt);
    }
  };

  /// Adds the sessions in [at, end) of a batch of users to `found`. Lowers `end` if it stops
  /// partway through a user. Starts at user position `from`, and returns the next user position.
  uint32_t Collect(const Users& users, uint32_t from, uint64_t at, uint64_t& end, Found& found) {
    const auto add = [&](uint64_t where, const Entry& entry, const SessionView& session) {
      if (where >= at && where < end && IsOfUser(session) && IsListed(entry, session))
        found.push_back({where, &entry});
    };
    const UserIndex& index = space_.users().index();
    const uint32_t next =
        index.refs().Scan(users.slot, from, [&](uint16_t order, const BriefPosition& place) {
          ++read_;
          space_.table().ForEachAt(place, [&](const Entry* entry) {
            if (entry->type() != ValueType::kSession) return;
            const SessionView session = space_.View(*entry);
            if (session.ns == ns_.id && SlotOf(session.user) == users.slot)
              add(users.Of(order, session.handle()), *entry, session);
          });
        });
    for (auto user = index.ordered_users().lower_bound({ns_.id, users.slot, from, ""});
         user != index.ordered_users().end(); ++user) {
      const auto& [its_ns, its_slot, order, name] = *user;
      const uint64_t start = users.Start(order);
      if (its_ns != ns_.id || its_slot != users.slot || order >= next || start >= end) break;
      const ManySessions* const many = space_.users().ManyOf(ns_, name);
      if (many == nullptr) continue;
      uint64_t last = std::max(at, start);
      size_t its_read = 0;
      many->ByHandle(FirstHandleWith(last - start, users.handle_bits),
                     [&, order = order](const SessionHandle& handle, const SessionKey& key) {
                       const uint64_t where = users.Of(order, handle);
                       const bool has_enough = ++read_ > kReadMax || ++its_read > count_;
                       if (where > last && has_enough) end = std::min(end, where);
                       if (where >= end) return false;
                       last = where;
                       const Entry& entry = *space_.At(key);
                       add(where, entry, space_.View(entry));
                       return true;
                     });
    }
    return next;
  }

  /// Collects all users of a slot, for kPartOfAll. Returns false if that needs another call.
  bool Search(const Users& users, uint64_t at, uint64_t& end, Found& found) {
    // Cache enough results to avoid rereading a large slot often.
    constexpr size_t kKeptMin = 3000;
    const bool is_first_step = read_ == 0;
    if (search_.order != 0) {
      end = search_.end;
      count_ = std::max(count_, kKeptMin);
    }
    uint32_t order = std::exchange(search_.order, 0);
    while (order < UserRefs::kOrders && read_ < kReadMax)
      order = Collect(users, order, at, end, found);
    if (order == UserRefs::kOrders) {
      for (const SlotSearch::Kept& each : std::exchange(search_.kept, {}))
        if (const auto key = space_.users().FindHandle(ns_, each.user, each.handle, now_))
          found.push_back({each.position, space_.At(*key)});
      return true;
    }
    // The scan's next page starts with this slot.
    if (!is_first_step) return false;
    std::vector<SlotSearch::Kept>& kept = search_.kept;
    for (const ScanPage::Session& each : found) {
      const SessionView session = space_.View(*each.entry);
      kept.push_back({each.position, std::string(session.user), session.handle()});
    }
    if (const size_t limit = std::max(count_, kKeptMin); kept.size() > limit) {
      const auto nth = kept.begin() + static_cast<ptrdiff_t>(limit);
      std::ranges::nth_element(kept, nth, {}, &SlotSearch::Kept::position);
      end = std::min(end, std::max(nth->position, at + 1));
      std::erase_if(kept, [end](const SlotSearch::Kept& each) { return each.position >= end; });
    }
    search_.at = at;
    search_.order = order;
    search_.end = end;
    return false;
  }

  uint64_t ByUser(uint64_t at, uint64_t slot_at) {
    const auto slot = static_cast<uint16_t>(slot_at >> kSlotShift);
    const uint64_t seed = space_.hash_seed() % 1021;
    const Users users = scope_ == ScanScope::kPartOfAll
                            ? Users{slot, false, 37, slot_at + kUsersAt}
                            : Users{slot, true, 12, slot_at + 2 * kUsersAt + (seed << kSeedShift)};
    if (at < users.first || at >= users.end()) at = users.first;
    uint64_t end = users.end();
    Found found;
    if (users.by_order) {
      const auto order = static_cast<uint32_t>((at - users.first) >> users.handle_bits);
      const uint32_t next = Collect(users, order, at, end, found);
      end = std::min(end, users.Start(next));
    } else if (!Search(users, at, end, found)) {
      return at;
    }
    std::ranges::sort(found, {}, &ScanPage::Session::position);
    const uint64_t next = List(found, at, end);
    return next < users.end() ? next : slot_at + (uint64_t{1} << kSlotShift);
  }

  const SessionSpace& space_;
  const Namespace& ns_;
  const ScanScope scope_;
  size_t count_;
  const TimeMs now_;
  SlotSearch& search_;
  const bool only_logins_;
  Found listed_;
  size_t read_ = 0;           // the number of entries read
  Found segment_;             // the sessions in the segment that ByToken read last
  uint64_t segment_end_ = 0;  // the position just past the last segment read
};

}  // namespace

ScanPage ScanSessions(const SessionSpace& space, std::string_view ns, ScanScope scope,
                      uint64_t cursor, size_t count, TimeMs now, SlotSearch& search,
                      bool only_logins) {
  const auto goes_on = [&] {
    return cursor < SessionScanner::kEnd &&
           (scope != ScanScope::kOwnRun ||
            space.Owns(static_cast<uint32_t>(cursor >> SessionScanner::kSlotShift)));
  };
  const Namespace* const found = space.FindNamespace(ns);
  const bool is_empty = found == nullptr || found->counts.live == 0;
  if (is_empty || scope != ScanScope::kPartOfAll) search = {};
  // Resume at the slot being searched. Earlier slots had no sessions when the search began.
  if (search.order != 0) cursor = search.at;
  if (is_empty)
    return {scope == ScanScope::kOwnRun && cursor < SessionScanner::kEnd
                ? Table::CursorAfterRun(*space.own_slots(), cursor)
                : 0,
            {}};
  SessionScanner scanner(space, *found, scope, count, now, search, only_logins);
  while (goes_on() && !scanner.is_full()) cursor = scanner.Step(cursor);
  return {cursor < SessionScanner::kEnd ? cursor : 0, scanner.Take()};
}

Result<SessionPage> ListSessions(const SessionSpace& space, std::string_view ns,
                                 std::string_view user, std::string_view cursor, size_t count,
                                 TimeMs now) {
  SessionPage page{"0", {}};
  std::optional<SeenSerial> after;
  if (cursor != "0") {
    after = ParseCursor(cursor);
    if (!after)
      return Fail(Code::kInvalid,
                  "invalid CURSOR, must be 0 or the cursor returned by the previous call");
  }
  const Namespace* const found = space.FindNamespace(ns);
  if (found == nullptr) return page;
  page.sessions = space.users().Newest(*found, user, now, after ? &*after : nullptr, count + 1);
  if (page.sessions.size() > count) {
    page.sessions.pop_back();
    page.cursor = CursorText(page.sessions.back());
  }
  return page;
}

NamedSession FindNamedSession(const SessionSpace& space, std::string_view ns, std::string_view user,
                              std::string_view token, bool may_write, TimeMs now,
                              WriteBatch& batch) {
  NamedSession named;
  PresentedToken id(token);
  id.ns = ns;
  const FoundSession found = LookUp(space, TokenOfId(space, id, now), may_write, now, batch);
  if (found.is_ending) named.ended = found.key;
  if (found.state == SessionSpace::TokenState::kLive && found.view.user == user &&
      space.NamespaceOf(found.view).name == ns)
    named.live = found.key;
  return named;
}

namespace {

/// A revocation must outlast whatever can still log in with an earlier time. That includes a
/// framework's own remember cookie or session, which a browser keeps for at most 400 days.
TimeMs RememberedUntil(const SessionPolicy& policy, TimeMs now) {
  constexpr TimeMs kCookieMsMax = 400 * kDayMs;
  return now + std::max(policy.abs_ms, kCookieMsMax);
}

/// Removes the copies that a slot migration has left of a user's sessions, as its sweep is about
/// to. Revoking a copy would end its old ids in this shard, which must still lead to a spared
/// session.
void VacateDeparted(const SessionSpace& space, const Namespace& ns, std::string_view user,
                    TimeMs now, WriteBatch& batch) {
  space.users().ForEachFew(ns, user, [&](const Entry& entry, const SessionView& session) {
    SessionPlaceOp op;
    op.key = SessionKey::FromBytes(session.key);
    if (space.Owns(op.key.slot()) || space.EndOf(entry, session, now)) return;
    for (size_t i = 0; i < session.rotated_count(); ++i) {
      if (!space.Owns(session.rotated_key(i).slot())) continue;
      op.until = space.OrphanDeadline(session, now);
      return Add(batch, op);
    }
  });
}

}  // namespace

size_t RevokeUser(const SessionSpace& space, std::string_view ns, std::string_view user,
                  const NamedSession& except, TimeMs now, WriteBatch& batch, std::string_view by,
                  bool memory_is_full) {
  const Namespace* const found = space.FindNamespace(ns);
  size_t ended = found == nullptr ? 0 : space.users().Count(*found, user, now);
  if (except.live && space.Owns(except.live->slot())) --ended;
  if (found != nullptr && !space.OwnsAll()) VacateDeparted(space, *found, user, now, batch);
  const SessionPolicy& policy = space.PolicyOf(found);
  SessionMarkUserOp op;
  op.ns = ns;
  op.user = user;
  op.has_except = except.live.has_value();
  op.except = except.live.value_or(SessionKey{});
  op.until = RememberedUntil(policy, now);
  op.tombstone_until = now + policy.tombstone_ms;
  if (LogsEndDetails(space, policy)) op.by = by;
  if (found != nullptr && SharesRevocation(space, *found, user, memory_is_full && ended == 0, now))
      [[unlikely]] {
    const std::string shared = SharedRevocationName(user);
    SessionMarkUserOp of_slot = op;
    of_slot.user = shared;
    of_slot.has_except = false;
    Add(batch, of_slot);
    op.until = now;
  }
  Add(batch, op);
  return ended;
}

size_t EndSessionsOfBlocked(const SessionSpace& space, std::string_view ns, std::string_view user,
                            TimeMs now, WriteBatch& batch, std::string_view by) {
  const Namespace* const found = space.FindNamespace(ns);
  const SessionPolicy& policy = space.PolicyOf(found);
  Add(batch, SessionMarkUserOp{.ns = ns,
                               .user = user,
                               .except = {},
                               .until = RememberedUntil(policy, now),
                               .tombstone_until = now + policy.tombstone_ms,
                               .by = by,
                               .blocks = true});
  return found == nullptr ? 0 : space.users().Count(*found, user, now);
}

size_t RevokeHandles(const SessionSpace& space, std::string_view ns, std::string_view user,
                     std::span<const std::string_view> handles, const NamedSession& except,
                     TimeMs now, WriteBatch& batch, std::string_view by) {
  const Namespace* const found = space.FindNamespace(ns);
  if (found == nullptr) return 0;
  std::set<SessionKey> done;
  if (except.live) done.insert(*except.live);
  if (except.ended) done.insert(*except.ended);
  size_t ended = 0;
  for (const std::string_view text : handles) {
    const auto handle = ParseHandle(text);
    if (!handle) continue;
    const auto session = space.users().FindHandle(*found, user, *handle, now);
    if (!session || !done.insert(*session).second) continue;
    AddEnd(space, *found, *session, SessionEnd::kRevoked, now, batch, by);
    ++ended;
  }
  return ended;
}

uint64_t RevokeNamespace(const SessionSpace& space, std::string_view ns, TimeMs now,
                         WriteBatch& batch, std::string_view by) {
  const Namespace* const found = space.FindNamespace(ns);
  const SessionPolicy& policy = space.PolicyOf(found);
  Add(batch, SessionMarkUserOp{.ns = ns,
                               .user = kEveryUser,
                               .has_except = false,
                               .except = {},
                               .until = RememberedUntil(policy, now),
                               .tombstone_until = now});
  if (found == nullptr || found->counts.live == 0) return 0;
  const uint64_t ended = space.OwnCountsOf(found, now).live;
  Add(batch, SessionMarkNamespaceOp{ns, now + policy.tombstone_ms,
                                    LogsEndDetails(space, policy) ? by : ""});
  return ended;
}

void ForgetUser(const SessionSpace& space, std::string_view ns, std::string_view user,
                WriteBatch& batch) {
  if (space.PolicyOf(space.FindNamespace(ns)).history_ms != 0)
    Add(batch, SessionForgetOp{ns, user});
}

}  // namespace cloakroom
