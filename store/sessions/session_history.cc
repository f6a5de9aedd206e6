#include "store/sessions/session_history.h"

#include <algorithm>

#include "store/base/hash.h"

namespace cloakroom {
namespace {

constexpr size_t kRecordNodesBytes = 288;  // of the map and the three indexes, as malloc gives them
constexpr size_t kTokenNodeBytes = 64;
constexpr size_t kScannedAtOnce = 64;
constexpr size_t kRewrittenAtOnce = 128;

}  // namespace

EndedSession SessionHistory::First() const {
  return ViewEnded(records_.at(by_until_.begin()->second));
}

EndedSession SessionHistory::Shortened(Number number, const Shortenings& shortenings) const {
  EndedSession record = ViewEnded(records_.at(number));
  for (const Shortening& each : shortenings)
    if (number <= each.last && record.ended + each.history_ms < record.until &&
        each.applies(record.ns))
      record.until = each.history_ms == 0 ? 0 : record.ended + each.history_ms;
  return record;
}

void SessionHistory::Read(Number number, const Shortenings& shortenings, Visit visit) const {
  if (shortenings.empty()) return visit(records_.at(number));
  if (const EndedSession record = Shortened(number, shortenings); record.until != 0)
    visit(EncodeEnded(record));
}

void SessionHistory::ForEachOfUser(std::string_view ns, std::string_view user, Visit visit) const {
  const User wanted(ns, user);
  for (auto at = by_user_.lower_bound({wanted, 0}); at != by_user_.end() && at->first == wanted;
       ++at)
    Read(at->second, shortenings_, visit);
}

void SessionHistory::ForEachOfToken(const SessionKey& token, Visit visit) const {
  for (auto at = by_token_.lower_bound({token, 0}); at != by_token_.end() && at->first == token;
       ++at)
    Read(at->second, shortenings_, visit);
}

uint64_t SessionHistory::Scan(uint64_t cursor, Visit visit) const {
  auto at = records_.lower_bound(cursor);
  for (size_t left = kScannedAtOnce; left > 0 && at != records_.end(); --left, ++at)
    Read(at->first, shortenings_, visit);
  return at == records_.end() ? 0 : at->first;
}

void SessionHistory::Index(Number number, std::string_view bytes, bool adds) {
  const EndedSession record = ViewEnded(bytes);
  const auto change = [adds, number](auto& index, const auto& key) {
    if (adds)
      index.emplace(key, number);
    else
      index.erase({key, number});
  };
  change(by_user_, User(record.ns, record.user));
  change(by_until_, record.until);
  change(by_token_, record.key);
  size_t size = kRecordNodesBytes + bytes.size();
  for (size_t at = 0; at < record.tokens.size(); at += SessionKey::kBytes) {
    change(by_token_, SessionKey::FromBytes(record.tokens.substr(at)));
    size += kTokenNodeBytes;
  }
  bytes_ = adds ? bytes_ + size : bytes_ - size;
  if (SlotOf(record.user) == record.key.slot()) return;
  const auto scattered = scattered_.try_emplace(std::string(record.ns)).first;
  scattered->second = adds ? scattered->second + 1 : scattered->second - 1;
  if (scattered->second == 0) scattered_.erase(scattered);
}

void SessionHistory::Erase(Number number) {
  const auto at = records_.find(number);
  if (capture_ && number >= capture_->next && number <= capture_->last)
    Read(number, capture_->shortenings, capture_->take);
  Index(number, at->second, false);
  records_.erase(at);
}

void SessionHistory::Insert(std::string record) {
  record.shrink_to_fit();
  const std::string& bytes = records_.emplace(++last_, std::move(record)).first->second;
  Index(last_, bytes, true);
}

void SessionHistory::Add(std::string record, size_t records_max) {
  const EndedSession added = ViewEnded(record);
  if (!added.is_gap()) Forget({added.ns, added.user, added.handle});
  const std::string ns(added.ns);
  const std::string user(added.user);
  Insert(std::move(record));
  Trim(ns, user, records_max);
}

void SessionHistory::Trim(std::string_view ns, std::string_view user, size_t records_max) {
  const User wanted(ns, user);
  std::vector<std::pair<EndedSession, Number>> records;
  for (auto at = by_user_.lower_bound({wanted, 0}); at != by_user_.end() && at->first == wanted;
       ++at)
    records.emplace_back(Shortened(at->second, shortenings_), at->second);
  std::ranges::sort(records, std::greater(), [](const auto& each) { return each.first.order(); });
  size_t kept = 0;
  while (kept < std::min(records.size(), records_max) && !records[kept].first.is_gap()) ++kept;
  if (kept == records.size()) return;
  if (const EndedSession& dropped = records[kept].first; dropped.is_gap())
    ++kept;
  else if (dropped.until != 0)
    Insert(EncodeEnded(dropped.AsGap()));
  for (size_t i = kept; i < records.size(); ++i) Erase(records[i].second);
}

void SessionHistory::TrimAll(FunctionRef<size_t(std::string_view ns)> records_max) {
  for (auto at = by_user_.begin(); at != by_user_.end();) {
    const std::string ns(at->first.first);
    const std::string user(at->first.second);
    Trim(ns, user, records_max(ns));
    at = by_user_.upper_bound({User(ns, user), last_});
  }
}

void SessionHistory::Forget(const SessionForgetOp& op) {
  const User user(op.ns, op.user);
  for (auto at = by_user_.lower_bound({user, 0}); at != by_user_.end() && at->first == user;) {
    const Number number = at++->second;
    if (!op.handle || ViewEnded(records_.at(number)).handle == *op.handle) Erase(number);
  }
}

void SessionHistory::Shorten(TimeMs history_ms, std::function<bool(std::string_view ns)> applies) {
  shortenings_.push_back({last_, history_ms, std::move(applies)});
  Rewrite(kRewrittenAtOnce);
}

bool SessionHistory::Rewrite(size_t budget) {
  for (; !shortenings_.empty() && budget > 0; --budget) {
    if (in_pass_ == 0) in_pass_ = shortenings_.size();
    const auto at = records_.upper_bound(rewritten_);
    if (at == records_.end() || at->first > shortenings_[in_pass_ - 1].last) {
      shortenings_.erase(shortenings_.begin(),
                         shortenings_.begin() + static_cast<ptrdiff_t>(in_pass_));
      in_pass_ = 0;
      rewritten_ = 0;
      continue;
    }
    rewritten_ = at->first;
    const EndedSession record = Shortened(rewritten_, shortenings_);
    if (record.until == ViewEnded(at->second).until) continue;
    if (record.until != 0) Insert(EncodeEnded(record));
    Erase(rewritten_);
  }
  return shortenings_.empty();
}

bool SessionHistory::Sweep(TimeMs now, size_t budget) {
  for (; !empty() && NextDue() <= now; --budget) {
    if (budget == 0) return false;
    Erase(by_until_.begin()->second);
  }
  return Rewrite(budget);
}

void SessionHistory::BeginCapture(std::function<void(std::string_view record)> take) {
  capture_ = {std::move(take), 0, last_, shortenings_};
}

bool SessionHistory::StepCapture(size_t& budget) {
  for (auto at = records_.lower_bound(capture_->next);
       at != records_.end() && at->first <= capture_->last; ++at, --budget) {
    if (budget == 0) return false;
    Read(at->first, capture_->shortenings, capture_->take);
    capture_->next = at->first + 1;
  }
  return true;
}

// HistoryCuts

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
    // An expiry has the serial 0.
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
