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

/// A replica's connection to its primary. When it ends, a new one is made. It only connects and
/// receives by itself. The turn processes what was received.
class ReplicaLink final : public StreamEvents {
 public:
  struct Options {
    ReplicaSession::Options auth;
    TimeMs timeout_ms = 60'000;  // the longest silence of the primary
    TimeMs retry_ms = 1000;      // the least time between the beginnings of two connections
  };
  struct Env {
    Clock& clock;
    Scheduler& scheduler;
    Network& network;
  };

  /// How the last connection ended.
  enum class End : uint8_t {
    kBroken,  // in any way: it is unknown whether sent bytes have arrived
    kClosed,  // by the peer, and all that it had sent has arrived
    kDenied,  // by the peer, which has said why
  };

  /// `wake` is called when Step has work.
  ReplicaLink(const Env& env, ReplicaTarget& target, PeerAddress primary, const Options& options,
              std::function<void()> wake);
  ~ReplicaLink() override;
  ReplicaLink(const ReplicaLink&) = delete;
  ReplicaLink& operator=(const ReplicaLink&) = delete;

  /// Processes received messages for about `slice_us`. True: there is more.
  bool Step(int64_t slice_us);
  /// Sends an acknowledgement, if the primary does not know it yet, or if a second has passed.
  void Acknowledge(const Ack& newest);
  /// Ends the connection, and drops an image that was arriving. A new one is made after a while.
  void Disconnect(std::string reason);
  /// The next connection after this one is made after `wait_ms`, but not before retry_ms.
  void Defer(TimeMs wait_ms) { defer_ms_ = wait_ms; }
  /// Connects at once, if the link is waiting to do so.
  void Retry();
  /// Checks for a timeout. Call it about ten times a second.
  void Housekeep();

  [[nodiscard]] const PeerAddress& primary() const { return primary_; }
  void set_options(const Options& options) { options_ = options; }
  /// nullptr: there is no connection.
  [[nodiscard]] const ReplicaSession* session() const { return session_.get(); }
  [[nodiscard]] bool connecting() const { return connecting_ != nullptr; }
  /// Whether the primary is sending records.
  [[nodiscard]] bool online() const {
    return session_ != nullptr && session_->state() == ReplicaSession::State::kRecords;
  }
  /// When the link went down, by the monotonic clock.
  [[nodiscard]] int64_t down_since_us() const { return down_since_us_; }
  /// When the present connection was made.
  [[nodiscard]] int64_t up_since_us() const { return up_since_us_; }
  /// When the primary has last sent something.
  [[nodiscard]] int64_t heard_us() const { return heard_us_; }
  /// When this node last had all records of the primary. Reads here may be outdated by the time
  /// since then. If the primary follows another node, that node's records count.
  [[nodiscard]] int64_t caught_up_us() const { return caught_up_us_; }
  /// Why the last connection has ended.
  [[nodiscard]] const std::string& last_error() const { return last_error_; }
  [[nodiscard]] End last_end() const { return last_end_; }
  /// Whether the peer has turned out to be a Redis.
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
  void ReadOn();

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
  std::optional<std::string> lost_;  // why the connection has ended; set until the turn handles it
  bool gives_up_ = false;   // this node ends it, because it cannot take what the primary has sent
  TimeMs back_off_ms_ = 0;  // the pause after that; it doubles each time
  TimeMs defer_ms_ = 0;
  Ack last_ack_;
  int64_t began_us_ = 0;  // when it began to connect
  int64_t heard_us_ = 0;
  bool reading_ = false;  // false: received bytes wait in the kernel
  int64_t reads_since_us_ = 0;
  int64_t last_ack_us_ = 0;
  int64_t down_since_us_ = 0;
  int64_t up_since_us_ = 0;
  int64_t caught_up_us_ = 0;
  std::string last_error_;
  bool fails_again_ = false;  // the last two connects have failed in the same way
  End last_end_ = End::kBroken;
  bool found_redis_ = false;
  std::array<char, size_t{64} << 10> space_{};
};

}  // namespace cloakroom
