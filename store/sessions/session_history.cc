#include "store/sessions/session_history.h"

#include <algorithm>

namespace cloakroom {
namespace {

constexpr size_t kScannedAtOnce = 64;
constexpr size_t kRewrittenAtOnce = 128;

}  // namespace

std::optional<std::string> SessionHistory::First(HistoryRank rank) const {
  const Number number = records_.FirstToExpire(rank).second;
  if (number == 0) return std::nullopt;
  return EncodeEnded(Shortened(number, ViewEnded(records_.At(number)), shortenings_));
}

bool SessionHistory::HasLoss(std::string_view ns, TimeMs now) const {
  bool has_loss = false;
  ForEachOfUser({}, ns, [&](std::string_view loss) { has_loss = ViewEnded(loss).until > now; });
  return has_loss;
}

EndedSession SessionHistory::Shortened(Number number, EndedSession record,
                                       const Shortenings& shortenings) {
  for (const Shortening& each : shortenings)
    if (number <= each.last && record.ended + each.history_ms < record.until &&
        each.applies(record.is_loss() ? record.user : record.ns))
      record.until = each.history_ms == 0 ? 0 : record.ended + each.history_ms;
  return record;
}

void SessionHistory::Read(Number number, const Shortenings& shortenings, Visit visit) const {
  const std::string_view bytes = records_.At(number);
  if (shortenings.empty()) return visit(bytes);
  if (const EndedSession record = Shortened(number, ViewEnded(bytes), shortenings);
      record.until != 0)
    visit(EncodeEnded(record));
}

void SessionHistory::ForEachOfUser(std::string_view ns, std::string_view user, Visit visit) const {
  for (const auto& [number, record] : records_.OfUser(ns, user)) Read(number, shortenings_, visit);
}

void SessionHistory::ForEachOfToken(const SessionKey& token, Visit visit) const {
  for (const auto& [number, record] : records_.OfToken(token)) Read(number, shortenings_, visit);
}

uint64_t SessionHistory::Scan(uint64_t cursor, Visit visit) const {
  for (size_t left = kScannedAtOnce; left > 0; --left) {
    cursor = records_.After(cursor);
    if (cursor == 0) break;
    Read(cursor, shortenings_, visit);
  }
  return cursor;
}

void SessionHistory::Erase(Number number) {
  if (capture_ && number > capture_->emitted && number <= capture_->last)
    Read(number, capture_->shortenings, capture_->take);
  records_.Erase(number);
}

void SessionHistory::Add(std::string_view record, size_t records_max) {
  const EndedSession added = ViewEnded(record);
  // Rebuild the gap marker's key, because stored data may have one key for all gaps in a slot.
  if (added.is_gap())
    records_.Insert(EncodeEnded(added.AsGap()));
  else
    records_.Insert(record);
  HistoryRecords::Found records = records_.OfUser(added.ns, added.user);
  const auto first =
      std::ranges::find(records, added.handle, [](const auto& each) { return each.second.handle; });
  if (added.is_gap() || first->first == records_.last())
    return TrimRecords(std::move(records), records_max);
  Erase(first->first);
  Trim(added.ns, added.user, records_max);
}

void SessionHistory::Trim(std::string_view ns, std::string_view user, size_t records_max) {
  TrimRecords(records_.OfUser(ns, user), records_max);
}

void SessionHistory::TrimRecords(HistoryRecords::Found records, size_t records_max) {
  const auto is_gap = [](const auto& each) { return each.second.is_gap(); };
  if (records.size() <= records_max && std::ranges::none_of(records, is_gap)) return;
  for (auto& [number, record] : records) record = Shortened(number, record, shortenings_);
  std::ranges::sort(records, std::greater(), [](const auto& each) { return each.second.order(); });
  size_t kept = 0;
  while (kept < records_max && !is_gap(records[kept])) ++kept;
  if (const EndedSession& dropped = records[kept].second; dropped.is_gap())
    ++kept;
  else if (dropped.until != 0)
    records_.Insert(EncodeEnded(dropped.AsGap()));
  for (size_t i = kept; i < records.size(); ++i) Erase(records[i].first);
}

void SessionHistory::TrimAll(FunctionRef<size_t(std::string_view ns)> records_max) {
  records_.ForEachUser(
      [&](std::string_view ns, std::string_view user) { Trim(ns, user, records_max(ns)); });
}

void SessionHistory::Forget(const SessionForgetOp& op) {
  for (const auto& [number, record] : records_.OfUser(op.ns, op.user))
    if (!op.handle || record.handle == *op.handle) Erase(number);
}

void SessionHistory::Shorten(TimeMs history_ms, std::function<bool(std::string_view ns)> applies) {
  shortenings_.push_back({records_.last(), history_ms, std::move(applies)});
  Rewrite(kRewrittenAtOnce);
}

bool SessionHistory::Rewrite(size_t budget) {
  for (; !shortenings_.empty() && budget > 0; --budget) {
    if (in_pass_ == 0) in_pass_ = shortenings_.size();
    rewritten_ = records_.After(rewritten_);
    if (rewritten_ == 0 || rewritten_ > shortenings_[in_pass_ - 1].last) {
      shortenings_.erase(shortenings_.begin(),
                         shortenings_.begin() + static_cast<ptrdiff_t>(in_pass_));
      in_pass_ = 0;
      rewritten_ = 0;
      continue;
    }
    const EndedSession stored = ViewEnded(records_.At(rewritten_));
    const EndedSession record = Shortened(rewritten_, stored, shortenings_);
    if (record.until == stored.until) continue;
    if (record.until != 0) records_.Insert(EncodeEnded(record));
    Erase(rewritten_);
  }
  return shortenings_.empty();
}

bool SessionHistory::Sweep(TimeMs now, size_t budget) {
  for (; !empty() && NextDue() <= now; --budget) {
    if (budget == 0) return false;
    Erase(records_.FirstToExpire().second);
  }
  return Rewrite(budget);
}

void SessionHistory::BeginCapture(std::function<void(std::string_view record)> take) {
  capture_ = {std::move(take), 0, records_.last(), shortenings_};
}

bool SessionHistory::StepCapture(size_t& budget) {
  for (;; --budget) {
    const Number next = records_.After(capture_->emitted);
    if (next == 0 || next > capture_->last) return true;
    if (budget == 0) return false;
    Read(next, capture_->shortenings, capture_->take);
    capture_->emitted = next;
  }
}

// Deferred trimming of session history

const HistoryCuts::Cut& HistoryCuts::Numbered(Cut cut) {
  cut.number = newest_.number + 1;
  return newest_ = cut;
}

void HistoryCuts::AddForPolicy(uint32_t policy_id, const Cut& cut) {
  of_policies_[policy_id].push_back(Numbered(cut));
}

void HistoryCuts::Inherit(uint32_t ns) {
  if (const auto cuts = of_policies_.find(0); cuts != of_policies_.end())
    of_policies_[ns] = cuts->second;
}

void HistoryCuts::AddForUser(uint32_t ns, std::string_view user, TimeMs time, uint64_t serial) {
  of_users_[{ns, std::string(user)}] = Numbered({time, serial});
}

void HistoryCuts::RecordDeadline(const SessionKey& key, TimeMs deadline) {
  if (deadline <= newest_.time) exempt_[key] = newest_.number;
}

void HistoryCuts::ForEachExempt(FunctionRef<void(const SessionKey&)> visit) const {
  for (const auto& [key, number] : exempt_) visit(key);
}

TimeMs HistoryCuts::LimitMs(uint32_t ns, uint32_t policy_id, const EndedSession& record) const {
  TimeMs limit_ms = kDeadlineMax;
  if (empty()) return limit_ms;
  const auto exempt = exempt_.find(record.key);
  const auto apply = [&](const Cut& cut) {
    if (exempt != exempt_.end() && cut.number <= exempt->second) return;
    // The history record of an expired session has serial number 0.
    if (record.ended <= cut.time && record.serial <= cut.serial)
      limit_ms = std::min(limit_ms, cut.history_ms);
  };
  if (const auto cuts = of_policies_.find(policy_id); cuts != of_policies_.end())
    std::ranges::for_each(cuts->second, apply);
  if (const auto cut = of_users_.find({ns, std::string(record.user)}); cut != of_users_.end())
    apply(cut->second);
  return limit_ms;
}

}  // namespace cloakroom
