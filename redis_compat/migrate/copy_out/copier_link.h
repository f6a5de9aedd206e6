#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>

#include "redis_compat/command/copy_status.h"
#include "redis_compat/migrate/copy_out/redis_copier.h"
#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Copies a keyspace to a Redis over the network, until it is stopped. The owner calls Iterate in
/// each iteration. After an error it reconnects a second later, but an error before a new (not
/// resumed) copy has begun ends the job.
class CopierLink final : private StreamEvents {
 public:
  struct Options {
    PeerAddress target;
    RedisCopier::Options copier;
    uint64_t job = 0;      // CopyStatus::job
    bool resumes = false;  // whether it continues a copy of an earlier process
  };

  /// `changed` is called from Iterate when status().state has changed.
  CopierLink(Clock& clock, Scheduler& scheduler, Network& network, Keyspace& keys, Options options,
             std::function<void()> changed);
  ~CopierLink() override;
  CopierLink(const CopierLink&) = delete;
  CopierLink& operator=(const CopierLink&) = delete;

  /// Reads replies and sends changes, for about a millisecond.
  ///   time            the shard's now()
  ///   wall_offset_ms  the wall clock minus `time`
  ///   returns         whether more work is ready
  bool Iterate(TimeMs time, TimeMs wall_offset_ms = 0);

  /// Stops when all changes so far have arrived. Without a connection, it stops at once.
  void Finish();
  /// Stops at once, for `reason`.
  void Abort(const std::string& reason);

  [[nodiscard]] CopyStatus status() const;

 private:
  using State = CopyStatus::State;

  [[nodiscard]] std::span<char> ReadSpace() override { return space_; }
  void Received(size_t size_bytes) override;
  void Ended() override { Gone("it closed the connection"); }
  void Broken() override { Gone(stream_->failure()); }
  void Written() override { scheduler_.RequestIteration(); }

  void Connect();
  void Gone(std::string reason);
  [[nodiscard]] Result<bool> Work(TimeMs now, TimeMs time, TimeMs wall_offset_ms);
  void Lose(const Error& error);
  void Close();
  void End(State state, std::string error);
  void NotifyIfChanged();
  [[nodiscard]] State Current() const;
  [[nodiscard]] TimeMs NowMs() const { return clock_.MonotonicUs() / 1000; }

  Clock& clock_;
  Scheduler& scheduler_;
  Network& network_;
  const Options options_;
  const std::function<void()> changed_;
  std::unique_ptr<RedisCopier> copier_;  // nullptr: the copying has ended
  CopyStatus last_;                      // the status when it ended
  std::unique_ptr<Timer> timer_;

  ConnectingPtr connecting_;
  TimeMs connecting_since_ms_ = 0;
  StreamPtr stream_;
  std::string gone_;  // why the stream cannot be used; empty: it can
  std::string error_;
  State reported_ = State::kConnecting;

  std::array<char, 16384> space_;
  std::string input_;
};

}  // namespace cloakroom
