#include "store/cluster/logins/user_checks.h"

#include <algorithm>

#include "store/cluster/logins/user_answers.h"

namespace cloakroom {
namespace {

constexpr int64_t kCheckUs = 5'000'000;  // then a shard that is silent makes the check fail
constexpr int64_t kCheckAgainUs = 50'000;
// An outcome holds while the lock surely does. Its evictions are kept for a login that takes long.
constexpr int64_t kValidUs = UserAnswers::kLockUs / 2;
constexpr int64_t kKeptUs = 6'000'000;

}  // namespace

void UserChecks::OnTopologyChanged(uint64_t epoch) {
  if (epoch != epoch_) Stop();
  epoch_ = epoch;
  const uint64_t owners = OwnersNumber(events_.topology());
  const bool have_moved = std::exchange(owners_, owners) != owners;
  for (auto& [number, job] : jobs_) {
    job.sent_us = 0;
    if (have_moved && job.stage == Stage::kCounts) BeginRound(job, Stage::kCounts);
  }
}

void UserChecks::Stop() {
  const bool any = !jobs_.empty();
  jobs_.clear();
  by_client_.clear();
  answers_.clear();
  epoch_ = 0;
  if (any) events_.settled();
}

std::optional<Result<void>> UserChecks::Check(uint64_t client, const Request& request) {
  const int64_t now_us = clock_.MonotonicUs();
  std::vector<SessionHandle> evicted;
  if (const auto known = by_client_.find(client); known != by_client_.end()) {
    const Job& job = jobs_.at(known->second);
    const bool is_same = job.request == request;
    if (is_same && job.stage != Stage::kSettled) return std::nullopt;
    if (is_same && now_us - job.began_us < kValidUs) return job.outcome;
    evicted = End(client);
    if (!is_same) evicted.clear();
  }
  by_client_[client] = ++last_;
  Job& job = jobs_[last_];
  job.client = client;
  job.request = request;
  job.began_us = now_us;
  job.evicted = std::move(evicted);
  return std::nullopt;
}

std::vector<SessionHandle> UserChecks::End(uint64_t client) {
  const auto known = by_client_.find(client);
  if (known == by_client_.end()) return {};
  Job& job = jobs_.at(known->second);
  by_client_.erase(known);
  job.stage = Stage::kOver;
  return std::move(job.evicted);
}

void UserChecks::Step() {
  for (const std::string& bytes : std::exchange(answers_, {}))
    if (const Result<UserAnswer> answer = DecodeUserAnswer(bytes)) Take(*answer);
  for (auto at = jobs_.begin(); at != jobs_.end();)
    at = Advance(at->first, at->second) ? std::next(at) : jobs_.erase(at);
}

/// Returns whether the job goes on.
bool UserChecks::Advance(uint64_t number, Job& job) {
  const int64_t age_us = clock_.MonotonicUs() - job.began_us;
  if (job.stage == Stage::kSettled) {
    if (age_us < kKeptUs) return true;
    End(job.client);
  }
  if (job.stage == Stage::kOver) {
    if (job.request.cap.max != 0)
      events_.send(HomeOf(job), Encode(MessageOf(number, job, UserMessage::Verb::kUnlock)));
    return false;
  }
  if (age_us < kCheckUs) {
    Send(number, job);
    return true;
  }
  Settle(job, Fail(Code::kVerbatim,
                   "PARTIAL Shard {} has not answered about the user's sessions, so the login was "
                   "not made",
                   job.waiting.empty() ? HomeOf(job) : *job.waiting.begin()));
  return true;
}

ShardId UserChecks::HomeOf(const Job& job) const {
  const TopologyShard* const home = events_.topology().OwnerOf(SlotOf(job.request.user));
  return home == nullptr ? kNoShard : home->id;
}

UserMessage UserChecks::MessageOf(uint64_t number, const Job& job, UserMessage::Verb verb) const {
  return {.verb = verb,
          .epoch = epoch_,
          .number = number,
          .round = job.round,
          .ns = job.request.ns,
          .user = job.request.user};
}

void UserChecks::BeginRound(Job& job, Stage stage) {
  job.stage = stage;
  job.sent_us = 0;
  ++job.round;
  job.waiting.clear();
  if (stage == Stage::kEvicts) {
    for (const Counted& each : job.counted) job.waiting.insert(each.shard);
    return;
  }
  job.asked_wall = ToWall(shard_.now(), shard_.wall_offset_ms());
  job.owners = owners_;
  job.count = 0;
  job.counted.clear();
  for (const SlotRange& range : events_.topology().slots) job.waiting.insert(range.shard);
}

void UserChecks::Send(uint64_t number, Job& job) {
  using Verb = UserMessage::Verb;
  const int64_t now_us = clock_.MonotonicUs();
  if (job.sent_us != 0 && now_us - job.sent_us < kCheckAgainUs) return;
  const bool is_repeated = std::exchange(job.sent_us, now_us) != 0;
  if (job.stage == Stage::kLocks || is_repeated) {  // to ask again keeps the lock
    UserMessage lock =
        MessageOf(number, job, job.request.cap.max == 0 ? Verb::kCheck : Verb::kLock);
    lock.round = 0;
    lock.auth_wall = job.request.auth_wall;
    events_.send(HomeOf(job), Encode(lock));
  }
  // The sessions of a shard that has left are elsewhere.
  const auto has_left = [this](ShardId shard) { return !events_.topology().FindShard(shard); };
  if (std::any_of(job.waiting.begin(), job.waiting.end(), has_left))
    return BeginRound(job, Stage::kCounts);
  for (const ShardId shard : job.waiting) {
    UserMessage message =
        MessageOf(number, job, job.stage == Stage::kCounts ? Verb::kCount : Verb::kEvict);
    for (const Counted& each : job.counted)
      if (job.stage == Stage::kEvicts && each.shard == shard)
        message.handles.push_back(each.handle);
    events_.send(shard, Encode(message));
  }
}

void UserChecks::Take(const UserAnswer& answer) {
  const auto found = jobs_.find(answer.number);
  if (answer.epoch != epoch_ || found == jobs_.end()) return;
  Job& job = found->second;
  if (answer.round != job.round || job.stage == Stage::kSettled || job.stage == Stage::kOver)
    return;
  if (job.stage == Stage::kLocks) {
    if (!answer.revoked.empty()) return Settle(job, Fail(Code::kRevoked, "{}", answer.revoked));
    return job.request.cap.max == 0 ? Settle(job, {}) : BeginRound(job, Stage::kCounts);
  }
  if (!job.waiting.contains(answer.from)) return;
  if (job.stage == Stage::kCounts) return TakeCount(job, answer);
  job.waiting.erase(answer.from);
  // A session that was not found has ended by itself, or has moved.
  const auto is_missed = [&answer](const Counted& each) {
    return each.shard == answer.from &&
           std::none_of(answer.sessions.begin(), answer.sessions.end(),
                        [&each](const auto& ended) { return ended.handle == each.handle; });
  };
  if (std::erase_if(job.counted, is_missed) > 0) job.counts_again = true;
  if (!job.waiting.empty()) return;
  for (const Counted& each : job.counted)
    if (job.evicted.size() < kEvictedListedMax) job.evicted.push_back(each.handle);
  return job.counts_again ? BeginRound(job, Stage::kCounts) : Settle(job, {});
}

void UserChecks::TakeCount(Job& job, const UserAnswer& answer) {
  // If two shards disagreed on the owner of a slot, its sessions would count twice, or not at all.
  if (answer.owners != job.owners) return;
  job.waiting.erase(answer.from);
  job.count += answer.count;
  // The other wall clock is believed as far as the times of question and answer allow.
  const TimeMs now_wall = std::max(ToWall(shard_.now(), shard_.wall_offset_ms()), job.asked_wall);
  const TimeMs answered = std::clamp(answer.wall, job.asked_wall, now_wall);
  for (const UserAnswer::Session& each : answer.sessions)
    if (each.handle != job.request.self)
      job.counted.push_back({answered - each.unseen_ms, each.handle, answer.from});
  if (job.waiting.empty()) Decide(job);
}

/// Called when all shards have counted.
void UserChecks::Decide(Job& job) {
  const SessionCap& cap = job.request.cap;
  const uint64_t live = job.count + (job.request.self ? 0 : 1);
  if (live <= cap.max) return Settle(job, {});
  if (cap.on_limit == OnLimit::kReject)
    return Settle(job, Fail(Code::kSessionLimit, "{}", cap.max));
  std::stable_sort(job.counted.begin(), job.counted.end(),
                   [](const Counted& a, const Counted& b) { return a.seen_wall < b.seen_wall; });
  // A shard may have further sessions behind those that it has listed, one of which may be `self`.
  const uint64_t over = live - cap.max;
  job.counted.resize(std::min<uint64_t>({over, job.counted.size(), UserAnswer::kListedMax - 1}));
  job.counts_again = job.counted.size() < over;
  if (job.counted.empty()) return Settle(job, {});  // presets have ended all that were listed
  BeginRound(job, Stage::kEvicts);
}

void UserChecks::Settle(Job& job, Result<void> outcome) {
  job.stage = Stage::kSettled;
  job.began_us = clock_.MonotonicUs();
  job.outcome = std::move(outcome);
  events_.settled();
}

}  // namespace cloakroom
