#include "store/cluster/logins/cross_shard_logins.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/cluster/failover/in_sync_replicas.h"
#include "store/cluster/logins/scattered_namespaces.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/updated_fields.h"

namespace cloakroom {
namespace {

constexpr size_t kSessionBytesMax = 2'000'000;  // a session and its header must fit in one message
constexpr int64_t kRememberedUs = 60'000'000;

Result<IssuedSession> TryAgain(std::string_view why) {
  return Fail(Code::kVerbatim, "TRYAGAIN {}", why);
}

std::string LoginCallOf(uint64_t job) { return 'l' + std::to_string(job); }

}  // namespace

CrossShardLogins::CrossShardLogins(ShardRpc& rpc, Random& random, Events events)
    : rpc_(rpc), random_(random), events_(std::move(events)) {
  rpc.transport.SetHandler(NodeMessageKind::kLoginAnswer, [&rpc](const auto& message) {
    // Call numbers may repeat after a restart of this node, but never within an epoch.
    const Result<LoginAnswer> answer = DecodeLoginAnswer(message.payload);
    if (answer && answer->epoch == rpc.epoch)
      rpc.calls.OnReply(NodeMessageKind::kLogin, answer->number, message.payload);
    return true;
  });
}

void CrossShardLogins::Begin(const SlotSet& slots) {
  began_ = shard_.now();
  unsearched_ |= slots;
  cursor_ = 0;
  transits_.RecordAll();
}

void CrossShardLogins::Stop() {
  for (auto& [number, job] : jobs_)
    Finish(job, TryAgain("another node has become the primary of the shard"));
  PutAway();
  DCHECK(jobs_.empty());
  cursor_.reset();
  unsearched_.reset();
}

bool CrossShardLogins::HasAllOutcomes() const {
  return std::ranges::all_of(jobs_,
                             [](const auto& each) { return each.second.stage == Stage::kRefuses; });
}

Result<void> CrossShardLogins::CheckSize(const SessionKey& key, size_t more_bytes) const {
  SessionSpace::Placed described;
  if (!rpc_.sessions().PlaceOf(key, shard_.now(), SlotSet(), described)) return {};
  WriteBatch op;
  Add(op, described.op);
  if (op.bytes().size() + more_bytes <= kSessionBytesMax) return {};
  return Fail(Code::kTooBig,
              "{} bytes is the limit for a session whose user belongs to another shard: session "
              "too large ({} bytes)",
              kSessionBytesMax, op.bytes().size() + more_bytes);
}

CrossShardLogins::Job& CrossShardLogins::AddJob(Stage stage, Request request) {
  if (stage == Stage::kAsks) rpc_.wind_down.OnLoginBegan();
  ++last_;
  return jobs_[last_] = {last_, stage, std::move(request), rpc_.DeadlineUs()};
}

uint64_t CrossShardLogins::Start(Request request) {
  // No login may start during a handover, because the next primary could not compute its token.
  DCHECK(!rpc_.wind_down.is_on());
  Job& job = AddJob(Stage::kNew, std::move(request));
  job.owner = rpc_.sessions().Find(KeyOfToken(job.request.token), shard_.now()).view.user;
  return job.number;
}

uint64_t CrossShardLogins::Repeat(Request request, const SessionKey& next) {
  Job& job = AddJob(Stage::kAsks, std::move(request));
  Call(job, {.operation = LoginMessage::Operation::kRepeat, .next = next},
       [this, &job](const auto& answer) {
         if (answer.refusal) return Finish(job, tl::unexpected(*answer.refusal));
         Finish(job, IssuedOf(answer, job.request.to));
       });
  return job.number;
}

uint64_t CrossShardLogins::End(std::vector<SessionKey> successors,
                               std::vector<std::string> namespaces, Actor actor) {
  EndNext(AddJob(Stage::kAsks, {.namespaces = std::move(namespaces), .actor = std::move(actor)}),
          std::move(successors), 0);
  return last_;
}

/// Ends the next successor session. The job's outcome has one `evicted` element per ended session.
void CrossShardLogins::EndNext(Job& job, std::vector<SessionKey> successors, size_t ended) {
  DCHECK(job.stage == Stage::kAsks && !job.outcome);
  if (successors.empty())
    return Finish(job, IssuedSession{{}, {}, 0, 0, 0, {ended, SessionHandle()}});
  Call(job, {.operation = LoginMessage::Operation::kEnd, .next = successors.back()},
       [this, &job, successors, ended](const LoginAnswer& answer) mutable {
         successors.pop_back();
         if (answer.successor) successors.push_back(*answer.successor);
         EndNext(job, std::move(successors), ended + (answer.has_ended ? 1 : 0));
       });
}

std::vector<uint64_t> CrossShardLogins::ReportReuses(const Actor& actor) {
  const SessionSpace& sessions = rpc_.sessions();
  std::vector<uint64_t> revoking;
  for (const auto& [session, ns] : sessions.TakeReusedElsewhere()) {
    Job& job = AddJob(Stage::kAsks, {.ns = ns, .actor = actor});
    ReportReuse(job, session, 2 * RotatedToken::kMax);
    if (MayRevokeOnReuse(rpc_.peers.topology().settings, ns)) revoking.push_back(job.number);
  }
  return revoking;
}

/// Reports token reuse to the session's shard, following it through up to `hops` further shards.
/// The job gets an outcome only if it fails.
void CrossShardLogins::ReportReuse(Job& job, const SessionKey& session, size_t hops) {
  Call(job,
       {.operation = LoginMessage::Operation::kReuse, .next = session, .only_ns = job.request.ns},
       [this, &job, hops](const LoginAnswer& answer) {
         if (answer.successor && hops > 0) return ReportReuse(job, *answer.successor, hops - 1);
         job.stage = Stage::kOver;
         rpc_.woken.merge(job.waiters);
       });
}

std::optional<bool> CrossShardLogins::WasReported(uint64_t number, uint64_t client) {
  const auto job = jobs_.find(number);
  if (job == jobs_.end()) return !ended_.contains(number);
  if (job->second.stage == Stage::kOver) return !job->second.outcome;
  job->second.waiters.insert(client);
  return std::nullopt;
}

std::optional<Result<size_t>> CrossShardLogins::EndedBy(uint64_t number, uint64_t client) {
  const std::optional<Result<IssuedSession>> outcome = OutcomeOf(number, client);
  if (!outcome) return std::nullopt;
  if (!*outcome) return tl::unexpected(outcome->error());
  return (*outcome)->evicted.size();
}

std::string CrossShardLogins::NameOf(std::string_view token, std::string_view user) {
  return (std::string(token) += '\0') += user;
}

uint64_t CrossShardLogins::Find(std::string_view token, std::string_view user, std::string_view to,
                                FunctionRef<bool(std::string_view ns)> may_use) const {
  for (const auto& [number, job] : jobs_)
    if (!job.outcome && job.stage != Stage::kAsks && job.request.token == token &&
        job.request.user == user && job.request.to == to)
      return may_use(job.request.ns) ? number : 0;
  if (!to.empty()) return 0;
  const auto found = succeeded_.find(NameOf(token, user));
  return found != succeeded_.end() && may_use(ended_.at(found->second).ns) ? found->second : 0;
}

std::optional<Result<IssuedSession>> CrossShardLogins::OutcomeOf(uint64_t number, uint64_t client) {
  if (const auto job = jobs_.find(number); job != jobs_.end()) {
    job->second.waiters.insert(client);
    return job->second.outcome;
  }
  const auto ended = ended_.find(number);
  return ended == ended_.end() ? TryAgain("the result of the login has expired")
                               : ended->second.outcome;
}

// Returns the ack policy that a cross-shard login has not met, if any. The job has already waited
// for all in-sync replicas of both shards, so counting them is enough.
const SessionPolicy* CrossShardLogins::UnmetAckPolicy(uint64_t number, uint32_t slot) const {
  const auto job = jobs_.find(number);
  const bool is_kept = job != jobs_.end();
  const uint64_t version = is_kept ? job->second.topology : ended_.at(number).topology;
  if (version == 0) return nullptr;
  const std::string& ns = is_kept ? job->second.request.ns : ended_.at(number).ns;
  const SessionPolicy& policy = rpc_.sessions().PolicyOf(rpc_.sessions().FindNamespace(ns));
  const auto has_enough = [&policy](const TopologyShard* shard) {
    return shard != nullptr && InSyncOf(shard->replicas).size() > policy.ack_replicas;
  };
  const Topology& topology = rpc_.peers.topology();
  const bool is_met = topology.version >= version && has_enough(topology.OwnerOf(slot)) &&
                      has_enough(topology.FindShard(rpc_.shard_id));
  return is_met ? nullptr : &policy;
}

/// Removes finished jobs, but keeps their outcomes for a minute.
void CrossShardLogins::PutAway() {
  const int64_t now_us = rpc_.NowUs();
  std::erase_if(jobs_, [this, now_us](auto& each) {
    auto& [number, job] = each;
    if (job.stage != Stage::kOver) return false;
    rpc_.woken.insert(job.waiters.begin(), job.waiters.end());
    if (!job.outcome) return true;  // no client is waiting for this job's result
    const Ended& ended =
        ended_[number] = {NameOf(job.request.token, job.request.user), job.request.ns,
                          std::move(job.outcome), now_us, job.topology};
    if (*ended.outcome && job.request.to.empty() && !job.request.user.empty())
      succeeded_[ended.name] = number;
    return true;
  });
  while (!ended_.empty() && now_us - ended_.begin()->second.ended_us > kRememberedUs) {
    const auto first = ended_.begin();
    const auto name = succeeded_.find(first->second.name);
    if (name != succeeded_.end() && name->second == first->first) succeeded_.erase(name);
    ended_.erase(first);
  }
}

void CrossShardLogins::Settle(Job& job, Result<IssuedSession> outcome) {
  if (job.outcome) return;
  // A login cannot succeed before its session is parked, or after its withdrawal has begun.
  DCHECK(!outcome || (job.stage != Stage::kNew && job.stage != Stage::kRefuses));
  job.outcome = std::move(outcome);
  rpc_.woken.merge(job.waiters);
}

void CrossShardLogins::Finish(Job& job, Result<IssuedSession> outcome) {
  Settle(job, std::move(outcome));
  rpc_.calls.Cancel(LoginCallOf(job.number));
  job.stage = Stage::kOver;
}

bool CrossShardLogins::IsUnderWay(const SlotSet& slots) const {
  if (cursor_ && (unsearched_ & slots).any()) return true;
  return std::ranges::any_of(jobs_, [&slots, now_us = rpc_.NowUs()](const auto& each) {
    const Job& job = each.second;
    // Ignore an overdue login, which may be waiting for the migration. The slot's next owner
    // resolves it.
    return now_us < job.until_us && job.stage <= Stage::kEnding && slots[job.slot()];
  });
}

bool CrossShardLogins::Step() {
  if (cursor_) Search();
  ReportReuses();
  for (auto& [number, job] : jobs_)
    if (job.stage == Stage::kNew && rpc_.Serves(job.slot()) && rpc_.MayLog() &&
        !transits_.IsDelayed(job.request.ns, job.user()))
      Park(job);
  if (!jobs_.empty() || !ended_.empty()) PutAway();
  return cursor_.has_value();
}

void CrossShardLogins::OnTopologyChanged() {
  for (auto& [number, job] : jobs_)
    if (job.stage <= Stage::kRefuses && !rpc_.Owns(job.slot()))
      Finish(job, TryAgain("the session has moved to another shard"));
}

void CrossShardLogins::Call(Job& job, LoginMessage message, OnAnswer on_answer) {
  DCHECK(job.stage == Stage::kAsks || (job.is_parked() && message.next == job.outgoing.next));
  message.from = rpc_.shard_id;
  message.epoch = rpc_.epoch;
  message.user = job.request.user;
  message.namespaces = job.request.namespaces;
  message.actor = job.request.actor;
  if (!job.request.to.empty()) message.to = KeyOfToken(job.request.to);
  const auto payload = [this, &job, message](uint64_t number) mutable {
    message.number = number;
    return job.stage == Stage::kArrives ? EncodeArrival(job, message) : Encode(message);
  };
  const auto on_reply = [&job, handle = std::move(on_answer)](std::string_view reply) {
    const LoginAnswer answer = *DecodeLoginAnswer(reply);
    if (!answer.ns.empty()) job.request.ns = answer.ns;
    job.topology = answer.topology;
    handle(answer);
    return CallStatus::kDone;
  };
  // If a failover lost the record that parked the session, the session would exist in both shards.
  const bool waits = job.stage == Stage::kArrives && !InjectBug(Bug::kMovesLoginTooEarly);
  rpc_.calls.Start(
      LoginCallOf(job.number),
      {.slot = message.next.slot(),
       .kind = NodeMessageKind::kLogin,
       .payload = payload,
       .send_after = waits ? CrossShardLevel(rpc_.sessions(), job.request.ns, !job.owner.empty())
                           : AckLevel::kMemory,
       .on_reply = on_reply,
       .owner_slot = job.stage == Stage::kAsks ? std::nullopt : std::optional(job.slot()),
       .until_us = job.stage == Stage::kRefuses ? std::nullopt : std::optional(job.until_us),
       .on_timeout = [this, &job](bool /*was_sent*/) { OnTimeout(job); },
       .retry_max_us = 1'000'000});
}

void CrossShardLogins::OnTimeout(Job& job) {
  // A withdrawal never times out, because only the destination knows whether it has the session.
  DCHECK(job.stage == Stage::kAsks || job.stage == Stage::kArrives);
  if (job.stage == Stage::kAsks)
    return Finish(job, TryAgain("the shard of the session's new id has not answered"));
  Settle(job, TryAgain("the other shard has not answered. The old token will be valid "
                       "again when it does"));
  Refuse(job);
}

/// Makes the session inaccessible, and offers it to the other shard.
namespace {

/// The changes in a Request::merge. They point into `merge` and `strings`.
SetSessionRequest ChangesInMerge(std::string_view merge, std::vector<std::string_view>& strings) {
  Op op;
  if (!OpReader(merge).Next(op)) return {};
  SessionMergeOp decoded;
  CHECK(Decode(op, decoded, strings));
  return {.deleted = decoded.deleted, .meta = decoded.meta, .fields = decoded.fields};
}

/// Applies SEEN again, because a SESSION.UPDATE may have run since the job began.
void LeaveOutUpdated(const SessionSpace& sessions, const SessionView& session,
                     CrossShardLogins::Request& request) {
  if (!request.seen || InjectBug(Bug::kRotationUndoesUpdate)) return;
  std::vector<std::string_view> strings;
  SetSessionRequest changes = ChangesInMerge(request.merge, strings);
  UpdateKeeper keeper(sessions, session, *request.seen);
  keeper.Restrict(changes);
  WriteBatch merge;
  if (!changes.deleted.empty() || !changes.meta.empty() || !changes.fields.empty())
    Add(merge, SessionMergeOp{{}, 0, changes.deleted, changes.meta, changes.fields});
  request.merge = merge.bytes();
}

}  // namespace

void CrossShardLogins::Park(Job& job) {
  DCHECK(job.stage == Stage::kNew && !job.outcome && batch_.empty());
  const PresentedToken token = job.request.token;
  if (Result<void> fits = CheckSize(token.key, job.request.merge.size()); !fits)
    return Finish(job, tl::unexpected(std::move(fits).error()));
  // A command may have changed the session's user, or revoked the login, since the job began.
  const SessionSpace& sessions = rpc_.sessions();
  if (const auto found = sessions.Find(token.key, shard_.now()); found.entry != nullptr) {
    if (found.view.user != job.owner)
      return Finish(job, TryAgain("the session's user has changed"));
    LeaveOutUpdated(sessions, found.view, job.request);
  }
  const Result<TimeMs> checked = CheckAuthAt(sessions, sessions.FindNamespace(job.request.ns),
                                             job.user(), job.request.auth_at, 0, shard_.now());
  if (!checked && !InjectBug(Bug::kLoginOutlivesRevocation))
    return Finish(job, tl::unexpected(checked.error()));
  PresentedToken shown(token.text, token.key);
  shown.ns = job.request.ns;
  RotateRequest request;
  if (!job.request.user.empty()) request.user = job.request.user;
  if (!job.request.to.empty()) request.to = job.request.to;
  request.reauth = job.request.is_login;
  std::vector<std::string_view> strings;
  request.changes = ChangesInMerge(job.request.merge, strings);
  request.changes.if_version = job.request.if_version;
  request.login_key = job.request.login_key;
  Result<OutgoingSession> outgoing =
      BeginOutgoing(sessions, shown, request, shard_.now(), random_, job.new_token, batch_);
  if (outgoing && job.request.eviction)
    job.request.eviction->Put(rpc_.keys(), PendingEviction::KeyOfRemoteLogin(outgoing->before),
                              batch_);
  // Presenting the token may have triggered reuse detection.
  const AckLevel required = batch_.required();
  shard_.Commit(batch_);
  if (!outgoing) return FinishAfter(required, job, tl::unexpected(std::move(outgoing).error()));
  job.outgoing = *outgoing;
  job.stage = Stage::kArrives;
  job.until_us = rpc_.DeadlineUs();
  Call(job, {.next = outgoing->next}, [this, &job](const auto& answer) { OnArrived(job, answer); });
}

/// Encodes the request to create the session, or to refuse it if it has ended meanwhile.
std::string CrossShardLogins::EncodeArrival(const Job& job, LoginMessage message) const {
  const SessionSpace& sessions = rpc_.sessions();
  SessionSpace::Placed described;
  message.operation = LoginMessage::Operation::kRefuse;
  if (!DescribeOutgoing(sessions, job.outgoing, shard_.now(), described)) return Encode(message);
  WriteBatch op;
  Add(op, described.op);
  const std::string ops = op.bytes() + job.request.merge;
  message.op = ops;
  message.operation = LoginMessage::Operation::kArrive;
  message.now = shard_.now();
  message.auth = job.request.auth_at;
  message.auth_wall = job.request.auth_wall;
  message.cap = job.request.cap;
  message.victims = job.request.victims;
  message.is_login = job.request.is_login;
  message.idle_ms = job.request.idle_ms;
  message.abs_ms = job.request.abs_ms;
  return Encode(message);
}

IssuedSession CrossShardLogins::IssuedOf(const LoginAnswer& answer,
                                         const std::string& token) const {
  IssuedSession issued = answer.made;
  issued.token = token;
  issued.deadline += shard_.now();
  issued.abs += shard_.now();
  return issued;
}

void CrossShardLogins::OnArrived(Job& job, const LoginAnswer& answer) {
  DCHECK(job.stage == Stage::kArrives && !job.outcome);
  if (answer.state == LoginAnswer::State::kMade)
    return Complete(job, IssuedOf(answer, job.new_token));
  // A retry gets NOSESSION if the session has already arrived and then ended.
  if (!answer.refusal || answer.refusal->code == Code::kNoSession) return Refuse(job);
  Settle(job, tl::unexpected(*answer.refusal));
  Undo(job);
}

/// Removes the parked session, because the destination has accepted it permanently.
void CrossShardLogins::Complete(Job& job, const Result<IssuedSession>& outcome) {
  DCHECK(job.is_parked() && rpc_.Serves(job.slot()));
  EndOutgoing(rpc_.sessions(), job.outgoing, shard_.now(), batch_);
  // The login fails if its session ended while it was waiting to change shards.
  if (batch_.empty()) return Refuse(job);
  shard_.Commit(batch_);
  // From now on, only the destination has the session.
  DCHECK(rpc_.sessions().FindLive(job.outgoing.parked, shard_.now()) == nullptr);
  transits_.Record(job.request.ns, job.user());
  // A power loss may undo the removal. The session is then parked again, so it is not duplicated.
  FinishAfter(CrossShardLevel(rpc_.sessions(), job.request.ns, false), job, outcome);
}

void CrossShardLogins::FinishAfter(AckLevel level, Job& job, const Result<IssuedSession>& outcome) {
  if (level == AckLevel::kMemory) return Finish(job, outcome);
  job.stage = Stage::kEnding;
  rpc_.transport.After(level, [this, number = job.number, outcome] {
    if (const auto found = jobs_.find(number); found != jobs_.end()) Finish(found->second, outcome);
  });
}

/// Asks the destination to refuse the session permanently, and then undoes the login. If the
/// session is still live in this shard, the destination may instead declare its arrival final.
void CrossShardLogins::Refuse(Job& job) {
  DCHECK(job.is_parked());
  using Operation = LoginMessage::Operation;
  Settle(job, Fail(Code::kNoSession, "the session has ended"));
  job.stage = Stage::kRefuses;
  const bool may_stay = rpc_.sessions().FindLive(job.outgoing.parked, shard_.now()) != nullptr;
  Call(job,
       {.operation = may_stay ? Operation::kWithdraw : Operation::kRefuse,
        .next = job.outgoing.next},
       [this, &job](const LoginAnswer& answer) {
         answer.state == LoginAnswer::State::kFinal ? Complete(job, NoSession()) : Undo(job);
       });
}

/// Makes the old token valid again.
void CrossShardLogins::Undo(Job& job) {
  // The old token may become valid again only if no client has received the new one.
  DCHECK(job.outcome && !*job.outcome);
  DCHECK(job.is_parked() && rpc_.Serves(job.slot()));
  transits_.Record(job.request.ns, job.user());
  UndoOutgoing(rpc_.sessions(), job.outgoing, shard_.now(), batch_);
  const RowKey eviction = PendingEviction::KeyOfRemoteLogin(job.outgoing.before);
  if (eviction.Find(rpc_.keys()) != nullptr) eviction.Delete(rpc_.keys(), batch_);
  shard_.replica_acks().Await(shard_.Commit(batch_));
  job.stage = Stage::kOver;
}

std::optional<CrossShardLogins::Move> CrossShardLogins::IsOutgoing(std::string_view ns,
                                                                   std::string_view user,
                                                                   uint64_t client) {
  // The scan for parked sessions may not have reached this user's sessions yet.
  if (cursor_ && !user.empty())
    for (const SessionKey& key : rpc_.sessions().departing())
      if (rpc_.sessions().Find(key, shard_.now()).view.user == user) IsParked(key);
  return AwaitOldestParked(client, [&](const Job& job) {
    return (ns.empty() || job.request.ns == ns) && (user.empty() || job.user() == user);
  });
}

std::optional<CrossShardLogins::Move> CrossShardLogins::IsOutgoing(const SessionKey& token,
                                                                   uint64_t client) {
  const bool is_parked = IsParked(token);
  const SessionKey key = rpc_.sessions().Find(token, shard_.now()).key;
  return AwaitOldestParked(client, [&](const Job& job) {
    return is_parked ? job.outgoing.parked == key
                     : !job.owner.empty() && job.outgoing.before == token;
  });
}

std::optional<bool> CrossShardLogins::HasArrived(const SessionKey& key, bool asks,
                                                 uint64_t client) {
  if (!IsParked(key)) return false;
  for (auto& [number, job] : jobs_) {
    if (!job.is_parked() || job.outgoing.parked != key) continue;
    if (asks) {
      Job& probe = AddJob(Stage::kAsks, {});
      job.probe = probe.number;
      Call(probe, {.operation = LoginMessage::Operation::kFind, .next = job.outgoing.next},
           [this, &probe](const LoginAnswer& answer) {
             answer.state == LoginAnswer::State::kMade ? Finish(probe, IssuedSession())
                                                       : Finish(probe, NoSession());
           });
    }
    const std::optional<Result<IssuedSession>> outcome = OutcomeOf(job.probe, client);
    return outcome ? std::optional(outcome->has_value()) : std::nullopt;
  }
  return false;
}

// Makes the client wait for only the oldest matching session move. Moves pile up while a shard is
// unreachable. A client that waited for all would be woken by every timeout, and would delay the
// moves to healthy shards each time.
std::optional<CrossShardLogins::Move> CrossShardLogins::AwaitOldestParked(
    uint64_t client, FunctionRef<bool(const Job&)> matches) {
  for (auto& [number, job] : jobs_) {
    if (!job.is_parked() || !matches(job)) continue;
    if (client != 0) job.waiters.insert(client);
    return Move{job.outgoing.next.slot(), job.until_us <= rpc_.NowUs()};
  }
  return std::nullopt;
}

bool CrossShardLogins::IsAboutToLogIn(std::string_view ns, std::string_view user) const {
  return std::ranges::any_of(jobs_, [&](const auto& each) {
    const Job& job = each.second;
    return job.stage == Stage::kNew && job.owner.empty() && job.request.ns == ns &&
           job.user() == user;
  });
}

// Only the node that has begun a job can compute the new token, so a lost job is withdrawn.
bool CrossShardLogins::IsParked(const SessionKey& token) {
  const SessionSpace& sessions = rpc_.sessions();
  const SessionSpace::Found found = sessions.Find(token, shard_.now());
  if (!cloakroom::IsOutgoing(sessions, found, shard_.now()) || !rpc_.Owns(found.key.slot()))
    return false;
  const auto is_its = [&found](const auto& each) {
    return each.second.is_parked() && each.second.outgoing.parked == found.key;
  };
  if (!cursor_ || std::ranges::any_of(jobs_, is_its)) return true;
  Job& job = AddJob(Stage::kRefuses, {.ns = sessions.NamespaceOf(found.view).name});
  job.owner = found.view.user;
  job.outgoing = OutgoingOf(sessions, found, shard_.now());
  Refuse(job);
  return true;
}

/// Looks for parked sessions whose jobs are lost.
void CrossShardLogins::Search() {
  cursor_ = rpc_.sessions().ScanSlots(unsearched_, *cursor_,
                                      [this](const SessionKey& key) { IsParked(key); });
  if (cursor_ != 0) return;
  cursor_.reset();
  unsearched_.reset();
}

}  // namespace cloakroom
