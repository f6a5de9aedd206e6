#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/connections/connection.h"
#include "redis_compat/forwarding/channel_context.h"
#include "redis_compat/forwarding/forwarded_requests.h"
#include "redis_compat/forwarding/gathering.h"
#include "redis_compat/forwarding/split_transaction.h"
#include "store/base/check.h"

namespace cloakroom {

/// Delivers the replies from one client's channels in request order. While several channels are in
/// use, each request has a sequence number (a ticket), and early replies are buffered.
class ReplyOrder {
 public:
  ReplyOrder(ChannelContext& context, Connection& connection)
      : context_(context), connection_(connection) {}

  /// Whether all requests are answered.
  [[nodiscard]] bool idle() const;
  [[nodiscard]] size_t unanswered() const;
  /// Whether the client has left after a wait. It may have repeated its request through another
  /// node, so a revocation that ran now could end a later login.
  [[nodiscard]] bool IsAbandoned() const;
  /// Resumes the client once at most `requests` are unanswered.
  void ContinueAt(size_t requests) {
    continue_at_ = requests;
    continues_if_executed_ = false;
  }
  /// Whether all requests are executed. Their replies may still wait for a logout's fsync.
  [[nodiscard]] bool all_executed() const;
  /// Resumes the client once all_executed() holds.
  void ContinueWhenExecuted() {
    continue_at_ = 0;
    continues_if_executed_ = true;
  }
  /// Whether the next request may be sent now. If not, the client resumes when all are answered.
  ///   alone  no other request of the client may be in flight together with it
  [[nodiscard]] bool Admit(bool alone);

  // Requests that arrive together wait together for a primary, although they may be sent in turn.

  /// Records that a request has waited in vain.
  void RecordRefusal();
  /// How much of its wait for `shard` the client's next request has spent in the queue: behind a
  /// refused request, or while that shard was silent.
  [[nodiscard]] TimeMs WaitedBehindMs(ShardId shard) const;

  // Invalidations.

  /// See TrackingRoutes::HoldsPushes. While a push is held, no further request is admitted.
  ///   has_partial_reply  the client's output ends in an incomplete reply
  [[nodiscard]] bool HoldsPushes(bool has_partial_reply);
  /// Whether replies reach the client exactly as they arrive on `channel`.
  [[nodiscard]] bool FollowsOnly(const ForwardedRequests& channel) const;

  // Multi-shard requests.

  /// Replies to subsequent requests with a Request::part go to `gathering`.
  void Gather(std::unique_ptr<Gathering> gathering) {
    DCHECK(gathering_ == nullptr);
    gathering_ = std::move(gathering);
  }
  [[nodiscard]] Gathering* gathering() const { return gathering_.get(); }
  /// Sets SlotRouter::ClosesIfUncertain for the next multi-shard request.
  void set_closes_if_uncertain(bool closes) { closes_if_uncertain_ = closes; }
  /// Saves the next gathering's read-only command, to retry it if its replies do not fit in memory.
  void KeepRead(const Command& command, Args args) {
    DCHECK(gathering_ == nullptr && read_.size() == 0);
    read_.Add(command, args);
  }
  /// For a client in ChannelContext::large_reads. Drops its replies if memory is short, calls `ask`
  /// once it is the oldest and the reply fits, or refuses the read if it has waited too long.
  void RepeatRead(FunctionRef<void(const Command& command, Args args, bool muted)> ask);
  /// Makes subsequent gatherings the rounds of `split`, until it is reset with nullptr.
  void SetSplit(std::unique_ptr<SplitTransaction> split) {
    DCHECK((split == nullptr) != (split_ == nullptr));
    split_ = std::move(split);
  }
  [[nodiscard]] SplitTransaction* split() const { return split_.get(); }

  // Called by the channels.

  /// Registers a new channel's requests, which must stay valid while this object is in use.
  void AddChannel(ForwardedRequests& channel) { channels_.push_back(&channel); }
  /// Returns the ticket for a new request on `channel`, or 0 if its reply needs no reordering.
  [[nodiscard]] uint32_t TakeTicket(const ForwardedRequests& channel);
  /// Assigns tickets to the requests of `channel`, before some are moved to other channels.
  void GiveTickets(ForwardedRequests& channel);
  /// Discards the partial reply to a request that will be answered again.
  void Restart(const ForwardedRequests::Request& request);
  /// Buffers a piece of an early reply. Returns false if the caller can output it directly.
  [[nodiscard]] bool KeepEarly(uint32_t ticket, std::string_view piece);
  /// Takes the buffered start of a long reply that is now first, so that the rest can be streamed.
  [[nodiscard]] std::string TakeDue(uint32_t ticket);
  /// Marks a reply as complete, and outputs all replies that are now in order.
  void EndTicket(uint32_t ticket);
  /// The size of the early replies, or 0 unless they wait for a channel other than `channel`. The
  /// awaited channel must keep reading.
  [[nodiscard]] size_t EarlyBytesFor(const ForwardedRequests& channel) const;
  /// Called after replies were added to the client's output, or requests removed.
  ///   partial_bytes  the size of an incomplete reply buffered in the calling channel
  void Report(size_t partial_bytes = 0);

 private:
  struct Ticket {
    std::string text;
    bool ended = false;
  };
  [[nodiscard]] Ticket& OpenTicket(uint32_t ticket);
  void EndGathering();
  [[nodiscard]] bool MustYield() const;
  [[nodiscard]] bool AwaitCapacity();
  [[nodiscard]] bool KeepWithinBudget(size_t partial_bytes);

  ChannelContext& context_;
  Connection& connection_;
  std::vector<ForwardedRequests*> channels_;  // the unanswered requests of each channel
  std::unique_ptr<Gathering> gathering_;
  std::unique_ptr<SplitTransaction> split_;
  std::deque<Ticket> tickets_;
  uint32_t first_ticket_ = 1;
  size_t early_bytes_ = 0;
  size_t continue_at_ = 0;
  MultiQueue read_;              // empty, or the command of KeepRead
  TimeMs gives_up_ms_ = 0;       // steady time; 0: the client is not in ChannelContext::large_reads
  TimeMs refused_ms_ = 0;        // the steady time of the last RecordRefusal, or 0
  TimeMs backlog_until_ms_ = 0;  // input that is read earlier has waited in the socket
  int repeats_ = 0;
  bool closes_if_uncertain_ = false;
  bool continues_if_executed_ = false;
  bool holds_pushes_ = false;
  bool last_is_alone_ = false;  // see Admit
};

}  // namespace cloakroom
