#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "redis_compat/command/registry.h"
#include "redis_compat/connections/client_greeting.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/forwarding/channel_context.h"
#include "redis_compat/forwarding/channel_tracking.h"
#include "redis_compat/forwarding/control_reader.h"
#include "redis_compat/forwarding/forwarded_requests.h"
#include "redis_compat/forwarding/reply_order.h"
#include "redis_compat/resp/reply_scanner.h"
#include "store/cluster/topology/topology.h"
#include "store/env/network.h"

namespace cloakroom {

/// One client's channel to the primary of one shard. Requests are forwarded unchanged, and replies
/// are appended to the client's output. The stream is opened on first use.
class PrimaryChannel final : public StreamEvents {
 public:
  PrimaryChannel(ChannelContext& context, Connection& connection, ReplyOrder& order, ShardId shard)
      : context_(context), connection_(connection), order_(order), shard_(shard) {
    order.AddChannel(requests_);
  }
  PrimaryChannel(const PrimaryChannel&) = delete;
  PrimaryChannel& operator=(const PrimaryChannel&) = delete;

  [[nodiscard]] ShardId shard() const { return shard_; }

  // Called by Forwarding::Take.

  /// Whether all requests are answered.
  [[nodiscard]] bool idle() const { return requests_.empty(); }
  /// Whether the next request must wait for replies.
  [[nodiscard]] bool full() const {
    return requests_.size() >= kRequestsMax || requests_.bytes() >= kBytesMax ||
           (!idle() && connection_.forwarded_bytes > ReplyWriter::kOutputUnchecked &&
            connection_.forwarded_bytes > context_.iteration.replies().OutputShare());
  }
  /// Whether the primary watches keys for the client.
  [[nodiscard]] bool watches() const { return watches_; }

  void Forward(std::string_view bytes, const ForwardedRequests::Request& request);
  /// Forwards `bytes`, whose timeout or ages at `request.spans` are right for the present time.
  void ForwardWithSpans(std::string_view bytes, ForwardedRequests::Request request);
  /// Forwards a kBlocking command. If it has already waited locally, it keeps its deadline.
  void ForwardBlocking(const CommandSpec& spec, Args args, ForwardedRequests::Request request);
  /// Asks the primary to end the wait of this channel's blocking command, if there is one.
  void Unblock();
  /// Forwards the client's MULTI queue as one transaction.
  void ForwardQueue(ForwardedRequests::Request request);
  /// Records a WATCH or UNWATCH that is being forwarded.
  void RecordWatch(const CommandSpec& spec);
  /// Called before a request is executed locally, once all earlier ones are answered.
  void BeforeHere(const Command* command);

  // Called by ClientRoutes.

  /// Sends the unsent requests, opening the stream if necessary.
  void Flush();
  /// Retries a channel that waits for a primary. Returns false if it must keep waiting.
  [[nodiscard]] bool Reopen();
  /// Whether the requests have waited for a primary for as long as they may.
  [[nodiscard]] bool IsOverdue() const;
  /// Answers all requests with an error, because there is no primary.
  void GiveUp();
  /// Resumes reading if the client has consumed enough output. Returns whether it did.
  [[nodiscard]] bool ResumeReading();
  /// Called when the shard's primary changes. The former primary may still send replies.
  void PrimaryChanged();
  /// Stops waiting for the last replies of a former primary.
  void EndLate() {
    if (late_) Lose(false);
  }
  [[nodiscard]] LastWrite& last_write() { return last_write_; }
  /// Clears a write loss that WAIT has already reported: see ClientRoute::BeforeWait.
  void ForgetToldLoss();
  /// Makes this shard's primary report a write loss from another shard. Requires idle().
  void AddLoss(WriteLoss loss);
  /// Moves the channel's write and loss state to the ClientState, so that WAIT can run locally.
  void HandBackWrites();
  /// Sends the client's tracking mode to the primary if it has changed.
  void SyncTracking();
  /// Opens the stream for BCAST even without a request. Returns whether the primary broadcasts.
  [[nodiscard]] bool Listen();
  [[nodiscard]] bool has_partial_reply() const { return has_partial_reply_; }
  /// Prepares an idle channel for destruction. Returns false if it is in use.
  [[nodiscard]] bool EndIfIdle();

  // StreamEvents
  [[nodiscard]] std::span<char> ReadSpace() override;
  void Received(size_t size_bytes) override;
  void Ended() override;
  void Broken() override { Lose(false); }
  void Written() override { Write(); }

 private:
  using Fate = ForwardedRequests::Fate;

  // The client's further requests wait while this many requests or bytes are unanswered.
  static constexpr size_t kRequestsMax = 1024;
  static constexpr size_t kBytesMax = size_t{1} << 20;
  static constexpr size_t kPieceBytes = size_t{256} << 10;  // copied at once for a slow stream

  [[nodiscard]] bool Reroute();
  [[nodiscard]] bool Open();
  void Write();
  void FlushSoon();
  void Append(std::string_view bytes, const ForwardedRequests::Request& request);
  void Prepare();
  void Wait();
  [[nodiscard]] bool differs() const;
  void TellChanges();
  void Tell(std::initializer_list<std::string_view> args);
  void Add(ForwardedRequests::Request request);

  [[nodiscard]] bool Apply(const ControlReader::Message& message);
  void Confirm(TimeMs confirmed_at);
  void CloseOnProtocolError();
  void Show(std::string_view piece, bool is_end);
  void EndReply();
  void EndRequest();
  void AnswerLost();
  void Answer(std::string_view reply);
  void EndClient();
  void Lose(bool none_executed);
  void Report();
  [[nodiscard]] bool IsBackedUp(size_t divisor) const;

  ChannelContext& context_;
  Connection& connection_;
  ReplyOrder& order_;
  const ShardId shard_;
  StreamPtr stream_;                           // nullptr: not open
  std::unique_ptr<ChannelTracking> tracking_;  // nullptr: the stream has never tracked
  ForwardedRequests requests_;
  ReplyScanner scanner_;
  std::string partial_;  // an incomplete reply that must be delivered in one piece
  ControlReader control_reader_;
  LastWrite last_write_;
  uint32_t hidden_ = 0;  // hidden replies received so far for the oldest request
  ClientGreeting told_;  // the client state last sent to the primary
  std::shared_ptr<const AclUser> told_rights_;
  uint64_t changes_ = 0;                   // Primaries::changes() when the stream was opened
  int64_t opened_us_ = 0;                  // when the stream was opened
  uint64_t moves_ = 0;                     // SlotRouter::moves() when requests were rerouted last
  uint64_t sent_bytes_ = 0;                // all that was passed to the stream
  std::optional<int64_t> waits_since_us_;  // for a primary that answers
  TimeMs confirmed_at_ = 0;                // the time in the last kConfirm
  bool differs_ = false;                   // whether the client state may differ from told_
  bool watches_ = false;                   // whether the primary watches keys for the client
  bool has_written_ = false;               // whether any request could have written
  bool has_partial_reply_ = false;  // whether the client's output ends in an incomplete reply
  bool is_served_ = false;          // whether the primary may have served the blocking command
  bool late_ = false;               // the primary has changed, but replies may still arrive
  bool flushing_ = false;           // Flush is due
  bool waiting_ = false;            // waits for a primary
  bool held_up_ = false;            // not reading until the client catches up
};

}  // namespace cloakroom
