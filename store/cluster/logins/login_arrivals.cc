#include "store/cluster/logins/login_arrivals.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "store/types/far_login.h"
#include "store/types/session_rules.h"

namespace cloakroom {
namespace {

constexpr size_t kArrivalsMax = 4096;  // the senders ask again

}  // namespace

void LoginArrivals::OnMessage(const NodeMessage& message) {
  if (queue_.size() < kArrivalsMax) queue_.push_back({message.from, std::string(message.payload)});
}

void LoginArrivals::Stop() {
  queue_.clear();
  done_.clear();
}

void LoginArrivals::Step(uint64_t safe) {
  std::deque<Asked> held;  // their slots are on their way to another shard, perhaps
  for (; !queue_.empty(); queue_.pop_front()) {
    Asked& asked = queue_.front();
    const Result<LoginMessage> message = DecodeLoginMessage(asked.payload);
    if (!message || !owns_(message->next.slot())) continue;  // the sender learns the next owner
    if (!serves_(message->next.slot())) {
      held.push_back(std::move(asked));
      continue;
    }
    const size_t bytes = 2 * asked.payload.size();
    const bool is_full = shard_.budget().limited() && !shard_.MakeRoom();
    if (!shard_.durability().CanAccept(bytes) ||
        shard_.durability().MakeLogRoom(bytes) != LogRoom::kYes)
      break;
    batch_.Clear();
    const std::optional<LoginAnswer> answer = Do(*message, is_full);
    if (!answer) continue;
    const uint64_t record = batch_.empty() ? shard_.newest().sequence : shard_.Commit(batch_);
    shard_.replica_acks().Await(record);
    done_.push_back({asked.from, record, Encode(*answer)});
  }
  queue_.insert(queue_.end(), std::make_move_iterator(held.begin()),
                std::make_move_iterator(held.end()));
  for (; !done_.empty() && done_.front().record <= safe; done_.pop_front())
    answer_(done_.front().from, done_.front().payload);
}

std::optional<LoginAnswer> LoginArrivals::Do(const LoginMessage& message, bool is_full) {
  const SessionSpace& sessions = std::as_const(shard_).keys().sessions();
  LoginAnswer answer;
  answer.epoch = message.epoch;
  answer.number = message.number;
  answer.state = LoginAnswer::State::kRefused;
  if (message.verb == LoginMessage::Verb::kRefuse) {
    RefuseArrival(sessions, message.next, shard_.now(), batch_);
  } else if (message.verb == LoginMessage::Verb::kReuse) {
    const FoundSession found = FindSession(sessions, message.next, shard_.now(), message.only_ns);
    if (found.entry == nullptr) return answer;
    const Namespace& ns = sessions.NamespaceOf(found.view);
    sessions.CountReuse(ns);
    if (sessions.PolicyOf(&ns).on_reuse == OnReuse::kRevoke)
      AddEnd(sessions, ns, found.key, SessionEnd::kRevoked, shard_.now(), batch_);
  } else {
    const bool is_new = sessions.Find(message.next, shard_.now()).entry == nullptr;
    Result<MintedSession> made = Fail(Code::kNoMemory, "");
    if (!is_full || !is_new) made = Arrive(message);
    if (!made) {
      // The message may come twice, and the next time there may be no reason to refuse.
      batch_.Clear();
      RefuseArrival(sessions, message.next, shard_.now(), batch_);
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

Result<MintedSession> LoginArrivals::Arrive(const LoginMessage& message) {
  OpReader reader(message.op);
  Op op;
  SessionPlaceOp described;
  PlacedParts parts;
  const bool is_good = reader.Next(op) && op.kind == kOpSessionPlace &&
                       Decode(op, described, parts) && described.key == message.next &&
                       described.form == SessionPlaceOp::Form::kSession && !message.user.empty();
  if (!is_good) return Fail(Code::kUnavailable, "the shards do not understand each other");
  const TimeMs shift = shard_.now() - message.now;
  ShiftTimes(described, shift);
  described.tokens = {};
  ArrivalRequest request{.user = message.user, .auth_at = std::nullopt, .cap = message.cap};
  if (message.auth_wall)
    request.auth_at = AuthTime::OfWall(*message.auth_wall, shard_.wall_offset_ms(),
                                       shard_.largest_wall_offset_ms());
  else if (message.auth)
    request.auth_at =
        AuthTime(ShiftedTime(message.auth->at, shift), ShiftedTime(message.auth->earliest, shift));
  return AddArrived(std::as_const(shard_).keys().sessions(), described, request, shard_.now(),
                    batch_);
}

}  // namespace cloakroom
