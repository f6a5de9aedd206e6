#include "store/cluster/logins/login_arrivals.h"

#include <absl/cleanup/cleanup.h>
#include <algorithm>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/cluster/logins/scattered_namespaces.h"
#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/session_rules.h"
#include "store/rows/user_block.h"

namespace cloakroom {
namespace {

/// Finds the session that a message names, if it is in a namespace that the message allows.
FoundSession FindAllowed(const SessionSpace& sessions, const LoginMessage& message, TimeMs now) {
  const FoundSession found = FindSession(sessions, message.next, now);
  const bool is_allowed =
      found.entry == nullptr || message.namespaces.empty() ||
      std::ranges::count(message.namespaces, sessions.NamespaceOf(found.view).name) > 0;
  return is_allowed ? found : FoundSession();
}

/// The value of LoginAnswer::ns for the session at `key`.
std::string NamespaceAwaitingReplicas(const RpcContext& rpc, const SessionKey& key) {
  const SessionSpace& sessions = rpc.sessions();
  if (!sessions.namespaces().has_acks()) return "";
  const SessionSpace::Found found = sessions.Find(key, rpc.shard.now());
  if (found.entry == nullptr) return "";
  const Namespace& ns = sessions.NamespaceOf(found.view);
  return sessions.PolicyOf(&ns).ack == PolicyAck::kReplicas ? ns.name : "";
}

}  // namespace

LoginArrivals::LoginArrivals(ShardRpc& rpc, CrossShardLogins& logins) : rpc_(rpc), logins_(logins) {
  rpc.transport.SetHandler(NodeMessageKind::kLogin, [this](const auto& message) {
    return rpc_.epoch != 0 && Handle(message);
  });
}

bool LoginArrivals::Handle(const RpcTransport::Message& asked) {
  Result<LoginMessage> message = DecodeLoginMessage(asked.payload);
  if (!message) return true;
  if (message->operation == LoginMessage::Operation::kFind && rpc_.Owns(message->next.slot())) {
    LoginAnswer answer{message->epoch, message->number, LoginAnswer::State::kRefused};
    if (rpc_.sessions().Find(message->next, shard_.now()).entry != nullptr ||
        HasReceipt(rpc_.sessions(), message->next, shard_.now()))
      answer.state = LoginAnswer::State::kMade;
    rpc_.transport.Send(asked.from, NodeMessageKind::kLoginAnswer, Encode(answer),
                        AckLevel::kMemory);
    return true;
  }
  // On a full disk, only arrivals are refused. That takes a record too, but unblocks their
  // sessions.
  if (!rpc_.Serves(message->next.slot()) || !rpc_.MayLog(2 * asked.payload.size(), LogUse::kLogout))
    return false;
  const bool may_log = rpc_.MayLog(2 * asked.payload.size());
  if (!may_log && !shard_.durability().Refuses()) return false;
  // Account for the time that the message was queued, so that the delay does not extend the
  // session.
  message->now += (rpc_.NowUs() - asked.received_us) / 1000;
  batch_.Clear();
  const bool only_counts = message->operation == LoginMessage::Operation::kReuse &&
                           !MayRevokeOnReuse(rpc_.peers.topology().settings, "");
  level_ = only_counts ? AckLevel::kReplicas : AckLevel::kSafe;
  rpc_.sessions().writer().ActFor(&message->actor);
  const absl::Cleanup acted = [this] { rpc_.sessions().writer().ActFor(nullptr); };
  std::optional<Error> no_space;
  if (!may_log)
    no_space = ShardDiskIsFull().value();
  else if (message->operation == LoginMessage::Operation::kArrive && shard_.budget().limited() &&
           !shard_.FreeMemory(MemoryLimit::kAllForSession))
    no_space = Error{Code::kNoMemory, ""};
  auto answer = Do(*message, no_space);
  if (!answer) return false;
  // The source shard restores its copy of the session after a refusal, and deletes it after a
  // success.
  DCHECK(!answer->refusal || answer->state == LoginAnswer::State::kRefused);
  DCHECK(answer->state != LoginAnswer::State::kFinal || batch_.empty());
  level_ = std::max(level_, batch_.required());
  shard_.Commit(batch_);
  if (answer->state == LoginAnswer::State::kMade)
    answer->ns = NamespaceAwaitingReplicas(rpc_, message->next);
  rpc_.transport.After(level_, [this, to = asked.from, held = *answer]() mutable {
    held.topology = rpc_.peers.topology().version;
    rpc_.transport.Send(to, NodeMessageKind::kLoginAnswer, Encode(held), AckLevel::kMemory);
  });
  return true;
}

std::optional<LoginAnswer> LoginArrivals::Do(const LoginMessage& message,
                                             const std::optional<Error>& no_space) {
  const SessionSpace& sessions = rpc_.sessions();
  LoginAnswer answer{message.epoch, message.number, LoginAnswer::State::kRefused};
  const bool withdraws = message.operation == LoginMessage::Operation::kWithdraw;
  if (withdraws && IsArrivalFinal(sessions, message.next, logins_.began(), shard_.now())) {
    answer.state = LoginAnswer::State::kFinal;
  } else if (withdraws || message.operation == LoginMessage::Operation::kRefuse) {
    if (!InjectBug(Bug::kForgetsRefusedLogin))
      RefuseArrival(sessions, message.next, shard_.now(), batch_);
  } else if (message.operation == LoginMessage::Operation::kReuse) {
    if (!Reuse(message, answer)) return std::nullopt;
  } else if (message.operation == LoginMessage::Operation::kEnd) {
    if (!End(message, answer)) return std::nullopt;
  } else {
    const bool arrives = message.operation == LoginMessage::Operation::kArrive;
    const bool is_new = sessions.Find(message.next, shard_.now()).entry == nullptr &&
                        !HasReceipt(sessions, message.next, shard_.now());
    Result<IssuedSession> made;
    if (!arrives) {
      made = Repeat(message);
    } else if (no_space && is_new) {
      made = tl::unexpected(*no_space);
    } else {
      std::optional<Result<IssuedSession>> arrived = Arrive(message);
      if (!arrived) return std::nullopt;
      made = *std::move(arrived);
      // A duplicate must not overtake the answer that waits for the fsync of an eviction.
      if (!is_new) level_ = AckLevel::kSafe;
    }
    if (!made) {
      // Record the refusal, because a duplicate of the message might otherwise be accepted later.
      batch_.Clear();
      if (arrives) RefuseArrival(sessions, message.next, shard_.now(), batch_);
      answer.refusal = made.error();
    } else {
      answer.state = LoginAnswer::State::kMade;
      answer.made = *std::move(made);
      answer.made.deadline = std::max<TimeMs>(answer.made.deadline - shard_.now(), 0);
      answer.made.abs = std::max<TimeMs>(answer.made.abs - shard_.now(), 0);
    }
  }
  return answer;
}

bool LoginArrivals::Reuse(const LoginMessage& message, LoginAnswer& answer) {
  const SessionSpace& sessions = rpc_.sessions();
  const FoundSession found = FindSession(sessions, message.next, shard_.now(), message.only_ns);
  if (found.entry == nullptr || !rpc_.Owns(found.key.slot())) {
    answer.state = LoginAnswer::State::kEnded;
    answer.successor = found.entry == nullptr ? found.elsewhere : found.key;
    return true;
  }
  if (!rpc_.Serves(found.key.slot()) || logins_.IsParked(found.key)) return false;
  const Namespace& ns = sessions.NamespaceOf(found.view);
  level_ = CrossShardLevel(sessions, ns.name, false);
  if (RecordReuse(sessions, found, message.only_ns))
    AddEnd(sessions, ns, found.key, SessionEnd::kReused, shard_.now(), batch_);
  return true;
}

bool LoginArrivals::End(const LoginMessage& message, LoginAnswer& answer) {
  const SessionSpace& sessions = rpc_.sessions();
  answer.state = LoginAnswer::State::kEnded;
  answer.asked = message.next;
  const std::optional<SessionKey> successor =
      SuccessorSession(sessions, message.next, shard_.now());
  if (successor && !rpc_.Owns(successor->slot())) {
    answer.successor = successor;
  } else if (const FoundSession found = FindAllowed(sessions, message, shard_.now());
             found.entry != nullptr) {
    if (!rpc_.Serves(found.key.slot()) || logins_.IsParked(found.key)) return false;
    level_ = LogoutLevel(sessions.PolicyOf(&sessions.NamespaceOf(found.view)));
    const PresentedToken token({}, message.next);
    answer.has_ended = DestroySessions(sessions, {&token, 1}, shard_.now(), batch_) > 0;
  } else if (found.reused_elsewhere && !successor) {
    if (message.namespaces.empty()) sessions.RecordRemoteReuse(*found.elsewhere, "");
    for (const std::string& ns : message.namespaces)
      sessions.RecordRemoteReuse(*found.elsewhere, ns);
  }
  return true;
}

Result<IssuedSession> LoginArrivals::Repeat(const LoginMessage& message) const {
  const FoundSession found = FindAllowed(rpc_.sessions(), message, shard_.now());
  const SessionView& view = found.view;
  if (found.entry == nullptr || found.key != message.to ||
      (found.key != message.next && !found.nonce.Names(found.key)) ||
      (!message.user.empty() && message.user != view.user))
    return NoSession();
  return IssuedSession{{}, view.handle(), view.version, view.deadline(), view.abs(), {}};
}

std::optional<Result<IssuedSession>> LoginArrivals::Arrive(const LoginMessage& message) {
  DCHECK(rpc_.Serves(message.next.slot()) && batch_.empty());
  OpReader reader(message.op);
  Op op;
  SessionPlaceOp described;
  PlacedParts parts;
  const bool is_good =
      reader.Next(op) && op.kind == kOpSessionPlace && Decode(op, described, parts) &&
      described.key == message.next && described.form == SessionPlaceOp::Form::kSession &&
      (message.to ? message.to->slot() == message.next.slot() : !message.user.empty());
  SessionMergeOp merge;
  std::vector<std::string_view> strings;
  if (!is_good || (reader.Next(op) && (op.kind != kOpSessionMerge || !Decode(op, merge, strings))))
    return Fail(Code::kUnavailable, "malformed message from shard {}", message.from);
  const std::string_view user = described.user.empty() ? message.user : described.user;
  // A session with a receipt arrived before the user was blocked, and must not be rolled back.
  if (described.user.empty() && IsBlocked(shard_.keys(), described.ns, user, shard_.now()) &&
      !HasReceipt(rpc_.sessions(), message.next, shard_.now()) &&
      !InjectBug(Bug::kArrivalIgnoresBlock))
    return Result<IssuedSession>(Blocked());
  if (!user.empty() && SlotOf(user) != message.next.slot() && !logins_.Admit(described.ns))
    return std::nullopt;
  level_ = CrossShardLevel(rpc_.sessions(), described.ns, !described.user.empty());
  logins_.transits().Record(described.ns, user);
  const TimeMs shift = shard_.now() - message.now;
  ShiftTimes(described, shift);
  described.tokens = {};
  ArrivalRequest request{.user = message.user, .auth_at = std::nullopt, .cap = message.cap};
  request.victims = message.victims;
  request.to = message.to;
  request.is_login = message.is_login;
  request.changes.deleted = merge.deleted;
  request.changes.meta = merge.meta;
  request.changes.fields = merge.fields;
  request.changes.idle_ms = message.idle_ms;
  request.changes.abs_ms = message.abs_ms;
  if (message.auth_wall)
    request.auth_at = AuthTime::OfWall(*message.auth_wall, shard_.wall_offset_ms(),
                                       shard_.largest_wall_offset_ms());
  else if (message.auth)
    request.auth_at =
        AuthTime(ShiftedTime(message.auth->at, shift), ShiftedTime(message.auth->earliest, shift));
  WorkLimit& work = rpc_.sessions().work();
  work.Begin(shard_.now());
  Result<IssuedSession> made =
      AddArrived(rpc_.sessions(), described, request, shard_.now(), batch_);
  if (!work.End()) return std::nullopt;
  level_ = std::max(level_, batch_.required());
  // Renewals and slot migration use the same op, so the login event must be reported separately.
  if (made && !batch_.empty() && request.is_login && !user.empty()) {
    shard_.Commit(batch_);
    const SessionSpace::Found found = rpc_.sessions().Find(message.next, shard_.now());
    if (found.entry != nullptr)
      rpc_.sessions().writer().ReportLogin(
          found.view,
          {.kind = described.user.empty() ? LoginEvent::Kind::kLogin : LoginEvent::Kind::kReauth});
  }
  return made;
}

}  // namespace cloakroom
