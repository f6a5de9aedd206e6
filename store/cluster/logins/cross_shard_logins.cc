#include "store/cluster/logins/cross_shard_logins.h"

#include <algorithm>
#include <utility>

#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

constexpr int64_t kPatienceUs = 5'000'000;  // then the other shard is asked to refuse the session
constexpr int64_t kSendAgainUs = 50'000;    // between two messages
constexpr size_t kSessionBytesMax = 2'000'000;  // with the rest, it fits into one message
constexpr int64_t kRememberedUs = 60'000'000;
constexpr int64_t kWindDownUs = 300'000;  // how long a handover waits for jobs

Result<MintedSession> TryAgain(std::string_view why) {
  return Fail(Code::kVerbatim, "TRYAGAIN {}", why);
}

}  // namespace

void CrossShardLogins::Begin(ShardId shard, uint64_t epoch, const SlotSet& slots) {
  if (epoch != epoch_) Stop();
  unsearched_ |= slots;
  self_ = shard;
  epoch_ = epoch;
  searches_ = true;
  cursor_ = 0;
}

void CrossShardLogins::Stop() {
  const bool any = !jobs_.empty();
  for (auto& [number, job] : jobs_) {
    GoTo(job, Stage::kOver);
    if (!job.outcome) job.outcome = TryAgain("another node has become the primary of the shard");
  }
  PutAway();
  epoch_ = 0;
  searches_ = false;
  unsearched_.reset();
  answers_.clear();
  winding_.reset();
  if (any) events_.settled();
}

bool CrossShardLogins::WindDown(bool others_are_done) {
  if (epoch_ == 0 || InjectBug(Bug::kLosesLoginAtHandOver)) return true;
  const int64_t now_us = clock_.MonotonicUs();
  if (!winding_) winding_ = {.since_us = now_us};
  winding_->asked_us = now_us;
  return (winding_->is_done && others_are_done) || now_us - winding_->since_us > kWindDownUs;
}

/// Called after the commands of a turn, in which clients have fetched the outcomes of the last one.
void CrossShardLogins::StepWinding() {
  if (clock_.MonotonicUs() - winding_->asked_us > kWindDownUs) {  // the role stays here
    winding_.reset();
    return events_.settled();
  }
  const bool is_done = std::none_of(jobs_.begin(), jobs_.end(), [](const auto& each) {
    return !each.second.request.token.empty() && !each.second.outcome;
  });
  if (is_done && !std::exchange(winding_->is_done, true)) events_.wound_down();
}

Result<void> CrossShardLogins::CheckSize(const SessionKey& key, size_t more_bytes) const {
  SessionSpace::Placed described;
  if (!std::as_const(shard_).keys().sessions().PlaceOf(key, shard_.now(), SlotSet(), described))
    return {};
  WriteBatch op;
  Add(op, described.op);
  if (op.bytes().size() + more_bytes <= kSessionBytesMax) return {};
  return Fail(Code::kTooBig,
              "{} bytes are the most that a session may have whose user belongs to another shard, "
              "not {}",
              kSessionBytesMax, op.bytes().size() + more_bytes);
}

uint64_t CrossShardLogins::Start(Request request) {
  Job& job = jobs_[++last_];
  job.request = std::move(request);
  job.began_us = clock_.MonotonicUs();
  return last_;
}

uint64_t CrossShardLogins::Repeat(Request request, const SessionKey& next) {
  Job& job = jobs_[Start(std::move(request))];
  job.stage = Stage::kRepeats;
  job.leaving.next = next;
  return last_;
}

uint64_t CrossShardLogins::End(std::vector<SessionKey> heirs, std::vector<std::string> namespaces) {
  Job& job = jobs_[Start({.token = {}, .user = {}, .namespaces = std::move(namespaces)})];
  job.stage = Stage::kEnds;
  job.heirs = std::move(heirs);
  job.leaving.next = job.heirs.back();
  return last_;
}

std::optional<Result<size_t>> CrossShardLogins::EndedBy(uint64_t number) const {
  const std::optional<Result<MintedSession>> outcome = OutcomeOf(number);
  if (!outcome) return std::nullopt;
  if (!*outcome) return tl::unexpected(outcome->error());
  return (*outcome)->evicted.size();
}

std::string CrossShardLogins::NameOf(std::string_view token, std::string_view user) {
  std::string name(token);
  name += '\0';
  return name += user;
}

uint64_t CrossShardLogins::Find(std::string_view token, std::string_view user, std::string_view to,
                                FunctionRef<bool(std::string_view ns)> may_use) const {
  for (const auto& [number, job] : jobs_)
    if (!job.outcome && job.stage != Stage::kRepeats && job.request.token == token &&
        job.request.user == user && job.request.to == to)
      return may_use(job.request.ns) ? number : 0;
  if (!to.empty()) return 0;
  const auto found = succeeded_.find(NameOf(token, user));
  return found != succeeded_.end() && may_use(ended_.at(found->second).ns) ? found->second : 0;
}

std::optional<Result<MintedSession>> CrossShardLogins::OutcomeOf(uint64_t number) const {
  if (const auto job = jobs_.find(number); job != jobs_.end()) return job->second.outcome;
  const auto ended = ended_.find(number);
  return ended == ended_.end() ? TryAgain("this login was too long ago") : ended->second.outcome;
}

/// Forgets jobs that are over, but for a while not what they have led to.
void CrossShardLogins::PutAway() {
  const int64_t now_us = clock_.MonotonicUs();
  std::erase_if(jobs_, [this, now_us](auto& each) {
    auto& [number, job] = each;
    if (job.stage != Stage::kOver) return false;
    if (!job.outcome) return true;  // nobody has asked for it
    Ended& ended = ended_[number];
    ended.name = NameOf(job.request.token, job.request.user);
    ended.ns = job.request.ns;
    ended.outcome = std::move(job.outcome);
    ended.ended_us = now_us;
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

void CrossShardLogins::GoTo(Job& job, Stage stage) {
  job.stage = stage;
  job.sent_us = 0;
}

void CrossShardLogins::Settle(Job& job, Result<MintedSession> outcome) {
  if (job.outcome) return;
  job.outcome = std::move(outcome);
  events_.settled();
}

uint64_t CrossShardLogins::Commit() {
  const uint64_t record = batch_.empty() ? shard_.newest().sequence : shard_.Commit(batch_);
  shard_.replica_acks().Await(record);
  return record;
}

void CrossShardLogins::SendAgain() {
  for (auto& [number, job] : jobs_) job.sent_us = 0;
}

bool CrossShardLogins::IsUnderWay(const SlotSet& slots) const {
  if (searches_ && (unsearched_ & slots).any()) return true;
  const int64_t now_us = clock_.MonotonicUs();
  return std::any_of(jobs_.begin(), jobs_.end(), [&slots, now_us](const auto& each) {
    const Job& job = each.second;
    // What takes longer may wait for the slots to move. The next owner will see to it.
    if (now_us - job.began_us >= kPatienceUs) return false;
    if (job.stage == Stage::kNew) return slots[SlotOf(job.request.token)];
    const bool moves =
        job.stage == Stage::kParked || job.stage == Stage::kArrives || job.stage == Stage::kEnding;
    return moves && slots[job.leaving.parked.slot()];
  });
}

bool CrossShardLogins::Step(uint64_t safe) {
  if (epoch_ == 0) return false;
  if (winding_) StepWinding();
  if (searches_) Search();
  for (const auto& reuse : std::as_const(shard_).keys().sessions().TakeReusedElsewhere()) {
    Job& job = jobs_[++last_];
    job.stage = Stage::kReports;
    job.leaving.next = reuse.session;
    if (events_.all_know_namespaces()) job.request.ns = reuse.only_ns;
    job.began_us = clock_.MonotonicUs();
  }
  for (const std::string& answer : std::exchange(answers_, {})) Take(answer);
  for (auto& [number, job] : jobs_) Advance(number, job, safe);
  if (!jobs_.empty() || !ended_.empty()) PutAway();
  return searches_;
}

void CrossShardLogins::Advance(uint64_t number, Job& job, uint64_t safe) {
  if (job.stage == Stage::kOver) return;
  if (job.stage == Stage::kNew) return Park(job);
  const bool is_late = clock_.MonotonicUs() - job.began_us > kPatienceUs;
  if (job.stage == Stage::kReports) {
    if (is_late) return GoTo(job, Stage::kOver);
    return Send(number, job);
  }
  if (job.stage == Stage::kRepeats || job.stage == Stage::kEnds) {
    if (!is_late) return Send(number, job);
    Settle(job, TryAgain("the shard of the session's new id has not answered"));
    return GoTo(job, Stage::kOver);
  }
  // The next owner of the slot will find the session.
  if (!events_.owns(job.leaving.parked.slot())) {
    Settle(job, TryAgain("the visitor's session has moved to another shard"));
    return GoTo(job, Stage::kOver);
  }
  if (job.stage == Stage::kEnding) {
    if (safe < job.record) return;
    Settle(job, job.minted);
    return GoTo(job, Stage::kOver);
  }
  if (job.stage == Stage::kRefuses && InjectBug(Bug::kForgetsRefusedLogin)) return Undo(job);
  if (job.stage == Stage::kParked) {
    // If a failover lost the record, the session would live here and there.
    const bool is_safe = safe >= job.record;
    if (!is_safe && is_late && events_.serves(job.leaving.parked.slot())) {
      Undo(job);  // the other shard has not heard of it
      return Settle(job, TryAgain("a replica of this shard does not answer"));
    }
    if (!is_safe && !InjectBug(Bug::kMovesLoginTooEarly)) return;
    GoTo(job, Stage::kArrives);
  }
  if (job.stage == Stage::kArrives && is_late) {
    Settle(job, TryAgain("the user's shard has not answered. The visitor's token will be valid "
                         "again when it does"));
    GoTo(job, Stage::kRefuses);
  }
  Send(number, job);
}

/// Has the session wait.
void CrossShardLogins::Park(Job& job) {
  const ShownToken token = job.request.token;
  if (!events_.owns(token.key.slot())) {
    Settle(job, TryAgain("the visitor's session has moved to another shard"));
    return GoTo(job, Stage::kOver);
  }
  constexpr size_t kRecordBytes = 512;
  if (!events_.serves(token.key.slot()) || !shard_.durability().CanAccept(kRecordBytes) ||
      shard_.durability().MakeLogRoom(kRecordBytes) != LogRoom::kYes)
    return;
  if (Result<void> fits = CheckSize(token.key, job.request.merge.size()); !fits) {
    Settle(job, tl::unexpected(std::move(fits).error()));
    return GoTo(job, Stage::kOver);
  }
  ShownToken shown(token.text, token.key);
  shown.ns = job.request.ns;
  RotateRequest request;
  if (!job.request.user.empty()) request.user = job.request.user;
  if (!job.request.to.empty()) request.to = job.request.to;
  request.reauth = job.request.is_login;
  request.changes.if_version = job.request.if_version;
  std::vector<std::string_view> words;
  if (Op op; OpReader(job.request.merge).Next(op)) {
    SessionMergeOp merge;
    CHECK(Decode(op, merge, words));
    request.changes.deleted = merge.deleted;
    request.changes.meta = merge.meta;
    request.changes.fields = merge.fields;
  }
  request.login_key = job.request.login_key;
  batch_.Clear();
  Result<LeavingSession> leaving =
      BeginLeaving(std::as_const(shard_).keys().sessions(), shown, request, shard_.now(), random_,
                   job.new_token, batch_);
  job.record = Commit();
  if (!leaving) {
    Settle(job, tl::unexpected(std::move(leaving).error()));
    return GoTo(job, Stage::kOver);
  }
  job.leaving = *leaving;
  GoTo(job, Stage::kParked);
}

void CrossShardLogins::Send(uint64_t number, Job& job) {
  const int64_t now_us = clock_.MonotonicUs();
  if (job.sent_us != 0 && now_us - job.sent_us < kSendAgainUs) return;
  LoginMessage message;
  message.from = self_;
  message.epoch = epoch_;
  message.number = number;
  message.next = job.leaving.next;
  message.verb =
      job.stage == Stage::kReports ? LoginMessage::Verb::kReuse : LoginMessage::Verb::kRefuse;
  if (job.stage == Stage::kReports) message.only_ns = job.request.ns;
  if (job.stage == Stage::kRepeats || job.stage == Stage::kEnds) {
    message.verb =
        job.stage == Stage::kEnds ? LoginMessage::Verb::kEnd : LoginMessage::Verb::kRepeat;
    message.namespaces = job.request.namespaces;
  }
  message.user = job.request.user;
  if (!job.request.to.empty()) message.to = KeyOfToken(job.request.to);
  std::string ops;
  if (job.stage == Stage::kArrives) {
    // It may have ended here since the other shard was asked to make it.
    if (!DescribeArrival(job, message)) {
      Settle(job, Fail(Code::kNoSession, "the session has ended"));
      GoTo(job, Stage::kRefuses);
      return Send(number, job);
    }
    message.op = ops.assign(batch_.bytes()) += job.request.merge;
  }
  job.sent_us = now_us;
  events_.send(job.leaving.next.slot(), Encode(message));
}

/// Fills a message of the verb kArrive, and puts the session into the batch. Returns false if the
/// session has ended.
bool CrossShardLogins::DescribeArrival(const Job& job, LoginMessage& message) {
  const SessionSpace& sessions = std::as_const(shard_).keys().sessions();
  SessionSpace::Placed described;
  if (!DescribeLeaving(sessions, job.leaving, shard_.now(), described)) return false;
  batch_.Clear();
  Add(batch_, described.op);
  message.verb = LoginMessage::Verb::kArrive;
  message.now = shard_.now();
  message.auth = job.request.auth_at;
  message.auth_wall = job.request.auth_wall;
  message.cap = job.request.cap;
  message.is_login = job.request.is_login;
  message.knows_revocation = message.to && WasJustRevoked(sessions, described.op, shard_.now());
  message.idle_ms = job.request.idle_ms;
  message.abs_ms = job.request.abs_ms;
  return true;
}

void CrossShardLogins::Take(std::string_view bytes) {
  const Result<LoginAnswer> answer = DecodeLoginAnswer(bytes);
  if (!answer || answer->epoch != epoch_) return;
  const auto found = jobs_.find(answer->number);
  if (found == jobs_.end()) return;
  Job& job = found->second;
  if (job.stage == Stage::kReports) return GoTo(job, Stage::kOver);
  if (job.stage == Stage::kRepeats || job.stage == Stage::kEnds)
    return AnsweredQuestion(job, *answer);
  // While the slot is held, nothing may change. The message will be sent again.
  if (!events_.serves(job.leaving.parked.slot())) return;
  Answered(job, *answer);
}

MintedSession CrossShardLogins::MintedOf(const LoginAnswer& answer,
                                         const std::string& token) const {
  MintedSession minted = answer.made;
  minted.token = token;
  minted.deadline += shard_.now();
  minted.abs += shard_.now();
  return minted;
}

void CrossShardLogins::AnsweredQuestion(Job& job, const LoginAnswer& answer) {
  if (job.stage == Stage::kRepeats) {
    if (answer.refusal) Settle(job, tl::unexpected(*answer.refusal));
    Settle(job, MintedOf(answer, job.request.to));
    return GoTo(job, Stage::kOver);
  }
  if (answer.state != LoginAnswer::State::kEnded || answer.asked != job.leaving.next) return;
  if (answer.has_ended) job.minted.evicted.emplace_back();
  job.heirs.pop_back();
  if (answer.heir) job.heirs.push_back(*answer.heir);
  if (job.heirs.empty()) {
    Settle(job, job.minted);
    return GoTo(job, Stage::kOver);
  }
  job.leaving.next = job.heirs.back();
  GoTo(job, Stage::kEnds);
}

void CrossShardLogins::Answered(Job& job, const LoginAnswer& answer) {
  const bool is_made = answer.state == LoginAnswer::State::kMade;
  if (job.stage == Stage::kRefuses) {
    if (!is_made && !answer.refusal) Undo(job);
    return;
  }
  if (job.stage != Stage::kArrives) return;
  if (!is_made) {
    if (!answer.refusal) return;
    Undo(job);
    return Settle(job, tl::unexpected(*answer.refusal));
  }
  const SessionSpace& sessions = std::as_const(shard_).keys().sessions();
  SessionSpace::Placed described;
  if (!DescribeLeaving(sessions, job.leaving, shard_.now(), described)) {
    Settle(job, Fail(Code::kNoSession, "the session has ended"));
    return GoTo(job, Stage::kRefuses);
  }
  batch_.Clear();
  EndLeaving(sessions, job.leaving, shard_.now(), batch_);
  job.record = Commit();
  job.minted = MintedOf(answer, job.new_token);
  GoTo(job, Stage::kEnding);
}

/// Makes the old token valid again.
void CrossShardLogins::Undo(Job& job) {
  batch_.Clear();
  UndoLeaving(std::as_const(shard_).keys().sessions(), job.leaving, shard_.now(), batch_);
  static_cast<void>(Commit());
  GoTo(job, Stage::kOver);
}

/// Looks for sessions that wait, and whose jobs are lost. Only the node that has begun a job can
/// compute the new token, so these sessions stay here.
void CrossShardLogins::Search() {
  const SessionSpace& sessions = std::as_const(shard_).keys().sessions();
  std::vector<LeavingSession> lost;
  cursor_ = sessions.ScanSlots(unsearched_, cursor_, [&](const SessionKey& key) {
    const SessionSpace::Found found = sessions.Find(key, shard_.now());
    if (found.entry == nullptr || found.key != key || !sessions.Owns(key.slot())) return;
    if (IsLeaving(sessions, found, shard_.now()))
      lost.push_back(LeavingOf(sessions, found, shard_.now()));
  });
  searches_ = cursor_ != 0;
  if (!searches_) unsearched_.reset();
  for (const LeavingSession& leaving : lost) {
    const bool is_known = std::any_of(jobs_.begin(), jobs_.end(), [&leaving](const auto& each) {
      return each.second.stage != Stage::kOver && each.second.leaving.parked == leaving.parked;
    });
    if (is_known) continue;
    Job& job = jobs_[++last_];
    job.stage = Stage::kRefuses;
    job.leaving = leaving;
    job.began_us = clock_.MonotonicUs();
  }
}

}  // namespace cloakroom
