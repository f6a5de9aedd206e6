#include "store/cluster/logins/user_answers.h"

#include <algorithm>

#include "store/types/session_rules.h"

namespace cloakroom {
namespace {

constexpr size_t kAskedMax = 16'384;  // the senders ask again
constexpr size_t kEndBytes = 64;      // of the op that ends a session
// Between two logins of a user. Their times then tell their order, whichever shards have them.
constexpr int64_t kBetweenUs = 2000;

}  // namespace

void UserAnswers::OnTopologyChanged(ShardId shard, uint64_t owners) {
  self_ = shard;
  owners_ = owners;
}

void UserAnswers::Stop() {
  queue_.clear();
  done_.clear();
  locks_.clear();
}

void UserAnswers::OnMessage(const NodeMessage& message) {
  if (queue_.size() < kAskedMax) queue_.push_back({message.from, std::string(message.payload)});
}

void UserAnswers::Step(uint64_t safe) {
  for (const Asked& asked : std::exchange(queue_, {})) Take(asked);
  for (auto at = locks_.begin(); at != locks_.end();)
    at = StepLock(at->second) ? std::next(at) : locks_.erase(at);
  for (; !done_.empty() && done_.front().record <= safe; done_.pop_front())
    send_(done_.front().from, done_.front().payload);
}

void UserAnswers::Take(const Asked& asked) {
  using Verb = UserMessage::Verb;
  const Result<UserMessage> message = DecodeUserMessage(asked.payload);
  if (!message) return;
  if (message->verb == Verb::kCount) return send_(asked.from, Encode(Count(*message)));
  if (message->verb == Verb::kEvict) {
    const std::optional<UserAnswer> answer = Evict(*message);
    if (!answer) return;
    const uint64_t record = shard_.Commit(batch_);
    shard_.replica_acks().Await(record);
    return done_.push_back({asked.from, record, Encode(*answer)});
  }
  // The sender will learn the next owner of the user's slot.
  if (!std::as_const(shard_).keys().sessions().Owns(SlotOf(message->user))) return;
  if (message->verb == Verb::kCheck) return send_(asked.from, Encode(Check(*message)));
  TakeForLock(asked, *message);
}

void UserAnswers::TakeForLock(const Asked& asked, const UserMessage& message) {
  Lock& lock = locks_[{std::string(message.ns), std::string(message.user)}];
  const std::pair job(message.epoch, message.number);
  const int64_t now_us = clock_.MonotonicUs();
  const auto known = std::find_if(lock.logins.begin(), lock.logins.end(),
                                  [&job](const Login& login) { return login.job == job; });
  if (message.verb == UserMessage::Verb::kUnlock) {
    if (known == lock.logins.end()) return;
    if (known == lock.logins.begin()) lock.free_from_us = now_us + kBetweenUs;
    lock.logins.erase(known);
  } else if (known == lock.logins.end()) {
    lock.logins.push_back({asked, job, now_us, true});
  } else {
    *known = {asked, job, now_us, true};
  }
}

/// Tells the first login that it has the lock. Returns whether the lock is still needed.
bool UserAnswers::StepLock(Lock& lock) {
  const int64_t now_us = clock_.MonotonicUs();
  while (!lock.logins.empty() && now_us - lock.logins.front().heard_us > kLockUs)
    lock.logins.pop_front();
  if (now_us < lock.free_from_us) return true;
  if (lock.logins.empty()) return false;
  Login& first = lock.logins.front();
  if (!std::exchange(first.is_due, false)) return true;
  if (const Result<UserMessage> message = DecodeUserMessage(first.asked.payload))
    send_(first.asked.from, Encode(Check(*message)));
  return true;
}

UserAnswer UserAnswers::AnswerTo(const UserMessage& message) const {
  return {.epoch = message.epoch,
          .number = message.number,
          .round = message.round,
          .from = self_,
          .owners = owners_,
          .wall = ToWall(shard_.now(), shard_.wall_offset_ms())};
}

UserAnswer UserAnswers::Check(const UserMessage& message) const {
  UserAnswer answer = AnswerTo(message);
  if (!message.auth_wall) return answer;
  const SessionSpace& sessions = std::as_const(shard_).keys().sessions();
  const Result<TimeMs> checked =
      CheckAuthAt(sessions, sessions.FindNamespace(message.ns), message.user,
                  AuthTime::OfWall(*message.auth_wall, shard_.wall_offset_ms(),
                                   shard_.largest_wall_offset_ms()),
                  0, shard_.now());
  if (!checked) answer.revoked = checked.error().message;
  return answer;
}

UserAnswer UserAnswers::Count(const UserMessage& message) const {
  UserAnswer answer = AnswerTo(message);
  const SessionSpace& sessions = std::as_const(shard_).keys().sessions();
  const Namespace* const ns = sessions.FindNamespace(message.ns);
  if (ns == nullptr) return answer;
  const TimeMs now = shard_.now();
  answer.count = sessions.users().Count(*ns, message.user, now);
  for (const UserSession& each :
       sessions.users().Oldest(*ns, message.user, now, nullptr, UserAnswer::kListedMax)) {
    // A newer preset may have cut its lifetimes.
    if (FindSession(sessions, each.key, now).state == SessionSpace::TokenState::kEnded)
      --answer.count;
    else
      answer.sessions.push_back({each.handle, std::max<TimeMs>(now - each.seen, 0)});
  }
  return answer;
}

/// Adds the ends of the sessions to the batch. No value: that is not possible now.
std::optional<UserAnswer> UserAnswers::Evict(const UserMessage& message) {
  batch_.Clear();
  const size_t bytes = kEndBytes * message.handles.size();
  if (!shard_.durability().CanAccept(bytes) ||
      shard_.durability().MakeLogRoom(bytes) != LogRoom::kYes)
    return std::nullopt;
  UserAnswer answer = AnswerTo(message);
  const SessionSpace& sessions = std::as_const(shard_).keys().sessions();
  const Namespace* const ns = sessions.FindNamespace(message.ns);
  if (ns == nullptr) return answer;
  for (const SessionHandle& handle : message.handles) {
    const auto key = sessions.users().FindHandle(*ns, message.user, handle, shard_.now());
    if (!key) continue;
    if (!sessions.IsOpen(key->slot())) return std::nullopt;
    AddEnd(sessions, *ns, *key, SessionEnd::kEvicted, shard_.now(), batch_);
    answer.sessions.push_back({handle, 0});
  }
  return answer;
}

}  // namespace cloakroom
