#include "store/sessions/session_history.h"

#include <algorithm>
#include <iterator>

#include "store/base/hash.h"

namespace cloakroom {
namespace {

constexpr size_t kRecordNodesBytes = 288;  // of the map and the three indexes, as malloc gives them
constexpr size_t kTokenNodeBytes = 64;
constexpr size_t kScannedAtOnce = 64;

}  // namespace

EndedSession SessionHistory::First() const {
  return ViewEnded(records_.at(by_until_.begin()->second));
}

void SessionHistory::ForEachOfUser(std::string_view ns, std::string_view user, Visit visit) const {
  const User wanted(ns, user);
  for (auto at = by_user_.lower_bound({wanted, 0}); at != by_user_.end() && at->first == wanted;
       ++at)
    visit(records_.at(at->second));
}

void SessionHistory::ForEachOfToken(const SessionKey& token, Visit visit) const {
  for (auto at = by_token_.lower_bound({token, 0}); at != by_token_.end() && at->first == token;
       ++at)
    visit(records_.at(at->second));
}

uint64_t SessionHistory::Scan(uint64_t cursor, Visit visit) const {
  auto at = records_.lower_bound(cursor);
  for (size_t left = kScannedAtOnce; left > 0 && at != records_.end(); --left, ++at)
    visit(at->second);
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
  const auto strays = strays_.try_emplace(std::string(record.ns)).first;
  strays->second = adds ? strays->second + 1 : strays->second - 1;
  if (strays->second == 0) strays_.erase(strays);
}

void SessionHistory::Erase(Number number) {
  const auto at = records_.find(number);
  if (capture_ && number >= capture_->next && number <= capture_->last) capture_->take(at->second);
  Index(number, at->second, false);
  records_.erase(at);
}

void SessionHistory::Add(std::string record) {
  record.shrink_to_fit();
  const std::string& bytes = records_.emplace(++last_, std::move(record)).first->second;
  const EndedSession added = ViewEnded(bytes);
  Forget({added.ns, added.user, added.handle});
  Index(last_, bytes, true);
  const User user(added.ns, added.user);
  const auto begin = by_user_.lower_bound({user, 0});
  const auto end = by_user_.upper_bound({user, last_});
  if (static_cast<size_t>(std::distance(begin, end)) <= kUserRecordsMax) return;
  const auto order = [this](const auto& each) {
    return ViewEnded(records_.at(each.second)).order();
  };
  Erase(std::ranges::min_element(begin, end, {}, order)->second);
}

void SessionHistory::Forget(const SessionForgetOp& op) {
  const User user(op.ns, op.user);
  for (auto at = by_user_.lower_bound({user, 0}); at != by_user_.end() && at->first == user;) {
    const Number number = at++->second;
    if (!op.handle || ViewEnded(records_.at(number)).handle == *op.handle) Erase(number);
  }
}

void SessionHistory::Shorten(TimeMs history_ms, FunctionRef<bool(std::string_view ns)> applies) {
  const Number last = last_;
  for (auto at = records_.begin(); at != records_.end() && at->first <= last;) {
    const auto& [number, bytes] = *at++;
    EndedSession record = ViewEnded(bytes);
    if (record.until <= record.ended + history_ms || !applies(record.ns)) continue;
    record.until = record.ended + history_ms;
    if (history_ms == 0)
      Erase(number);
    else
      Add(EncodeEnded(record));
  }
}

bool SessionHistory::Sweep(TimeMs now, size_t budget) {
  for (; !empty() && NextDue() <= now; --budget) {
    if (budget == 0) return false;
    Erase(by_until_.begin()->second);
  }
  return true;
}

void SessionHistory::BeginCapture(std::function<void(std::string_view record)> take) {
  capture_ = {std::move(take), 0, last_};
}

bool SessionHistory::StepCapture(size_t& budget) {
  for (auto at = records_.lower_bound(capture_->next);
       at != records_.end() && at->first <= capture_->last; ++at, --budget) {
    if (budget == 0) return false;
    capture_->take(at->second);
    capture_->next = at->first + 1;
  }
  return true;
}

}  // namespace cloakroom
