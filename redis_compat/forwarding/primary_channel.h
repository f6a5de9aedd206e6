#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "redis_compat/command/registry.h"
#include "redis_compat/connections/client_greeting.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/forwarding/channel_context.h"
#include "redis_compat/forwarding/channel_tracking.h"
#include "redis_compat/forwarding/forwarded_requests.h"
#include "redis_compat/forwarding/reply_order.h"
#include "redis_compat/resp/reply_scanner.h"
#include "store/cluster/topology/topology.h"
#include "store/env/network.h"

namespace cloakroom {

/// A client's channel to the primary of a shard. The client's requests leave as they came, and the
/// replies are appended to its output. The stream is opened when there is something to send.
class PrimaryChannel final : public StreamEvents {
 public:
  PrimaryChannel(ChannelContext& context, Connection& connection, ReplyOrder& order, ShardId shard)
      : context_(context), connection_(connection), order_(order), shard_(shard) {
    order.AddChannel(requests_);
  }
  PrimaryChannel(const PrimaryChannel&) = delete;
  PrimaryChannel& operator=(const PrimaryChannel&) = delete;

  [[nodiscard]] ShardId shard() const { return shard_; }

  // For Take of Forwarding.

  /// Whether all requests are answered.
  [[nodiscard]] bool idle() const { return requests_.empty(); }
  /// Whether the next request must wait for replies.
  [[nodiscard]] bool full() const {
    return requests_.size() >= kRequestsMax || requests_.bytes() >= kBytesMax ||
           (!idle() && connection_.forwarded_bytes > ReplyWriter::kOutputUnchecked &&
            connection_.forwarded_bytes > context_.turn.replies().OutputShare());
  }
  /// Whether the primary watches keys for the client.
  [[nodiscard]] bool watches() const { return watches_; }

  /// Forwards a request.
  void Forward(std::string_view bytes, const ForwardedRequests::Request& request);
  /// Forwards a command with kBlocking. If it has waited here, it keeps its deadline.
  void ForwardBlocking(const CommandSpec& spec, Args words, ForwardedRequests::Request request);
  /// Has the primary end the wait of the blocking command, if this channel has it.
  void Unblock();
  /// Forwards the client's queue as one transaction.
  void ForwardQueue(ForwardedRequests::Request request);
  /// Notes WATCH and UNWATCH, which are being forwarded.
  void NoteWatch(const CommandSpec& spec);
  /// Called before a request is executed here. All before it are answered.
  void BeforeHere(const Command* command);

  // For ClientRoutes.

  /// Sends what is to be sent, and opens the stream if necessary.
  void Flush();
  /// Opens the stream after the wait for a primary. Returns whether there is a primary.
  [[nodiscard]] bool Reopen();
  /// How long the requests have waited for a primary.
  [[nodiscard]] int64_t WaitedUs() const;
  /// Answers all requests with an error, because there is no primary.
  void GiveUp();
  /// Reads again if the client has taken enough. Returns whether it does.
  [[nodiscard]] bool ReadOn();
  /// Called when another node has become the primary. The present one may still send replies.
  void PrimaryChanged();
  /// Gives up the last replies of a node that is not the primary any more.
  void EndLate() {
    if (late_) Lose(false);
  }
  [[nodiscard]] LastWrite& last_write() { return last_write_; }
  /// See ClientRoute::BeforeWait.
  void ForgetToldLoss();
  /// Has this shard's primary tell the client of a loss in another shard. Precondition: idle()
  void AddLoss(WriteLoss loss);
  /// Notes in the client what it has written and lost, because this node answers its WAIT.
  void HandBackWrites();
  /// Tells the primary the client's tracking mode, if that has changed.
  void SyncTracking();
  /// Opens the stream for BCAST even without a request. Returns whether the primary broadcasts.
  [[nodiscard]] bool Listen();
  [[nodiscard]] bool is_torn() const { return is_torn_; }
  /// Ends an idle channel. Returns false if it is in use.
  [[nodiscard]] bool EndIfIdle();

  // StreamEvents
  [[nodiscard]] std::span<char> ReadSpace() override;
  void Received(size_t size_bytes) override;
  void Ended() override;
  void Broken() override { Lose(false); }
  void Written() override { Write(); }

 private:
  using Fate = ForwardedRequests::Fate;

  // Further requests of the client wait while so many are not answered.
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
  void Tell(std::initializer_list<std::string_view> words);
  void Add(ForwardedRequests::Request request);

  [[nodiscard]] bool TakeMark(std::string_view& bytes);
  void Confirm();
  void EndStrange();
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
  std::string partial_;  // the beginning of a reply that the client gets as a whole
  std::string mark_;     // the beginning of a kWriteMark or kConfirm
  LastWrite last_write_;
  uint32_t hidden_ = 0;  // replies to the first request that the client does not get
  ClientGreeting told_;  // what the primary knows of the client
  std::shared_ptr<const AclUser> told_rights_;
  uint64_t changes_ = 0;   // Primaries::changes() when the stream was opened
  int64_t opened_us_ = 0;  // when that was
  uint64_t moves_ = 0;     // SlotRouter::moves() when requests were rerouted last
  int64_t waits_since_us_ = 0;
  TimeMs confirmed_at_ = 0;   // the time in the last kConfirm
  bool differs_ = false;      // whether the client may have changed since the primary was told
  bool watches_ = false;      // whether the primary watches keys for the client
  bool has_written_ = false;  // whether any request could have written
  bool is_torn_ = false;      // whether the client has got a part of a reply
  bool is_served_ = false;    // whether the primary may have served the blocking command
  bool late_ = false;         // another node is the primary, but replies may still come
  bool flushing_ = false;     // Flush is due
  bool waiting_ = false;      // waits for a primary
  bool held_up_ = false;      // does not read, because the client does not
};

}  // namespace cloakroom
