#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "redis_compat/migrate/migration_target.h"
#include "redis_compat/migrate/redis_follower.h"
#include "store/base/log.h"
#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Follows a Redis over the network, until it is stopped or receives something unsupported. After
/// any other error it reconnects a second later. Commands run only in Iterate, which the owner
/// calls in each iteration, between Shard::BeginIteration and Shard::EndIteration.
class FollowerLink final : private StreamEvents {
 public:
  struct Options {
    PeerAddress primary;
    RedisFollower::Options follower;
    LogLevel failure_level = LogLevel::kWarning;  // the level at which link failures are logged
  };
  struct Events {
    /// Called from Iterate when the link starts or stops following the stream.
    std::function<void(bool up)> changed = [](bool) {};
    /// Called at the end of Iterate when the link has stopped permanently, because of unsupported
    /// data or commands. The callback must not destroy the link.
    std::function<void(const std::string& reason)> stopped = [](const std::string&) {};
  };

  FollowerLink(Clock& clock, Scheduler& scheduler, Network& network, MigrationTarget& target,
               Options options, Events events);
  ~FollowerLink() override;
  FollowerLink(const FollowerLink&) = delete;
  FollowerLink& operator=(const FollowerLink&) = delete;

  void Start();
  /// Closes the connection. A running full sync is aborted, which leaves the state empty.
  void Stop();

  /// Executes input for at most about kSliceUs. Returns whether there is more.
  bool Iterate();
  static constexpr int64_t kSliceUs = 2000;

  /// Sets masteruser and masterauth for later connections.
  void SetPrimaryAuth(std::string user, std::string password) {
    follower_.SetAuth(std::move(user), std::move(password));
  }

  /// The status for INFO replication.
  struct Status {
    bool up = false;                     // reported as master_link_status
    bool connecting = false;             // there is no connection yet
    bool syncing = false;                // reported as master_sync_in_progress
    bool stopped = false;                // the link has stopped permanently
    bool refused = false;                // the primary has rejected the login or PSYNC
    int64_t since_contact_s = -1;        // master_last_io_seconds_ago; -1: not connected
    int64_t down_s = 0;                  // master_link_down_since_seconds; 0 while the link is up
    uint64_t offset = 0;                 // reported as slave_repl_offset
    uint64_t read_offset = 0;            // reported as slave_read_repl_offset
    std::optional<uint64_t> sync_bytes;  // master_sync_total_bytes, if the primary has sent it
    uint64_t sync_read_bytes = 0;        // reported as master_sync_read_bytes
    uint64_t full_syncs = 0;
    uint64_t partial_syncs = 0;
    // The id of the primary's history. Empty: the state contains none of its data.
    std::string replication_id;
    std::string error;  // why the link is down; empty while it is up
  };
  [[nodiscard]] Status status() const;
  [[nodiscard]] const PeerAddress& primary() const { return options_.primary; }

 private:
  [[nodiscard]] std::span<char> ReadSpace() override;
  void Received(size_t size_bytes) override;
  void Ended() override { Gone("the primary closed the connection"); }
  void Broken() override { Gone(stream_->failure()); }
  void Written() override { scheduler_.RequestIteration(); }

  void Connect();
  void Connected(Result<StreamPtr> stream);
  void Gone(std::string reason);
  [[nodiscard]] Result<void> Work(int64_t began_us, bool& more);
  [[nodiscard]] Result<void> TickIfDue(TimeMs now);
  void Lose(const Error& error);
  void Close();
  void NotifyIfChanged();
  [[nodiscard]] TimeMs NowMs() const { return clock_.MonotonicUs() / 1000; }
  [[nodiscard]] size_t Unread() const { return end_ - begin_; }

  Clock& clock_;
  Scheduler& scheduler_;
  Network& network_;
  MigrationTarget& target_;
  const Options options_;
  const Events events_;
  RedisFollower follower_;
  std::unique_ptr<Timer> timer_;  // drives ticks and reconnects

  bool started_ = false;
  bool up_ = false;
  ConnectingPtr connecting_;
  TimeMs connecting_since_ms_ = 0;
  StreamPtr stream_;
  std::string gone_;        // why the connection was lost; empty while it works
  bool has_input_ = false;  // whether input has arrived since the last iteration
  bool reading_ = false;
  bool starved_ = false;  // whether more input is needed
  bool tick_due_ = false;
  TimeMs down_since_ms_ = 0;
  Error error_{};

  // Input that is not consumed: input_[begin_, end_).
  std::unique_ptr<char[]> input_;
  size_t capacity_ = 0;
  size_t begin_ = 0;
  size_t end_ = 0;
};

}  // namespace cloakroom
