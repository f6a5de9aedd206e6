#include "store/cluster/logins/user_answers.h"

#include <algorithm>

#include "store/base/hash.h"
#include "store/base/inject_bug.h"
#include "store/operations/sessions/quota.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/timed_out.h"
#include "store/rows/user_block.h"

namespace cloakroom {
namespace {

constexpr size_t kEndBytes = 64;  // the size of the op that ends a session
// The minimum gap between two logins of a user, so that their timestamps order them across shards.
constexpr int64_t kBetweenUs = 2000;
// The limit on remembered session counts. A login whose count was dropped must count again.
constexpr size_t kLastCountsMax = 8192;

uint64_t UserHashOf(const UserMessage& message) {
  return HashBytes(message.user, HashBytes(message.ns, 0));
}

}  // namespace

UserAnswers::UserAnswers(ShardRpc& rpc, CrossShardLogins& logins, UserChecks& checks)
    : rpc_(rpc), logins_(logins), checks_(checks) {
  rpc.transport.SetHandler(NodeMessageKind::kUser, [this](const auto& message) {
    return rpc_.epoch != 0 && Handle(message);
  });
}

void UserAnswers::Step() {
  for (auto at = locks_.begin(); at != locks_.end();)
    at = StepLock(at->second) ? std::next(at) : locks_.erase(at);
}

bool UserAnswers::Handle(const RpcTransport::Message& asked) {
  using Operation = UserMessage::Operation;
  const Result<UserMessage> message = DecodeUserMessage(asked.payload);
  if (!message) return true;
  if (message->operation == Operation::kEvict) return Evict(asked.from, *message);
  if (message->operation == Operation::kCount) return Count(asked.from, *message);
  if (message->operation == Operation::kResolve) return Resolve(asked.from, *message);
  // A migrating slot may already have a new owner, with revocations that this shard lacks.
  if (!rpc_.Serves(SlotOf(message->user))) return false;
  if (message->operation == Operation::kCheck)
    Reply(asked.from, Check(*message));
  else
    TakeForLock(asked, *message);
  return true;
}

void UserAnswers::Reply(NodeId to, const UserAnswer& answer, AckLevel level) {
  // Even a read-only answer may reveal that a session has ended.
  if (level == AckLevel::kMemory && rpc_.shard.replica_acks().readers_lag())
    level = AckLevel::kReaders;
  rpc_.transport.Send(to, NodeMessageKind::kUserAnswer, Encode(answer), level);
}

void UserAnswers::TakeForLock(const RpcTransport::Message& asked, const UserMessage& message) {
  Lock& lock = locks_[{std::string(message.ns), std::string(message.user)}];
  const JobId job(asked.from, message.epoch, message.number);
  const auto known = std::ranges::find(lock.logins, job, &Login::job);
  if (message.operation == UserMessage::Operation::kUnlock) {
    if (known == lock.logins.end()) return;
    if (known == lock.logins.begin()) lock.free_from_us = rpc_.NowUs() + kBetweenUs;
    lock.logins.erase(known);
  } else if (known == lock.logins.end()) {
    lock.logins.push_back({asked, job, true});
  } else {
    *known = {asked, job, true};
  }
}

/// Grants the lock to the first waiting login. Returns whether the lock is still needed.
bool UserAnswers::StepLock(Lock& lock) {
  const int64_t now_us = rpc_.NowUs();
  while (!lock.logins.empty() &&
         now_us - lock.logins.front().asked.received_us > UserChecks::kLockUs)
    lock.logins.pop_front();
  if (now_us < lock.free_from_us) return true;
  if (lock.logins.empty()) return false;
  Login& first = lock.logins.front();
  if (std::exchange(first.is_due, false))
    Reply(first.asked.from, Check(*DecodeUserMessage(first.asked.payload)));
  return true;
}

UserAnswer UserAnswers::AnswerTo(const UserMessage& message) const {
  return {message.epoch, message.number, message.round, rpc_.shard_id, owners_, rpc_.ReadAt()};
}

UserAnswer UserAnswers::Check(const UserMessage& message) const {
  UserAnswer answer = AnswerTo(message);
  answer.set_blocked(IsBlocked(shard_.keys(), message.ns, message.user, shard_.now()));
  if ((!message.auth_wall && !message.auth_age_ms) || InjectBug(Bug::kLoginOutlivesRevocation))
    return answer;
  const SessionSpace& sessions = rpc_.sessions();
  const AuthTime login = message.auth_wall
                             ? AuthTime::OfWall(*message.auth_wall, shard_.wall_offset_ms(),
                                                shard_.largest_wall_offset_ms())
                             : AuthTime::OfAge(*message.auth_age_ms, shard_.now());
  const Result<TimeMs> checked = CheckAuthAt(sessions, sessions.FindNamespace(message.ns),
                                             message.user, login, 0, shard_.now());
  if (!checked) answer.set_refusal(checked.error());
  return answer;
}

/// Whether the user has an outgoing session. If so, delays further departures for this message.
bool UserAnswers::AwaitsDeparture(const UserMessage& message) {
  constexpr TimeMs kDelayMs = 10;
  if (!logins_.IsOutgoing(message.ns, message.user) || InjectBug(Bug::kCapMissesSession))
    return false;
  logins_.transits().DelayDepartures(message.ns, message.user, kDelayMs);
  return true;
}

/// Counts the user's sessions and sends the answer. Returns false if the request must wait.
bool UserAnswers::Count(NodeId from, const UserMessage& message) {
  if (AwaitsDeparture(message) || logins_.IsAboutToLogIn(message.ns, message.user)) return false;
  if (!InjectBug(Bug::kCapMissesSession)) checks_.RestartRivals(from, message);
  if (jobs_.size() >= kLastCountsMax) {
    last_counts_.clear();
    jobs_.clear();
  }
  const JobId job(from, message.epoch, message.number);
  if (Progress& progress = jobs_[job]; progress.round <= message.round) {
    progress = {message.round, {}};
    last_counts_[UserHashOf(message)] = job;
  }
  UserAnswer answer = AnswerTo(message);
  if (message.delay_ms && !InjectBug(Bug::kCapMissesSession)) {
    SessionTransits& transits = logins_.transits();
    transits.DelayDepartures(message.ns, message.user, *message.delay_ms);
    answer.quiet_us = static_cast<uint32_t>(
        std::min<int64_t>(transits.QuietUs(message.ns, message.user), UINT32_MAX));
  }
  const SessionSpace& sessions = rpc_.sessions();
  if (const Namespace* const ns = sessions.FindNamespace(message.ns)) {
    const TimeMs now = shard_.now();
    answer.count = sessions.users().Count(*ns, message.user, now);
    for (const UserSession& each :
         sessions.users().Oldest(*ns, message.user, now, nullptr, UserAnswer::kListedMax)) {
      // A newer preset may have shortened the session's lifetime.
      const FoundSession found = FindSession(sessions, each.key, now);
      if (!found.is_device())
        --answer.count;
      else if (!message.lists_timed_out || GivesWayToLogin(sessions, found, now))
        answer.sessions.push_back({each.handle, std::max<TimeMs>(now - each.seen, 0)});
    }
  }
  Reply(from, answer);
  return true;
}

/// Answers with the successor of a rotated token. Returns false if the request must wait.
bool UserAnswers::Resolve(NodeId from, const UserMessage& message) {
  if (!message.destination) return true;
  if (!rpc_.Owns(message.destination->slot()) || logins_.IsOutgoing(*message.destination, 0))
    return false;
  UserAnswer answer = AnswerTo(message);
  answer.successor = SuccessorSession(rpc_.sessions(), *message.destination, shard_.now());
  Reply(from, answer);
  return true;
}

/// Evicts the requested sessions and sends the answer. Returns false if the request must wait.
bool UserAnswers::Evict(NodeId from, const UserMessage& message) {
  if (!rpc_.MayLog(kEndBytes * message.handles.size()) || AwaitsDeparture(message)) return false;
  UserAnswer answer = AnswerTo(message);
  const SessionSpace& sessions = rpc_.sessions();
  const Namespace* const ns = sessions.FindNamespace(message.ns);
  const JobId job(from, message.epoch, message.number);
  Progress& progress = jobs_[job];
  progress.round = std::max(progress.round, message.round);
  // An eviction is stale if a later count has seen its sessions alive and may have chosen other
  // victims.
  const bool is_stale = last_counts_[UserHashOf(message)] != job || progress.round > message.round;
  WriteBatch batch;
  for (const SessionHandle& handle : message.handles) {
    if (ns == nullptr || is_stale) break;
    const auto key = sessions.users().FindHandle(*ns, message.user, handle, shard_.now());
    if (!key) continue;
    if (!sessions.IsOpen(key->slot())) return false;
    AddEnd(sessions, *ns, *key, SessionEnd::kEvicted, shard_.now(), batch);
    answer.sessions.push_back({handle, 0});
  }
  sessions.writer().ActFor(&message.actor);
  shard_.Commit(batch);
  sessions.writer().ActFor(nullptr);
  progress.ended.insert(progress.ended.end(), answer.sessions.begin(), answer.sessions.end());
  // List all sessions ended so far, because an earlier answer may have been lost.
  answer.sessions = progress.ended;
  Reply(from, answer, LogoutLevel(sessions.PolicyOf(ns)));
  return true;
}

}  // namespace cloakroom
