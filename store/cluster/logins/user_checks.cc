#include "store/cluster/logins/user_checks.h"

#include <algorithm>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/cluster/logins/session_transits.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/session_rules.h"
#include "store/rows/user_block.h"

namespace cloakroom {
namespace {

// The result of a check is valid only as long as the user's lock is certain to be held.
constexpr int64_t kValidUs = UserChecks::kLockUs / 2;
constexpr int64_t kKeptUs = 6'000'000;
constexpr int64_t kResumeIntervalUs = 1'000'000;

/// The name of a client's call to `shard`. kNoShard stands for the call that asks for the lock.
std::string CheckCallOf(uint64_t client, ShardId shard) {
  return fmt::format("k{}:{}", client, shard);
}

}  // namespace

UserChecks::UserChecks(ShardRpc& rpc) : rpc_(rpc) {
  rpc.transport.SetHandler(NodeMessageKind::kUserAnswer, [&rpc](const auto& message) {
    // Call numbers may repeat after a restart of this node, but never within an epoch.
    const Result<UserAnswer> answer = DecodeUserAnswer(message.payload);
    if (answer && answer->epoch == rpc.epoch)
      rpc.calls.OnReply(NodeMessageKind::kUser, answer->round, message.payload);
    return true;
  });
}

void UserChecks::OnTopologyChanged() {
  const uint64_t owners = OwnersNumber(rpc_.peers.topology());
  if (std::exchange(owners_, owners) == owners) return;
  slots_.clear();
  for (const SlotRange& range : rpc_.peers.topology().slots) slots_[range.shard] = range.first;
  for (auto& [client, job] : jobs_)
    if (!job.waiting.empty()) Count(job);
}

void UserChecks::Stop() {
  while (!jobs_.empty()) End(*rpc_.woken.insert(jobs_.begin()->first).first);
}

void UserChecks::EndChecks() {
  for (auto next = jobs_.begin(); next != jobs_.end();) {
    const Job& job = (next++)->second;
    if (job.evictions == nullptr) End(*rpc_.woken.insert(job.client).first);
  }
}

std::optional<Result<void>> UserChecks::Check(uint64_t client, const Request& request) {
  if (const auto known = jobs_.find(client); known != jobs_.end()) {
    const Job& job = known->second;
    const bool is_valid = !job.is_outdated && rpc_.NowUs() - job.settled_us < kValidUs;
    if (job.request == request && (!job.outcome || is_valid)) return job.outcome;
    End(client);
  }
  Lock(jobs_[client] = {client, ++last_, request, rpc_.DeadlineUs()});
  return std::nullopt;
}

bool UserChecks::NeedsEvictions(uint64_t client) const {
  const auto known = jobs_.find(client);
  return known != jobs_.end() && !known->second.evicted.empty();
}

PendingEviction UserChecks::PendingEvictionOf(uint64_t client) const {
  const Request& request = jobs_.at(client).request;
  return {request.ns, request.user, request.cap.max, Victims(client), request.actor};
}

std::shared_ptr<const Evictions> UserChecks::EvictAfter(uint64_t client, RowKey row,
                                                        LoginOutcome login) {
  DCHECK(NeedsEvictions(client) && jobs_.at(client).outcome && *jobs_.at(client).outcome);
  auto node = jobs_.extract(client);
  node.key() = node.mapped().client = UINT64_MAX - node.mapped().number;
  Job& job = jobs_.insert(std::move(node)).position->second;
  if (job.request.cap.on_limit == OnLimit::kReject) {
    // The login has taken the place of these devices, so they end even if one resumes meanwhile.
    job.request.cap.on_limit = OnLimit::kEvict;
    job.only_victims = job.evicted;
  }
  job.login = std::move(login);
  job.row = std::move(row);
  return job.evictions = std::make_shared<Evictions>();
}

void UserChecks::ResumeEvictions(FunctionRef<bool(const SessionKey& token)> is_parked) {
  const Keyspace& keys = rpc_.keys();
  if (keys.Size(kReceiptsDb) == 0 || rpc_.NowUs() < next_resume_us_) return;
  next_resume_us_ = rpc_.NowUs() + kResumeIntervalUs;
  // A full scan is cheap, because there is about one entry per unfinished command.
  std::set<std::string> names;
  const auto collect = [&names](const Entry& entry) { names.emplace(entry.key()); };
  uint64_t cursor = 0;
  do cursor = keys.Scan(kReceiptsDb, cursor, 0, collect);
  while (cursor != 0);
  for (const auto& [client, job] : jobs_) names.erase(job.row.bytes);

  for (const std::string& name : names) {
    const RowKey row{kReceiptsDb, name};
    const std::optional<SessionKey> token = PendingEviction::TokenIn(row.db, name);
    if (!token || !rpc_.Serves(row.slot()) || is_parked(*token)) continue;
    const std::optional<PendingEviction> pending = PendingEviction::At(keys, row);
    if (!pending) {
      DeletePending(row);
      continue;
    }
    const uint64_t unused_client = UINT64_MAX - ++last_;
    Lock(jobs_[unused_client] = {.client = unused_client,
                                 .number = last_,
                                 .request = {.ns = pending->ns,
                                             .user = pending->user,
                                             .cap = {pending->max, OnLimit::kEvict},
                                             .actor = pending->actor},
                                 .until_us = rpc_.DeadlineUs(),
                                 .evictions = std::make_shared<Evictions>(),
                                 .row = row,
                                 .only_victims = pending->victims,
                                 .is_resumed = true});
  }
}

/// If the row cannot be deleted now, ResumeEvictions counts again and then deletes it.
void UserChecks::DeletePending(const RowKey& row) {
  if (!rpc_.Serves(row.slot()) || row.Find(rpc_.keys()) == nullptr || !rpc_.MayLog()) return;
  WriteBatch batch;
  row.Delete(rpc_.keys(), batch);
  rpc_.shard.Commit(batch);
}

bool UserChecks::IsEvicting(std::string_view ns, std::string_view user) const {
  return std::ranges::any_of(jobs_, [&](const auto& each) {
    const Job& job = each.second;
    return job.evictions != nullptr && !job.is_resumed && job.request.user == user &&
           job.request.ns == ns;
  });
}

std::optional<Result<SessionKey>> UserChecks::Resolve(uint64_t client, std::string_view user,
                                                      const SessionKey& token) {
  const Request request{.ns = "", .user = std::string(user), .old_token = token};
  if (const auto known = jobs_.find(client);
      known != jobs_.end() && known->second.request == request) {
    const Job& job = known->second;
    if (!job.outcome) return std::nullopt;
    if (!*job.outcome) return Result<SessionKey>(tl::unexpected(job.outcome->error()));
    return Result<SessionKey>(job.resolved.value_or(token));
  }
  End(client);
  AskToResolve(jobs_[client] = {client, ++last_, request, rpc_.DeadlineUs()}, token);
  return std::nullopt;
}

void UserChecks::AskToResolve(Job& job, const SessionKey& token) {
  UserMessage message = MessageOf(job, UserMessage::Operation::kResolve);
  message.destination = token;
  Call(job, kNoShard, std::move(message), &UserChecks::OnResolved);
}

/// Handles another shard's answer about a rotated token, following the session into further shards.
CallStatus UserChecks::OnResolved(Job& job, const UserAnswer& answer) {
  std::optional<SessionKey> next = answer.successor;
  // The session may have come back to this shard, and left it again.
  if (next && rpc_.Owns(next->slot()) && !InjectBug(Bug::kExceptStopsAtReturn))
    next = SuccessorSession(rpc_.sessions(), *next, rpc_.shard.now()).value_or(*next);
  if (next) job.resolved = next;
  if (next && !rpc_.Owns(next->slot()) && ++job.count < RotatedToken::kMax)
    AskToResolve(job, *next);
  else
    Settle(job, {});
  return CallStatus::kDone;
}

void UserChecks::End(uint64_t client) {
  const auto ended = jobs_.extract(client);
  if (ended.empty()) return;
  Job& job = ended.mapped();
  CancelRound(job);
  rpc_.calls.Cancel(CheckCallOf(client, kNoShard));
  if (job.request.cap.max != 0)
    rpc_.transport.Send(rpc_.PrimaryOf(SlotOf(job.request.user)), NodeMessageKind::kUser,
                        Encode(MessageOf(job, UserMessage::Operation::kUnlock)), AckLevel::kMemory);
  if (job.evictions == nullptr) return;
  if (job.login || !job.outcome || !*job.outcome)
    job.evictions->outcome = Fail(Code::kUnavailable, "the evictions were interrupted");
  else
    job.evictions->outcome = std::move(job.evicted);
}

void UserChecks::Recheck(std::string_view ns, std::string_view user) {
  for (auto next = jobs_.begin(); next != jobs_.end();) {
    const Job& job = (next++)->second;
    if (job.request.user == user && job.request.ns == ns && job.evictions == nullptr)
      End(*rpc_.woken.insert(job.client).first);
  }
}

void UserChecks::RestartRivals(NodeId from, const UserMessage& count) {
  for (auto& [client, job] : jobs_) {
    if (job.request.user != count.user || job.request.ns != count.ns || job.request.cap.max == 0 ||
        (from == rpc_.peers.node && job.number == count.number))
      continue;
    job.is_outdated = job.outcome && *job.outcome;
    if (job.waiting.empty()) continue;
    CancelRound(job);
    Lock(job);
  }
}

void UserChecks::Step() {
  for (auto next = jobs_.begin(); next != jobs_.end();) {
    Job& job = (next++)->second;
    if (!job.login) {
      if (!job.outcome) continue;
      // A block ends all of the user's sessions, so nothing is left to evict.
      if (job.evictions != nullptr && (*job.outcome || job.outcome->error().code == Code::kBlocked))
        DeletePending(job.row);
      if (job.evictions != nullptr || rpc_.NowUs() - job.settled_us > kKeptUs)
        End(*rpc_.woken.insert(job.client).first);
      continue;
    }
    const std::optional<Result<SessionHandle>> made = job.login();
    if (!made) continue;
    if (!*made && !InjectBug(Bug::kEvictsForRefusedLogin)) {
      End(job.client);
      continue;
    }
    // Count the user's sessions again, now including the new session.
    job.request.self = *made ? std::optional(**made) : std::nullopt;
    job.request.auth_wall = job.request.auth_at = std::nullopt;
    job.login = nullptr;
    job.outcome.reset();
    job.evicted.clear();
    job.until_us = rpc_.DeadlineUs();
    Lock(job);
  }
}

UserMessage UserChecks::MessageOf(const Job& job, UserMessage::Operation operation) const {
  return {operation, rpc_.epoch, job.number, 0, job.request.ns, job.request.user};
}

void UserChecks::Call(Job& job, ShardId shard, UserMessage message, OnAnswer on_answer) {
  uint32_t slot = shard == kNoShard ? SlotOf(job.request.user) : slots_.at(shard);
  if (message.operation == UserMessage::Operation::kResolve) slot = message.destination->slot();
  if (shard != kNoShard) job.waiting.insert(shard);
  const auto payload = [this, auth_at = job.request.auth_at,
                        request = std::move(message)](uint64_t number) mutable {
    if (auth_at) request.auth_age_ms = rpc_.shard.now() - *auth_at;
    request.round = number;
    return Encode(request);
  };
  const auto on_reply = [this, &job, shard, on_answer](std::string_view reply) {
    const UserAnswer answer = *DecodeUserAnswer(reply);
    // The slot may have moved. CancelRound must still find the call to the shard that has answered.
    if (shard != kNoShard && answer.from != shard) return CallStatus::kRetrySoon;
    return (this->*on_answer)(job, answer);
  };
  const auto on_timeout = [this, &job, slot](bool /*was_sent*/) {
    const TopologyShard* const owner = rpc_.peers.topology().OwnerOf(slot);
    if (job.waiting.empty()) job.waiting.insert(owner == nullptr ? kNoShard : owner->id);
    Settle(job, Fail(Code::kVerbatim,
                     "PARTIAL Shard {} has not answered about the user's sessions, so {}",
                     *job.waiting.begin(),
                     job.request.ns.empty() ? "EXCEPT cannot be checked" : "the login failed"));
  };
  rpc_.calls.Start(CheckCallOf(job.client, shard), {.slot = slot,
                                                    .kind = NodeMessageKind::kUser,
                                                    .payload = payload,
                                                    .on_reply = on_reply,
                                                    .until_us = job.until_us,
                                                    .on_timeout = on_timeout,
                                                    .retry_max_us = kLockUs / 4});
}

void UserChecks::CancelRound(Job& job) {
  for (const ShardId shard : std::exchange(job.waiting, {}))
    rpc_.calls.Cancel(CheckCallOf(job.client, shard));
}

void UserChecks::Lock(Job& job) {
  DCHECK(job.waiting.empty() && !job.outcome);
  using Operation = UserMessage::Operation;
  UserMessage message =
      MessageOf(job, job.request.cap.max == 0 ? Operation::kCheck : Operation::kLock);
  message.auth_wall = job.request.auth_wall;
  Call(job, kNoShard, std::move(message), &UserChecks::OnLocked);
}

CallStatus UserChecks::OnLocked(Job& job, const UserAnswer& answer) {
  if (answer.blocked())
    Settle(job, Blocked());
  else if (const std::optional<std::string_view> refusal = answer.refusal())
    Settle(job, Fail(Code::kRevoked, "{}", *refusal));
  else if (job.request.cap.max == 0)
    Settle(job, {});
  else if (job.waiting.empty())
    Count(job);
  // While the check is pending, each retry renews its lock on the user.
  return job.outcome ? CallStatus::kDone : CallStatus::kPending;
}

void UserChecks::Count(Job& job, TimeMs delay_ms) {
  DCHECK(job.request.cap.max != 0 && !job.outcome);
  CancelRound(job);
  job.asked_wall = rpc_.ReadAt();
  job.asked_us = rpc_.NowUs();
  job.counts_again = false;
  job.count = 0;
  job.counted.clear();
  UserMessage message = MessageOf(job, UserMessage::Operation::kCount);
  message.delay_ms = static_cast<uint16_t>(delay_ms);
  job.lists_timed_out =
      job.request.cap.on_limit == OnLimit::kReject && !InjectBug(Bug::kTimedOutBlocksLogin);
  message.lists_timed_out = job.lists_timed_out;
  for (const auto& [shard, slot] : slots_) Call(job, shard, message, &UserChecks::OnCounted);
}

CallStatus UserChecks::OnCounted(Job& job, const UserAnswer& answer) {
  // If two shards disagreed on the owner of a slot, its sessions would count twice, or not at all.
  if (answer.owners != owners_) return CallStatus::kRetrySoon;
  job.waiting.erase(answer.from);
  job.count += answer.count;
  // Clamp the other shard's timestamp to the interval between the request and its answer.
  const TimeMs answered = std::max(std::min(answer.wall, rpc_.ReadAt()), job.asked_wall);
  for (const UserAnswer::Session& each : answer.sessions) {
    std::erase(job.evicted, each.handle);
    if (job.only_victims ? std::ranges::count(*job.only_victims, each.handle) > 0
                         : each.handle != job.request.self)
      job.counted.push_back({answered - each.unseen_ms, each.handle, answer.from});
  }
  const int64_t round_us = rpc_.NowUs() - job.asked_us;
  if (answer.quiet_us && SessionTransits::MayHaveOverlapped(*answer.quiet_us, round_us))
    job.counts_again = true;
  if (job.waiting.empty())
    job.counts_again ? Count(job, SessionTransits::DelayAfter(round_us)) : Decide(job);
  return CallStatus::kDone;
}

/// Applies the session limit once all shards have reported their counts.
void UserChecks::Decide(Job& job) {
  DCHECK(job.waiting.empty() && !job.outcome && job.request.cap.max != 0);
  const SessionCap& cap = job.request.cap;
  const uint64_t live = job.count + (job.request.self || job.is_resumed ? 0 : 1);
  if (live <= cap.max) return Settle(job, {});
  const uint64_t over = live - cap.max;
  const bool has_enough_timed_out = job.lists_timed_out && job.counted.size() >= over;
  if (cap.on_limit == OnLimit::kReject && !has_enough_timed_out)
    return Settle(job, Fail(Code::kSessionLimit, "{}", cap.max));
  std::ranges::stable_sort(job.counted, {}, &Counted::seen_wall);
  // A shard lists only its oldest sessions, and one of the listed sessions may be `self`.
  job.counted.resize(std::min<uint64_t>({over, job.counted.size(), UserAnswer::kListedMax - 1}));
  job.counts_again = job.counted.size() < over;
  // Presets may have expired all the listed sessions, or the only victims may have ended.
  if (job.counted.empty()) return Settle(job, {});
  for (const Counted& each : job.counted)
    if (job.evicted.size() < kEvictedListedMax) job.evicted.push_back(each.handle);
  job.evictions == nullptr ? Settle(job, {}) : Evict(job);
}

void UserChecks::Evict(Job& job) {
  // Sessions are evicted only after the login has finished and all shards have counted again.
  DCHECK(job.evictions != nullptr && !job.login && job.waiting.empty());
  DCHECK(job.request.cap.on_limit != OnLimit::kReject && !job.counted.empty());
  for (const auto& [shard, slot] : slots_) {
    UserMessage message = MessageOf(job, UserMessage::Operation::kEvict);
    message.actor = job.request.actor;
    for (const Counted& each : job.counted)
      if (each.shard == shard) message.handles.push_back(each.handle);
    if (!message.handles.empty()) Call(job, shard, std::move(message), &UserChecks::OnEvicted);
  }
}

CallStatus UserChecks::OnEvicted(Job& job, const UserAnswer& answer) {
  job.waiting.erase(answer.from);
  for (const Counted& each : job.counted) {
    if (each.shard != answer.from ||
        std::ranges::count(answer.sessions, each.handle, &UserAnswer::Session::handle) > 0)
      continue;
    // A session that the eviction did not find has already ended or moved, so count again.
    std::erase(job.evicted, each.handle);
    job.counts_again = true;
  }
  if (job.waiting.empty()) job.counts_again ? Count(job) : Settle(job, {});
  return CallStatus::kDone;
}

void UserChecks::Settle(Job& job, Result<void> outcome) {
  DCHECK(!job.outcome);
  CancelRound(job);
  rpc_.calls.Cancel(CheckCallOf(job.client, kNoShard));
  job.settled_us = rpc_.NowUs();
  job.outcome = std::move(outcome);
  rpc_.woken.insert(job.client);
}

}  // namespace cloakroom
