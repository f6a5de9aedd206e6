#include "store/sessions/session_space.h"

#include <fmt/format.h>

#include <algorithm>

#include <set>
#include <utility>
#include "store/base/check.h"
#include "store/base/format.h"
#include "store/op/session_op.h"
#include "store/op/session_place_op.h"
#include "store/sessions/ended_sessions.h"
#include "store/sessions/unused_sessions.h"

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
      view.forgotten, HexText(view.rotated));
  if (view.awaits_use) line += " (awaits use)";
  if (view.logged_out != 0) line += fmt::format(" (logged out by {})", view.logged_out);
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

SessionSpace::SessionSpace(uint64_t seed, CompressedValues* compressed_values)
    : SessionTable(seed, compressed_values) {}
SessionSpace::~SessionSpace() = default;

// The primary built each op from the same state at the record's time, so every session that an op
// refers to must exist. A replica that finds otherwise has diverged and must stop.
void SessionSpace::Apply(const RecordHeader& header, const Op& op) {
  if (op.kind == kOpSessionSlide) {
    SessionSlideOp slide;
    CHECK(Decode(op, slide));
    writer_.Slide(slide);
  } else if (op.kind == kOpSessionPut) {
    SessionPutOp put;
    CHECK(Decode(op, put, strings_));
    writer_.Put(header, put);
  } else if (op.kind == kOpSessionMerge) {
    SessionMergeOp merge;
    CHECK(Decode(op, merge, strings_));
    writer_.Merge(header.time_ms, merge);
  } else if (op.kind == kOpSessionEnd) {
    SessionEndOp end;
    CHECK(Decode(op, end));
    writer_.End(header.time_ms, end);
  } else if (op.kind == kOpSessionRotate) {
    SessionRotateOp rotate;
    CHECK(Decode(op, rotate));
    writer_.Rotate(header, rotate);
  } else if (op.kind == kOpSessionFirstUse) {
    SessionFirstUseOp use;
    CHECK(Decode(op, use));
    writer_.FirstUse(use);
  } else if (op.kind == kOpSessionLogout) {
    SessionLogoutOp logout;
    CHECK(Decode(op, logout));
    writer_.Logout(header.time_ms, logout);
  } else if (op.kind == kOpSessionMarkUser || op.kind == kOpSessionBlockUser) {
    SessionMarkUserOp revocation;
    CHECK(Decode(op, revocation));
    revoker_.RevokeUser(header, revocation);
  } else if (op.kind == kOpSessionTrimUser) {
    SessionTrimUserOp trim;
    CHECK(Decode(op, trim));
    revoker_.TrimUser(header, trim);
  } else if (op.kind == kOpSessionMarkNamespace) {
    SessionMarkNamespaceOp revocation;
    CHECK(Decode(op, revocation));
    revoker_.RevokeNamespace(header, revocation);
  } else if (op.kind == kOpSessionPlace) {
    SessionPlaceOp place;
    PlacedParts parts;
    CHECK(Decode(op, place, parts));
    Place(header.time_ms, place);
  } else if (op.kind == kOpSessionEnded || op.kind == kOpSessionForget) {
    ApplyToHistory(header.time_ms, op);
  } else if (op.kind == kOpUserRevoked) {
    UserRevokedOp revoked;
    CHECK(Decode(op, revoked));
    users_.index().Remember(namespaces().Make(revoked.ns).id, revoked.user, revoked.at,
                            revoked.until);
  } else if (op.kind == kOpSessionDatabase) {
    SessionDatabaseOp database;
    CHECK(Decode(op, database));
    namespaces().SetBinding(namespaces().Make(database.ns), database.binding);
  } else {
    SessionPolicyOp policy;
    CHECK(op.kind == kOpSessionPolicy && Decode(op, policy));
    SetPolicy(header.time_ms, policy);
  }
  EndRotatedTokens(header.time_ms);
}

void SessionSpace::ApplyToHistory(TimeMs time, const Op& op) {
  if (SessionForgetOp forget; op.kind == kOpSessionForget) {
    CHECK(Decode(op, forget));
    FreeDeadOf(forget.ns, forget.user, time);
    return history().Forget(forget);
  }
  EndedSession record;
  CHECK(Decode(op, record));
  RecordStoreFeature();
  FreeDeadOf(record.ns, record.user, time);
  AddEnded(op.payload);
}

void SessionSpace::Place(TimeMs time, const SessionPlaceOp& op) {
  const bool may_have_record = used_store_features() && !op.user.empty();
  if (may_have_record) FreeDeadOf(op.ns, op.user, time);
  writer_.Place(time, op);
  // Erase the history record of an earlier copy that expired while the session lived on another
  // shard.
  if (may_have_record) history().Forget({op.ns, op.user, op.handle});
}

void SessionSpace::SetPolicy(TimeMs time, const SessionPolicyOp& op) {
  const Namespace& ns = namespaces().Make(op.ns);
  const TimeMs before_ms = PolicyOf(&ns).history_ms;
  if (op.policy.history_max > PolicyOf(&ns).history_max && used_store_features()) TrimHistory(time);
  if (op.policy.history_max < PolicyOf(&ns).history_max) has_lowered_history_max_ = true;
  if (!ns.policy) history_cuts().Inherit(ns.id);
  quotas_.SetPolicy(op, time);
  if (op.policy.history_ms == before_ms) return;
  RecordStoreFeature();
  if (op.policy.history_ms > before_ms)
    return history_cuts().AddForPolicy(ns.id, {time, serial(), before_ms});
  if (op.ns != kDefaultNamespace)
    return history().Shorten(op.policy.history_ms,
                             [name = ns.name](std::string_view other) { return other == name; });
  std::vector<std::string> exempt;
  namespaces().ForEachByName([&exempt](const Namespace& each) {
    if (each.policy_id() != 0) exempt.push_back(each.name);
    return true;
  });
  history().Shorten(op.policy.history_ms, [names = std::move(exempt)](std::string_view other) {
    return !std::ranges::binary_search(names, other, std::less());
  });
}

void SessionSpace::TrimHistory(TimeMs now) {
  size_t budget = SIZE_MAX / 2;
  CHECK(FreeDue(now, budget) && revoker_.Sweep(now, budget));
  if (!std::exchange(has_lowered_history_max_, false)) return;
  history().TrimAll([this](std::string_view ns) { return HistoryMaxOf(ns); });
}

void SessionSpace::FreeDeadOf(std::string_view ns, std::string_view user, TimeMs now) {
  const Namespace* const found = FindNamespace(ns);
  if (found == nullptr || PolicyOf(found).history_ms == 0) return;
  const bool was_ordered = users_.HasOrdered(*found, user);
  for (const SessionKey& key : users_.DeadOf(*found, user, now)) {
    Entry* const entry = At(key);
    const std::optional<SessionEnding> ending = EndOf(*entry, View(*entry), now);
    CHECK(ending.has_value());
    writer_.Free(key.ref(), entry, *ending, now);
  }
  EndRotatedTokens(now);
  history().Trim(ns, user, PolicyOf(found).history_max);
  // Hide the user's older ended sessions, or they would appear in place of an erased history
  // record.
  if (was_ordered) history_cuts().AddForUser(found->id, user, now, serial());
}

void SessionSpace::FlushAll() {
  if (writer_.reports_logins())
    namespaces().ForEach([this](const Namespace& ns) {
      if (ns.counts.live > 0)
        writer_.ReportLogin(
            {.kind = LoginEvent::Kind::kEndAll, .ns = ns.name, .reason = "flushed"});
    });
  flushed_.push_back({Flush(), users_.Flush(), quotas_.Flush()});
  revoker_.Flush();
}

const Namespaces& SessionSpace::NamespacesOf(const Table& entries) const {
  if (&entries == &table()) return namespaces();
  const auto old = std::find_if(flushed_.begin(), flushed_.end(), [&](const FlushedSpace& each) {
    return each.sessions.table.get() == &entries;
  });
  CHECK(old != flushed_.end());
  return *old->sessions.namespaces;
}

// Freeing ended sessions

bool SessionSpace::FreeDue(TimeMs now, size_t budget) {
  const bool fired = table().FireDue(now, budget, [&](const KeyRef& key, Entry* entry) {
    if (entry->type() == ValueType::kTombstone) return EraseTombstone(key, entry);
    const auto ending = EndOf(*entry, View(*entry), now);
    CHECK(ending.has_value());
    writer_.Free(key, entry, *ending, now);
  });
  EndRotatedTokens(now);
  return fired;
}

bool SessionSpace::Sweep(TimeMs now, size_t budget) {
  const bool fired = FreeDue(now, budget);
  if (fired) namespaces().ForgetPastTombstones(now);
  const bool forgotten = users_.index().Sweep(now, budget) && history().Sweep(now, budget);
  size_t left = budget;
  const bool done = quotas_.DrainCovered(left) && revoker_.Sweep(now, left) && SweepFlushed(left) &&
                    quotas_.FindAnonymous(left);
  EndRotatedTokens(now);
  if (fired && !revoker_.busy()) history_cuts().RecordSwept(now);
  if (fired && forgotten && done) return Compact(budget);
  // History records reuse the memory pages of freed sessions, so compaction must keep pace.
  constexpr size_t kMovesPerUnit = 4;
  if (!history().empty()) Compact(std::min(budget, table().size()) * kMovesPerUnit);
  return false;
}

bool SessionSpace::Compact(size_t budget) {
  const bool compacted_sessions = table().Compact(budget);
  const bool compacted_users = users_.index().Compact(budget);
  return history().Compact(budget) && compacted_sessions && compacted_users;
}

bool SessionSpace::SweepFlushed(size_t& budget) {
  // Skips the tables that a capture still reads. There is at most one capture.
  while (!flushed_.empty()) {
    const auto at = flushed_.begin() + (flushed_.front().captured() ? 1 : 0);
    if (at == flushed_.end()) return true;
    if (budget == 0) return false;
    FlushedSpace& old = *at;
    const size_t slice = budget;
    budget = 0;
    if (!old.sessions.table->Drain(slice, [](Entry*) {}) || !old.anonymous_order->Drain(slice) ||
        !old.users.Drain(slice) || !old.sessions.history->Sweep(kDeadlineMax, slice))
      return false;
    flushed_.erase(at);
  }
  return true;
}

void SessionSpace::RepackIndexes() {
  if (std::exchange(repacked_serial_, serial()) == serial()) return;
  users_.index().Repack();
  quotas_.Repack();
}

void SessionSpace::MarkStablePages() {
  table().MarkStablePages();
  users_.index().MarkStablePages();
}

TimeMs SessionSpace::NextDue() const {
  return Earlier(Earlier(table().NextDue(), users_.index().NextDue()), history().NextDue());
}

// Memory accounting

Table::Memory SessionSpace::memory() const {
  Table::Memory sum;
  sum += table().memory();
  sum += users_.index().memory();
  sum += history().memory();
  for (const FlushedSpace& old : flushed_) {
    sum += old.sessions.table->memory();
    sum += old.users.index->memory();
    sum += old.sessions.history->memory();
    sum.index_bytes += old.anonymous_order->bytes();
  }
  sum.index_bytes += namespaces().bytes() + quotas_.bytes();
  return sum;
}

SessionSpace::Parts SessionSpace::MemoryParts() const {
  Parts parts = {table().memory(), users_.index().memory(), history().memory(),
                 namespaces().bytes()};
  parts.user_index.index_bytes += quotas_.bytes();
  return parts;
}

MemoryUse SessionSpace::Use() const {
  MemoryUse use;
  for (const FlushedSpace& old : flushed_)
    use.freeing += old.sessions.table->memory().InUse() + old.users.index->memory().InUse() +
                   old.anonymous_order->bytes() + old.sessions.history->memory().InUse();
  const Table::Memory sessions = table().memory();
  use.used = use.freeing + sessions.InUse() + users_.index().memory().InUse() + quotas_.bytes() +
             history().memory().InUse();
  use.ordinary_history = history().bytes(HistoryRank::kOrdinary);
  use.freeing += sessions.freeing_bytes + users_.SetAsideBytes();
  return use;
}

// Finding sessions to evict

size_t SessionSpace::StoredAnonymous() const {
  size_t anonymous = 0;
  namespaces().ForEach([&](const Namespace& ns) { anonymous += ns.counts.anonymous; });
  return anonymous;
}

size_t SessionSpace::AnonymousBytes() const {
  uint64_t bytes = 0;
  namespaces().ForEach([&bytes](const Namespace& ns) { bytes += ns.counts.anonymous_bytes; });
  return MemoryOf(bytes);
}

size_t SessionSpace::UnusedBytes() const { return MemoryOf(quotas_.unused().counted_bytes()); }

// Session byte counts ignore compression, so they only estimate a share of the table's memory.
size_t SessionSpace::MemoryOf(uint64_t counted_bytes) const {
  if (counted_bytes == 0) return 0;
  uint64_t all = 0;
  namespaces().ForEach([&all](const Namespace& ns) { all += ns.counts.bytes; });
  const size_t used = table().memory().InUse();
  const double share = static_cast<double>(counted_bytes) / static_cast<double>(all);
  return static_cast<size_t>(share * static_cast<double>(used - std::min(used, TombstoneBytes())));
}

bool SessionSpace::SampleAnonymous(TimeMs now, size_t count, RandomBits random,
                                   VisitAnonymous visit) const {
  // Random sampling is used only if at least one in this many sessions is anonymous.
  constexpr size_t kFew = 8;
  if (StoredAnonymous() < table().size() / kFew) return false;
  size_t found = 0;
  for (size_t tries = 2 * kFew * count; tries > 0 && found < count; --tries) {
    const Entry* const entry = table().Pick(random);
    if (entry == nullptr || entry->type() != ValueType::kSession) continue;
    const SessionView view = View(*entry);
    if (!view.anonymous() || EndOf(*entry, view, now)) continue;
    ++found;
    visit(*entry, LastUse(*entry, view, now));
  }
  return found > 0;
}

size_t SessionSpace::WalkAnonymous(TimeMs now, size_t steps, uint64_t& cursor,
                                   VisitAnonymous visit) const {
  size_t taken = 0;
  do {
    cursor = Scan(cursor, now, [&](const Entry& entry, const SessionView& session) {
      if (session.anonymous()) visit(entry, LastUse(entry, session, now));
    });
  } while (++taken < steps && cursor != 0);
  return taken;
}

// Session statistics

SessionCounts SessionSpace::OwnCountsOf(const Namespace* ns, TimeMs now) const {
  SessionCounts counts = CountsOf(ns, now);
  if (counts.live > 0) counts -= quotas_.ForeignCountsOf(ns, now);
  return counts;
}

SessionCounters SessionSpace::CountersOf(const Namespace* ns) const {
  if (ns != nullptr) return ns->counters;
  SessionCounters sum = namespaces().freed_counters();
  namespaces().ForEach([&](const Namespace& each) { sum += each.counters; });
  return sum;
}

std::vector<SessionSpace::CountedNamespace> SessionSpace::CountByName(TimeMs now,
                                                                      size_t limit) const {
  std::vector<CountedNamespace> out;
  out.reserve(std::min(limit, namespaces().size()));
  namespaces().ForEachByName([&](const Namespace& ns) {
    if (out.size() == limit) return false;
    out.push_back({&ns, {}});
    return true;
  });
  // Read the namespaces' counts in a separate loop, so that the cache misses overlap.
  for (CountedNamespace& each : out) each.counts = CountsOf(each.ns, now);
  return out;
}

// Consistency checks

void SessionSpace::Describe(TimeMs now, FunctionRef<void(std::string_view line)> emit) const {
  ForEachEntry([&](const Entry& entry) {
    const SessionKey key = SessionKey::FromBytes(entry.key());
    const Entry* session = &entry;
    if (entry.type() == ValueType::kTombstone) {
      if (!RotatedToken::HasSession(entry)) {
        if (entry.LiveAt(now))
          emit(fmt::format("ended {} until {}", HexText(key.view()), entry.deadline()));
        return;
      }
      session = table().Find(RotatedToken::Read(entry).session.ref());
    }
    const SessionView view = View(*session);
    if (const auto ending = EndOf(*session, view, now)) {
      if (now < ending->tombstone_until)
        emit(fmt::format("ended {} until {}", HexText(key.view()), ending->tombstone_until));
    } else if (session != &entry) {
      const RotatedToken rotated = RotatedToken::Read(entry);
      emit(fmt::format("spent {} session={} nonce={} grace_until={} rotated_at={}",
                       HexText(key.view()), HexText(rotated.session.view()),
                       HexText(rotated.nonce.view()), rotated.grace_until, rotated.rotated_at));
    } else {
      emit(SessionLine(key, entry, view, namespaces().At(view.ns)));
    }
  });

  users_.Describe(now, emit);
  DescribeHistory(now, emit);

  namespaces().ForEach([&](const Namespace& ns) {
    const SessionCounts counts = CountsOf(&ns, now);
    if (counts.live > 0)
      emit(fmt::format("count ns={} live={} anonymous={} bytes={} anonymous_bytes={}",
                       HexText(ns.name), counts.live, counts.anonymous, counts.bytes,
                       counts.anonymous_bytes));
    if (ns.binding >= DatabaseBinding::kLifted)
      emit(fmt::format("database ns={} {}", HexText(ns.name), static_cast<uint32_t>(ns.binding)));
    if (!ns.policy) return;
    const SessionPolicy& policy = *ns.policy;
    emit(fmt::format("policy ns={} {} {} {} {} {} {} {} {} {} {} {} {} {} {} {} {}",
                     HexText(ns.name), policy.idle_ms, policy.abs_ms, policy.anon_idle_ms,
                     policy.anon_abs_ms, policy.max, static_cast<int>(policy.on_limit),
                     policy.grace_ms, policy.quantum_ms, policy.tombstone_ms, policy.max_bytes,
                     static_cast<int>(policy.on_reuse), policy.strict_login,
                     static_cast<int>(policy.ack), policy.ack_replicas, policy.ack_timeout_ms,
                     static_cast<int>(policy.preset)));
    if (policy.history_ms != 0)
      emit(fmt::format("history ns={} {}", HexText(ns.name), policy.history_ms));
    if (policy.history_max != kHistoryMaxDefault)
      emit(fmt::format("history-max ns={} {}", HexText(ns.name), policy.history_max));
    if (policy.anon_unread_ms != 0)
      emit(fmt::format("anon-unread ns={} {}", HexText(ns.name), policy.anon_unread_ms));
    if (policy.repeat_rotation) emit(fmt::format("repeat-rotation ns={}", HexText(ns.name)));
    if (policy.quota.any())
      emit(fmt::format("quota ns={} {} {}", HexText(ns.name), policy.quota.sessions,
                       policy.quota.bytes));
  });
}

void SessionSpace::DescribeHistory(TimeMs now,
                                   FunctionRef<void(std::string_view line)> emit) const {
  if (!used_store_features()) return;
  std::set<std::pair<std::string, std::string>> users;
  ForEachEntry([&](const Entry& entry) {
    if (entry.type() != ValueType::kSession) return;
    const SessionView session = View(entry);
    users.emplace(NamespaceOf(session).name, session.user);
  });
  uint64_t cursor = 0;
  do {
    cursor = history().Scan(cursor, [&users](std::string_view bytes) {
      const EndedSession record = ViewEnded(bytes);
      users.emplace(record.ns, record.user);
    });
  } while (cursor != 0);
  for (const auto& [ns, user] : users)
    for (const std::string& record : EndedOfUser(*this, ns, user, now))
      if (!ViewEnded(record).is_gap()) emit("record " + HexText(record));
}

std::vector<std::string> SessionSpace::Inconsistencies() const {
  std::vector<std::string> wrong;
  AddInconsistencies(wrong);
  quotas_.AddInconsistencies(wrong);
  users_.AddInconsistencies(wrong);
  return wrong;
}

}  // namespace cloakroom
