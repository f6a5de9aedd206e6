#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "store/env/clock.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"
#include "store/replication/protocol/replica_session.h"

namespace cloakroom {

/// A replica's connection to its primary, with automatic reconnection. Connects and receives in the
/// background, but processes input only in Step.
class ReplicaLink final : public StreamEvents {
 public:
  struct Options {
    ReplicaSession::Options auth;
    TimeMs timeout_ms = 60'000;    // disconnect after this long without input
    TimeMs retry_ms = 1000;        // minimum interval between connection attempts
    bool asks_for_echoes = false;  // see Heartbeat::echo_us
  };
  struct Env {
    Clock& clock;
    Scheduler& scheduler;
    Network& network;
  };

  /// How the last connection ended.
  enum class End : uint8_t {
    kBroken,  // failed; sent bytes may or may not have arrived
    kClosed,  // closed by the peer, after all its data arrived
    kDenied,  // rejected by the peer, with a reason
  };

  /// `wake` is called when Step has work.
  ReplicaLink(const Env& env, ReplicaTarget& target, PeerAddress primary, const Options& options,
              std::function<void()> wake);
  ~ReplicaLink() override;
  ReplicaLink(const ReplicaLink&) = delete;
  ReplicaLink& operator=(const ReplicaLink&) = delete;

  /// Processes received messages for about `slice_us`. Returns whether more remain.
  bool Step(int64_t slice_us);
  /// Sends an acknowledgement if it has changed, or a second has passed since the last one.
  void Acknowledge(const Ack& newest);
  /// Closes the connection and discards a partly received snapshot. Reconnects later.
  void Disconnect(std::string reason);
  /// Delays the next reconnection by `wait_ms`, or by `retry_ms` if that is longer.
  void Defer(TimeMs wait_ms) { defer_ms_ = wait_ms; }
  /// Reconnects immediately if a reconnection is pending.
  void Retry();
  /// Checks for a timeout. Call it about ten times a second.
  void Housekeep();

  [[nodiscard]] const PeerAddress& primary() const { return primary_; }
  void set_options(const Options& options) { options_ = options; }
  /// nullptr while disconnected.
  [[nodiscard]] const ReplicaSession* session() const { return session_.get(); }
  [[nodiscard]] bool connecting() const { return connecting_ != nullptr; }
  /// Whether the primary is sending records.
  [[nodiscard]] bool online() const {
    return session_ != nullptr && session_->state() == ReplicaSession::State::kRecords;
  }
  /// When the link went down, by the monotonic clock.
  [[nodiscard]] int64_t down_since_us() const { return down_since_us_; }
  /// When the current connection was established.
  [[nodiscard]] int64_t up_since_us() const { return up_since_us_; }
  /// When data was last received from the primary.
  [[nodiscard]] int64_t last_contact_us() const { return last_contact_us_; }
  /// When this node last had all of the primary's records, which bounds the staleness of reads.
  /// With chained replication, this refers to the upstream primary.
  [[nodiscard]] int64_t caught_up_us() const { return caught_up_us_; }
  /// When this node last had received all records of the primary at the top of its chain. Unlike
  /// caught_up_us, it leaves out the delays of other replicas. No value: never on this link.
  [[nodiscard]] std::optional<int64_t> in_sync_us() const { return in_sync_us_; }
  /// A time, by the boot clock, before which this node has every write of its cluster's shard, or
  /// 0. Unlike caught_up_us, it is not misled by delayed messages or by a replaced primary.
  [[nodiscard]] int64_t ConfirmedUs() const;
  [[nodiscard]] const std::string& last_error() const { return last_error_; }
  [[nodiscard]] End last_end() const { return last_end_; }
  /// Whether the peer has turned out to be a Redis server.
  [[nodiscard]] bool found_redis() const { return found_redis_; }

  // StreamEvents
  [[nodiscard]] std::span<char> ReadSpace() override { return space_; }
  void Received(size_t size_bytes) override;
  void Ended() override { Lose("the primary closed the connection", End::kClosed); }
  void Broken() override { Lose(stream_->failure()); }
  void Written() override { wake_(); }

 private:
  void Connect();
  void Connected(Result<StreamPtr> stream);
  void Lose(std::string reason, End end = End::kBroken);
  void Drop();
  void Send();
  void ResumeReading();

  Env env_;
  ReplicaTarget& target_;
  PeerAddress primary_;
  Options options_;
  std::function<void()> wake_;
  std::unique_ptr<Timer> retry_timer_;
  ConnectingPtr connecting_;
  StreamPtr stream_;
  std::unique_ptr<ReplicaSession> session_;
  std::string out_;
  std::optional<std::string> lost_;  // the reason for a disconnect that Step has yet to handle
  bool gives_up_ = false;   // disconnected locally, because the primary's data was unusable
  TimeMs back_off_ms_ = 0;  // the delay after such a disconnect; doubles each time
  TimeMs defer_ms_ = 0;
  Ack last_ack_;
  int64_t began_us_ = 0;  // when it began to connect
  int64_t last_contact_us_ = 0;
  bool reading_ = false;  // false: received bytes wait in the kernel
  int64_t reads_since_us_ = 0;
  int64_t last_ack_us_ = 0;
  int64_t down_since_us_ = 0;
  int64_t up_since_us_ = 0;
  int64_t caught_up_us_ = 0;
  std::optional<int64_t> in_sync_us_;
  int64_t housekept_us_ = 0;  // the last call of Housekeep
  int64_t listened_us_ = 0;   // the call before it; the socket has been polled since
  int64_t arrived_us_ = 0;    // when the newest bytes are taken to have arrived
  std::string last_error_;
  bool fails_again_ = false;  // the last two connects have failed in the same way
  End last_end_ = End::kBroken;
  bool found_redis_ = false;
  std::array<char, size_t{64} << 10> space_{};
};

}  // namespace cloakroom
