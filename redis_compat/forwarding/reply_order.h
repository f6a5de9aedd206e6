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

/// The order of the replies that come through the channels of one client. The client gets its
/// replies in the order of its requests, whichever shard is faster.
class ReplyOrder {
 public:
  ReplyOrder(ChannelContext& context, Connection& connection)
      : context_(context), connection_(connection) {}

  /// Whether all requests are answered.
  [[nodiscard]] bool idle() const;
  [[nodiscard]] size_t unanswered() const;
  /// Has the client continue when at most `requests` are not answered.
  void ContinueAt(size_t requests) { continue_at_ = requests; }
  /// Whether the next request may leave now. If not, the client continues when all are answered.
  ///   alone  no other request of the client may be under way together with it
  [[nodiscard]] bool Admit(bool alone);

  // Invalidations.

  /// See TrackingRoutes::HoldsPushes. While a push is held, no further request is admitted.
  ///   is_torn  the client has got a part of a reply
  [[nodiscard]] bool HoldsPushes(bool is_torn);
  /// Whether replies reach the client exactly as they arrive on `channel`.
  [[nodiscard]] bool FollowsOnly(const ForwardedRequests& channel) const;

  // Several replies for one request.

  /// The next requests with parts belong to `gathering`.
  void Gather(std::unique_ptr<Gathering> gathering) {
    DCHECK(gathering_ == nullptr);
    gathering_ = std::move(gathering);
  }
  [[nodiscard]] Gathering* gathering() const { return gathering_.get(); }
  /// Keeps the command of the next gathering. It only reads, so if its reply does not fit, it can
  /// be repeated or refused.
  void KeepRead(const Command& command, Args words) { read_.Add(command, words); }
  /// For a client of ChannelContext::large_reads: drops its replies if memory is short, calls `ask`
  /// when its turn has come and the reply fits, or refuses the read if it has waited too long.
  void RepeatRead(FunctionRef<void(const Command& command, Args words, bool silent)> ask);
  /// The next gatherings are the rounds of `split`. nullptr: they are not.
  void SetSplit(std::unique_ptr<SplitTransaction> split) { split_ = std::move(split); }
  [[nodiscard]] SplitTransaction* split() const { return split_.get(); }

  // For the channels.

  /// Adds the requests of a new channel, which stays as long as this is used.
  void AddChannel(ForwardedRequests& channel) { channels_.push_back(&channel); }
  /// The place of the reply to a request that is being added to `channel`. 0: replies come in order
  /// by themselves, because one channel is in use.
  [[nodiscard]] uint32_t TakeTicket(const ForwardedRequests& channel);
  /// Gives the requests of `channel` tickets, because some of them go to other channels.
  void GiveTickets(ForwardedRequests& channel);
  /// Drops what has come of the reply to a request that will be answered anew.
  void Restart(const ForwardedRequests::Request& request);
  /// Keeps a piece of a reply until its turn. False: its turn has come, and the client gets it.
  [[nodiscard]] bool KeepEarly(uint32_t ticket, std::string_view piece);
  /// Takes the kept beginning of a long reply whose turn has come, so that its rest can be
  /// streamed.
  [[nodiscard]] std::string TakeDue(uint32_t ticket);
  /// The whole reply has come.
  void EndTicket(uint32_t ticket);
  /// The size of the replies that wait for another channel. The channel that they wait for must
  /// keep reading.
  [[nodiscard]] size_t EarlyBytesFor(const ForwardedRequests& channel) const;
  /// Called after replies were added to the client's output, or requests removed.
  ///   partial_bytes  what the calling channel holds of an incomplete reply
  void Report(size_t partial_bytes = 0);

 private:
  struct Ticket {
    std::string text;
    bool ended = false;
  };
  void EndGathering();
  [[nodiscard]] bool MustYield() const;
  [[nodiscard]] bool AwaitRoom();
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
  MultiQueue read_;         // empty, or the command of KeepRead
  TimeMs gives_up_ms_ = 0;  // steady time; 0: the client is not in ChannelContext::large_reads
  int repeats_ = 0;
  bool holds_pushes_ = false;
  bool last_is_alone_ = false;  // see Admit
};

}  // namespace cloakroom
