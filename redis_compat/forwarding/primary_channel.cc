#include "redis_compat/forwarding/primary_channel.h"

#include <fmt/format.h>

#include <initializer_list>
#include <utility>
#include <vector>

#include "redis_compat/acl/user.h"
#include "redis_compat/command/blocking.h"
#include "redis_compat/resp/command_text.h"
#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr std::string_view kUncertainReply =
    "-UNCERTAIN The primary was lost: the command may or may not have been executed\r\n";
constexpr std::string_view kNoPrimaryReply =
    "-CLUSTERDOWN No primary was found within 5 seconds: the command was not executed\r\n";

// A stream that fails sooner than this does not reset the timeout for finding a primary.
constexpr int64_t kSteadyUs = 1'000'000;

std::string CeilingOf(const ClientState& client) {
  return client.auth.rights == nullptr ? "" : client.auth.rights->AsCeiling();
}

}  // namespace

bool PrimaryChannel::differs() const {
  return differs_ || told_rights_ != connection_.client.auth.rights ||
         told_.db != connection_.client.db;
}

/// Sends any changes of the connection's state ahead of the client's next request.
void PrimaryChannel::Prepare() {
  if (differs()) TellChanges();
  if (ChannelTracking::NeedsCaching(connection_.client))
    requests_.Writer(context_.iteration.replies().pool()).append(ChannelTracking::kCaching);
}

void PrimaryChannel::Forward(std::string_view bytes, const ForwardedRequests::Request& request) {
  if (connection_.client.tracking != nullptr) [[unlikely]]
    Prepare();
  Append(bytes, request);
}

void PrimaryChannel::Append(std::string_view bytes, const ForwardedRequests::Request& request) {
  if (differs()) [[unlikely]]
    TellChanges();
  requests_.Writer(context_.iteration.replies().pool()).append(bytes);
  Add(request);
}

void PrimaryChannel::ForwardWithSpans(std::string_view bytes, ForwardedRequests::Request request) {
  if (ChannelTracking::NeedsCaching(connection_.client))
    for (size_t& offset : request.spans) offset += ChannelTracking::kCaching.size();
  request.spans_us = context_.clock.MonotonicUs();
  Forward(bytes, request);
}

void PrimaryChannel::ForwardBlocking(const CommandSpec& spec, Args args,
                                     ForwardedRequests::Request request) {
  ClientState& client = connection_.client;
  DCHECK(order_.idle());
  const size_t timeout_arg = TimeoutArgOf(spec, args);
  std::vector<std::string_view> pinned;
  args = WithPinnedArgs(client.wait, args, pinned);
  // An invalid timeout is forwarded unchanged, and the primary refuses it.
  Result<TimeMs> timeout_ms = HasBlockOption(spec)
                                  ? ParseTimeoutMs(args[timeout_arg], /*is_forwarded=*/false)
                                  : ParseTimeout(args[timeout_arg]);
  if (client.wait.until_ms != kNoDeadline)
    timeout_ms = std::max<TimeMs>(client.wait.until_ms - context_.shard.steady(), 1);
  // Do not block for a client that has disconnected.
  if (connection_.peer_ended && timeout_ms) timeout_ms = 1;
  request.blocks = true;
  std::string bytes;
  if (timeout_ms.value_or(0) == 0)
    AppendCommand(bytes, args.all());
  else
    request.spans = {ForwardedRequests::AppendWithSpan(bytes, args, timeout_arg, *timeout_ms,
                                                       kForwardedTimeoutSuffix)};
  ForwardWithSpans(bytes, std::move(request));
  client.wait.End();
  client.wait.pop().stage = Wait::Pop::kForwarded;
}

// Any request on the channel ends a blocking command. This request carries the same slot, so that
// both are rerouted together.
void PrimaryChannel::Unblock() {
  if (idle()) return;
  AppendCommand(requests_.Writer(context_.iteration.replies().pool()),
                {"HELLO", connection_.client.protocol == 3 ? "3" : "2"});
  Add({.muted = true, .repeatable = true, .slot = requests_.back().slot});
}

void PrimaryChannel::ForwardQueue(ForwardedRequests::Request request) {
  DCHECK(order_.idle());
  MultiQueue& queue = connection_.client.multi.queue;
  queue.Close();
  std::string bytes = "MULTI\r\n";
  auto queued = queue.commands().begin();
  queue.ForEach([&](const Command& command, Args args) {
    ForwardedRequests::AppendAged(bytes, *command.spec, args, queued++->received_ms,
                                  context_.shard.steady(), request.spans);
  });
  bytes += "EXEC\r\n";
  request.hidden = static_cast<uint32_t>(queue.size()) + 1;  // skip MULTI's OK and each QUEUED
  request.watched = std::exchange(watches_, false);
  ForwardWithSpans(bytes, std::move(request));
}

void PrimaryChannel::Add(ForwardedRequests::Request request) {
  // A part has no ticket, and its Gathering outlives it. EndRequest checks the same.
  DCHECK(request.part == 0 || (request.ticket == 0 && order_.gathering() != nullptr));
  has_written_ = has_written_ || !request.repeatable;
  if (const TimeMs waited_ms = order_.WaitedBehindMs(shard_); waited_ms > 0 && !waits_since_us_)
    waits_since_us_ = context_.clock.MonotonicUs() - waited_ms * 1000;
  if (request.ticket == 0 && request.part == 0) request.ticket = order_.TakeTicket(requests_);
  requests_.Add(std::move(request));
  connection_.forwarded_bytes += requests_.back().bytes;
  FlushSoon();
}

void PrimaryChannel::FlushSoon() {
  if (!std::exchange(flushing_, true)) context_.flushing.push_back(this);
}

void PrimaryChannel::SyncTracking() {
  ClientState& client = connection_.client;
  if (stream_ == nullptr || (tracking_ == nullptr && ClusterTrackerOf(client) == nullptr)) return;
  DCHECK(!requests_.any_sent());
  if (tracking_ == nullptr)
    tracking_ = std::make_unique<ChannelTracking>(
        context_.tracking.invalidations(), client, shard_,
        context_.primaries.is_here() && shard_ == context_.router.local_shard());
  if (tracking_->Update()) FlushSoon();
  if (client.tracking != nullptr && told_.user != client.auth.user) TellChanges();
}

bool PrimaryChannel::Listen() {
  if (stream_ == nullptr && idle() && !waiting_) static_cast<void>(Open());
  return tracking_ != nullptr && !tracking_->awaits_reply();
}

void PrimaryChannel::RecordWatch(const CommandSpec& spec) {
  if ((spec.flags & kWatches) != 0) watches_ = true;
  if ((spec.flags & kUnwatches) != 0) watches_ = false;
}

void PrimaryChannel::BeforeHere(const Command* command) {
  DCHECK(idle());
  differs_ = true;
  if (!watches_ || command == nullptr) return;
  const uint64_t ends_watches = connection_.client.multi.is_open ? kUnwatchesInMulti : kUnwatches;
  if ((command->spec->flags & ends_watches) == 0) return;
  watches_ = false;
  Tell({"UNWATCH"});
}

/// Sends an internal command whose reply is hidden from the client.
void PrimaryChannel::Tell(std::initializer_list<std::string_view> args) {
  AppendCommand(requests_.Writer(context_.iteration.replies().pool()), args);
  Add({.muted = true, .repeatable = true});
}

/// Tells the primary what has changed about the client.
void PrimaryChannel::TellChanges() {
  differs_ = false;
  if (stream_ == nullptr) return;  // the next greeting will carry the client's state
  const ClientState& client = connection_.client;
  if (std::exchange(told_.protocol, client.protocol) != client.protocol)
    Tell({"HELLO", client.protocol == 3 ? "3" : "2"});
  if (std::exchange(told_rights_, client.auth.rights) != client.auth.rights ||
      told_.user != client.auth.user) {
    told_.user = client.auth.user;
    Tell({"HELLO", client.protocol == 3 ? "3" : "2", "AUTH", client.auth.user, CeilingOf(client)});
  }
  if (std::exchange(told_.db, client.db) != client.db) {
    const fmt::format_int digits(client.db);
    Tell({"SELECT", std::string_view(digits.data(), digits.size())});
  }
  if (told_.name != client.options.name) {
    told_.name = client.options.name;
    Tell({"CLIENT", "SETNAME", client.options.name});
  }
  if (std::exchange(told_.no_touch, client.options.no_touch) != client.options.no_touch)
    Tell({"CLIENT", "NO-TOUCH", client.options.no_touch ? "ON" : "OFF"});
  if (std::exchange(told_.no_evict, client.options.no_evict) != client.options.no_evict)
    Tell({"CLIENT", "NO-EVICT", client.options.no_evict ? "ON" : "OFF"});
}

bool PrimaryChannel::Open() {
  DCHECK(stream_ == nullptr && tracking_ == nullptr);
  ClientState& client = connection_.client;
  // Without the lease, this node cannot tell whether its successor has answered the request.
  if (client.origin.is_forwarded && !context_.primaries.serves()) return false;
  has_written_ = has_written_ || client.reply.written != 0;
  context_.primaries.TakeOwnWrites(client, shard_, last_write_);
  const bool long_name = client.options.name.size() > ClientGreeting::kNameBytesMax;
  told_ = {.db = client.db,
           .protocol = client.protocol,
           .no_touch = client.options.no_touch,
           .no_evict = client.options.no_evict,
           .has_written = has_written_,
           .address = client.origin.address,
           .name = long_name ? std::string() : client.options.name,
           .user = client.auth.user,
           .last_write = last_write_,
           .ceiling = CeilingOf(client),
           .confirmed_at = confirmed_at_,
           .cluster_aware = client.origin.cluster_aware,
           .takes_notices = true};
  told_rights_ = client.auth.rights;
  stream_ = context_.primaries.OpenChannel(shard_, told_);
  if (stream_ == nullptr) return false;
  differs_ = long_name;
  sent_bytes_ = 0;
  changes_ = context_.primaries.changes(shard_);
  opened_us_ = context_.clock.MonotonicUs();
  requests_.UpdateSpans(opened_us_);
  stream_->SetEvents(this);
  stream_->StartReading();
  SyncTracking();
  return true;
}

/// Reroutes the requests whose slots have moved or whose shard was removed. Returns whether any
/// requests remain on this channel.
bool PrimaryChannel::Reroute() {
  const SlotRouter& router = context_.router;
  const bool is_gone = !router.Has(shard_);
  if (stream_ != nullptr || requests_.any_sent()) return true;
  if (std::exchange(moves_, router.moves()) == router.moves() && !is_gone) return true;
  order_.GiveTickets(requests_);
  requests_.UpdateSpans(context_.clock.MonotonicUs());
  requests_.TakeAll(
      context_.iteration.replies().pool(), [&](std::string_view bytes, const auto& request) {
        if (request.part != 0 && request.slot < 0) {
          const SplitTransaction* const split = order_.split();
          if (split != nullptr ? request.fate == Fate::kSend && split->HasMoved(request.part - 1)
                               : is_gone)
            return order_.gathering()->Drop(request.part - 1);
        }
        ShardId owner = is_gone ? router.keyless() : shard_;
        if (request.slot >= 0) owner = router.OwnerOf(static_cast<uint32_t>(request.slot));
        const bool goes = owner != shard_ && owner != kNoShard && request.fate == Fate::kSend;
        (goes ? context_.channel_to(connection_, owner) : *this).Append(bytes, request);
      });
  AnswerLost();
  if (!idle()) return true;
  waits_since_us_.reset();
  Report();  // dropping a part may have completed a multi-shard request
  return !idle();
}

void PrimaryChannel::Flush() {
  DCHECK(flushing_);  // the channel is in ChannelContext::flushing once
  flushing_ = false;
  if (tracking_ != nullptr) return Write();
  if (waiting_ || requests_.unsent().empty()) return;
  if (stream_ == nullptr && !Reroute()) return;
  if (stream_ == nullptr && !Open()) return Wait();
  Write();
}

bool PrimaryChannel::Reopen() {
  DCHECK(waiting_ && stream_ == nullptr);
  if (!Reroute()) {
    waiting_ = false;
    return true;
  }
  if (!Open()) {
    // A busy primary accepts no connections, but that time does not count toward the timeout.
    // Reroute() may have replaced all requests, and the new ones begin their own wait.
    if (context_.primaries.IsBusy(shard_) || !waits_since_us_)
      waits_since_us_ = context_.clock.MonotonicUs();
    return false;
  }
  waiting_ = false;
  Write();
  return true;
}

void PrimaryChannel::Write() {
  if (late_) return;
  if (tracking_ != nullptr) {
    const size_t unsent_bytes = tracking_->unsent().size();
    stream_->Send(tracking_->unsent());
    sent_bytes_ += unsent_bytes - tracking_->unsent().size();
  }
  while (stream_->Unwritten() == 0 && !requests_.unsent().empty()) {
    const size_t taken = stream_->TryWrite(requests_.unsent());
    requests_.Sent(taken);
    const std::string_view piece = requests_.unsent().substr(0, kPieceBytes);
    sent_bytes_ += taken + piece.size();
    if (piece.empty()) return;
    requests_.Sent(piece.size());
    stream_->Write(std::string(piece), 0);
  }
}

void PrimaryChannel::Wait() {
  if (std::exchange(waiting_, true)) return;
  if (!waits_since_us_) waits_since_us_ = context_.clock.MonotonicUs();
  context_.await_primary(*this);
}

bool PrimaryChannel::IsOverdue() const {
  DCHECK(waiting_ && waits_since_us_);
  return context_.clock.MonotonicUs() - *waits_since_us_ >= kPrimaryWaitMs * 1000;
}

void PrimaryChannel::GiveUp() {
  DCHECK(waiting_ && stream_ == nullptr);  // so no reply can follow the errors
  waiting_ = false;
  waits_since_us_.reset();
  order_.RecordRefusal();
  for (AnswerLost(); !requests_.empty(); AnswerLost()) {
    ++context_.counters.refused;
    Answer(context_.primaries.has_cluster() ? std::string(kNoPrimaryReply)
                                            : fmt::format("-{}\r\n", Primaries::kNoClusterError));
  }
  if (std::exchange(watches_, false)) connection_.client.multi.watch_dirty = true;
  Report();
}

void PrimaryChannel::PrimaryChanged() {
  if (stream_ == nullptr) return;
  if (requests_.any_sent())
    late_ = true;
  else
    Lose(true);
}

bool PrimaryChannel::EndIfIdle() {
  if (!idle() || held_up_) return false;
  if (watches_) connection_.client.multi.watch_dirty = true;
  HandBackWrites();
  return true;
}

void PrimaryChannel::HandBackWrites() {
  ClientState& client = connection_.client;
  if (std::exchange(has_written_, false)) client.reply.written = context_.shard.newest().sequence;
  if (std::exchange(last_write_.loss, WriteLoss::kNone) != WriteLoss::kNone)
    client.reply.loss = WriteLoss::kUnreported;
}

void PrimaryChannel::AddLoss(WriteLoss loss) {
  DCHECK(idle());
  if (loss <= last_write_.loss) return;
  last_write_ = {.loss = loss};
  if (stream_ != nullptr) Lose(true);  // reconnect to report the lost write in the greeting
}

void PrimaryChannel::ForgetToldLoss() {
  if (last_write_.loss != WriteLoss::kReported) return;
  last_write_ = {};
  if (stream_ != nullptr) Lose(true);  // reconnect to clear the lost write at the primary
}

std::span<char> PrimaryChannel::ReadSpace() { return context_.read_space; }

void PrimaryChannel::Received(size_t size_bytes) {
  if (connection_.queue == Connection::Queue::kClosed) return;
  std::string_view bytes(context_.read_space.data(), size_bytes);
  while (!bytes.empty()) {
    const char sign = scanner_.unfinished() ? '\0' : bytes.front();
    const char control = control_reader_.KindOf(sign);
    const bool is_of_tracking =
        tracking_ != nullptr && control == 0 &&
        (tracking_->awaits_reply() || (scanner_.unfinished() ? scanner_.is_push() : sign == '>'));
    if (!idle() && requests_.front().blocks && !is_of_tracking && control != kAmendment &&
        control != kExecuted)
      is_served_ = true;
    if (control != 0) {
      const std::optional<ControlReader::Message> message = control_reader_.Read(bytes);
      if (!message) continue;
      if (control == kConfirm) return Confirm(static_cast<TimeMs>(message->number));
      if (!Apply(*message)) return CloseOnProtocolError();
      continue;
    }
    if (sign == kFarewell || sign == kRepliesLost) return Lose(sign == kFarewell);
    const ReplyScanner::Step step = scanner_.Next(bytes);
    const bool is_end = step.status == ReplyScanner::Status::kEnd;
    const bool is_push = scanner_.is_push();
    if (step.status == ReplyScanner::Status::kError) return CloseOnProtocolError();
    const std::string_view piece = bytes.substr(0, step.consumed);
    bytes.remove_prefix(step.consumed);
    if (is_of_tracking) [[unlikely]] {
      if (!tracking_->Receive(piece, is_end, order_.FollowsOnly(requests_)))
        return CloseOnProtocolError();
      continue;
    }
    if (requests_.empty() && !is_push) return CloseOnProtocolError();
    if (is_push || requests_.front().Shows(hidden_)) Show(piece, is_end);
    if (is_end && !is_push) EndReply();
  }
  // The former primary has sent all its replies.
  if (late_ && !requests_.any_sent()) return Lose(true);
  Report();
}

/// Applies a message other than kConfirm. Returns false if it is malformed or fits no request.
bool PrimaryChannel::Apply(const ControlReader::Message& message) {
  if (message.kind == kExecuted) {
    if (message.number == sent_bytes_ && requests_.unsent().empty()) requests_.MarkExecuted();
    return message.number <= sent_bytes_;
  }
  if (message.kind == kAmendment)
    return InjectBug(Bug::kForgetsPinnedIds) || requests_.AmendFront(message.number, message.bytes);
  const std::optional<LastWrite> read = LastWrite::Of(message.bytes);
  if (!read) return false;
  last_write_ = *read;
  // The reply of a former primary may come after this node has taken over.
  if (late_) context_.primaries.CheckLateWrite(shard_, last_write_);
  return true;
}

/// Resends the requests after a kConfirm. One part of a multi-shard command
/// cannot be resent alone, so the whole round is repeated.
void PrimaryChannel::Confirm(TimeMs confirmed_at) {
  if (idle()) return CloseOnProtocolError();
  if (order_.IsAbandoned()) {
    Answer("-ERR The revocation was delayed, and was not executed\r\n");
  } else {
    confirmed_at_ = confirmed_at;
    if (requests_.front().part != 0) Answer("-TRYAGAIN Another revocation has come first\r\n");
  }
  --changes_;  // make Lose reconnect without waiting for a new primary
  Lose(true);
}

void PrimaryChannel::CloseOnProtocolError() {
  Log(LogLevel::kWarning, "The primary sent an unexpected reply for client {}. Connection closed.",
      connection_.client.origin.address);
  EndClient();
}

/// Appends part of a reply or push to the client's output. For subscribers and monitors, the reply
/// is buffered until it is complete, so that no message splits it.
void PrimaryChannel::Show(std::string_view piece, bool is_end) {
  const ClientState& client = connection_.client;
  std::string whole_reply;
  if (client.wait.pop_stage() == Wait::Pop::kUnblocking &&
      connection_.client.wait.pop().ends_with_error) [[unlikely]] {
    partial_.append(piece);
    if (!is_end) return;
    whole_reply = std::exchange(partial_, {});
    piece = whole_reply == "*-1\r\n" || whole_reply == "_\r\n" ? kUnblockedReply : whole_reply;
  }
  if (!scanner_.is_push()) {
    const ForwardedRequests::Request& request = requests_.front();
    if (request.part != 0) return order_.gathering()->Append(request.part - 1, piece);
    if (request.ticket != 0) {
      if (const std::string due = order_.TakeDue(request.ticket); !due.empty()) Show(due, false);
      if (order_.KeepEarly(request.ticket, piece)) return;
    }
  }
  std::string& out = connection_.output.Writer(context_.iteration.replies().pool());
  const bool whole = client.subscribed() || client.options.monitor;
  if (whole && !(is_end && partial_.empty())) [[unlikely]] {
    partial_.append(piece);
    if (is_end) out.append(std::exchange(partial_, {}));
    return;
  }
  out.append(piece);
  has_partial_reply_ = !is_end;
}

/// Called when a reply from the primary is complete.
void PrimaryChannel::EndReply() {
  waits_since_us_.reset();
  const ForwardedRequests::Request& request = requests_.front();
  if (hidden_ < request.hidden) {
    ++hidden_;
    return;
  }
  hidden_ = 0;
  if (request.db >= 0 && scanner_.has_elements())
    connection_.client.db = told_.db = static_cast<uint32_t>(request.db);
  EndRequest();
  AnswerLost();
}

/// Removes the oldest request, whose reply is complete.
void PrimaryChannel::EndRequest() {
  const ForwardedRequests::Request request = requests_.front();
  DCHECK(request.part == 0 || (request.ticket == 0 && order_.gathering() != nullptr));
  requests_.Pop(context_.iteration.replies().pool());
  is_served_ = false;
  if (request.part != 0)
    order_.gathering()->End(request.part - 1);
  else
    order_.EndTicket(request.ticket);
}

/// Answers the oldest request, in place of the primary.
void PrimaryChannel::Answer(std::string_view reply) {
  const ForwardedRequests::Request& request = requests_.front();
  if (request.part != 0) {
    order_.gathering()->Forget(request.part - 1);
    order_.gathering()->Substitute(request.part - 1, reply);
  } else if (!request.muted) {
    if (reply.starts_with('-')) context_.meter.CountError(reply);
    if (!order_.KeepEarly(request.ticket, reply))
      connection_.output.Writer(context_.iteration.replies().pool()) += reply;
  }
  EndRequest();
}

/// Answers the requests at the front of the queue that cannot be resent.
void PrimaryChannel::AnswerLost() {
  while (!requests_.empty() && requests_.front().fate != Fate::kSend) {
    if (requests_.front().fate == Fate::kClose) return;
    if (requests_.front().fate == Fate::kUncertain) {
      ++context_.counters.uncertain;
      Answer(kUncertainReply);
    } else {
      Answer(connection_.client.protocol == 3 ? "_\r\n" : "*-1\r\n");
    }
  }
}

/// Called when the primary closes the channel deliberately, for example after CLIENT KILL or an
/// exceeded limit.
void PrimaryChannel::Ended() {
  if (late_) return Lose(false);
  EndClient();
}

void PrimaryChannel::EndClient() {
  stream_.reset();
  late_ = false;
  tracking_.reset();
  requests_.Clear(context_.iteration.replies().pool());
  context_.iteration.replies().CloseAfterReply(connection_);
  Report();
}

/// Called when the stream is lost, or must not be used any more.
///   none_executed  whether the primary has executed none of the requests that it has not answered
void PrimaryChannel::Lose(bool none_executed) {
  // Unwritten() reports at least one byte until the Written callback runs, so ignore that byte.
  if (const size_t unwritten = stream_->Unwritten(); unwritten > 1 && requests_.any_sent())
    requests_.Unsend(unwritten - 1);
  stream_.reset();
  const std::unique_ptr<ChannelTracking> tracking = std::move(tracking_);
  scanner_ = {};
  hidden_ = 0;
  partial_.clear();
  control_reader_ = {};
  late_ = false;
  if (connection_.queue == Connection::Queue::kClosed) return;
  if (std::exchange(has_partial_reply_, false))
    return context_.iteration.queues().Close(connection_);
  if (tracking != nullptr) {
    tracking->Lose();
    context_.lacks_broadcasts = true;
  }
  if (!idle()) order_.Restart(requests_.front());
  if (watches_) connection_.client.multi.watch_dirty = true;
  // The primary sends a pop's write mark at once, while the reply waits for the log and the
  // replicas. If no mark has arrived, the command was still blocked and can resume at the next
  // primary.
  const bool was_waiting = connection_.client.wait.pop_stage() >= Wait::Pop::kForwarded &&
                           !std::exchange(is_served_, false) &&
                           !InjectBug(Bug::kFailsWaitingReader);
  requests_.Lose(none_executed || was_waiting, static_cast<uint32_t>(changes_) + 1,
                 [this](std::string_view bytes) {
                   if (bytes.starts_with(ChannelTracking::kCaching))
                     bytes.remove_prefix(ChannelTracking::kCaching.size());
                   return context_.primaries.WasStalledBy(bytes);
                 });
  AnswerLost();
  if (requests_.AnyHas(Fate::kClose)) {
    ++context_.counters.uncertain;
    return EndClient();
  }
  watches_ = watches_ && !idle();  // a pending WATCH may be resent
  if (idle() || context_.clock.MonotonicUs() - opened_us_ > kSteadyUs) waits_since_us_.reset();
  if (!idle() && changes_ == context_.primaries.changes(shard_))
    Wait();
  else if (!idle())
    FlushSoon();
  Report();
}

/// Whether the client's unread replies have reached 1/`divisor` of the output limit.
bool PrimaryChannel::IsBackedUp(size_t divisor) const {
  const bool bursts =
      connection_.AwaitsReader() && context_.iteration.replies().TakeBurst(connection_);
  const size_t unsent = bursts ? 0 : connection_.PendingBytes();
  const size_t bytes = divisor * (unsent + order_.EarlyBytesFor(requests_));
  return bytes >= ReplyWriter::kOutputUnchecked &&
         bytes >= std::min(ReplyWriter::kOutputEnough, context_.iteration.replies().OutputShare());
}

bool PrimaryChannel::ResumeReading() {
  DCHECK(held_up_);  // the channel is in ChannelContext::held_up once
  if (IsBackedUp(2)) return false;
  held_up_ = false;
  if (stream_ != nullptr) stream_->StartReading();
  return true;
}

/// Called after replies were added to the client's output, or requests removed.
void PrimaryChannel::Report() {
  if (stream_ != nullptr && IsBackedUp(1)) {
    stream_->StopReading();
    if (!std::exchange(held_up_, true)) context_.held_up.push_back(this);
  }
  order_.Report(partial_.size());
}

}  // namespace cloakroom
