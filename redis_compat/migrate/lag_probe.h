#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "redis_compat/migrate/follower_link.h"
#include "redis_compat/resp/reply_reader.h"
#include "store/base/time.h"
#include "store/env/clock.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Measures how far a FollowerLink is behind its Redis. The replication stream has no timestamps,
/// and is as silent when the Redis is idle as when it hangs. So a second connection polls the
/// Redis's offset. Once the link has reached that offset, it has all writes from before the poll.
///
/// If INFO is denied, a reply to PING counts instead, as long as the stream delivers its periodic
/// pings. Without any replies, the lag is the time since the link last executed all its input.
class LagProbe final : private StreamEvents {
 public:
  static constexpr TimeMs kPollMs = 100;
  static constexpr TimeMs kReconnectMs = 1000;
  static constexpr TimeMs kReplyTimeoutMs = 5000;
  /// The default repl-ping-replica-period of Redis, with a margin.
  static constexpr TimeMs kPingGapMaxMs = 12'000;

  LagProbe(Clock& clock, Scheduler& scheduler, Network& network, PeerAddress primary);

  /// Sets masteruser and masterauth for later connections.
  void SetAuth(std::string_view user, std::string_view password);
  /// Called after each FollowerLink::Iterate. The probe is connected only while the link is up.
  void Step(const FollowerLink::Status& link);
  /// The time since the link is last known to have had all writes, or else since construction.
  [[nodiscard]] TimeMs LagMs() const { return NowMs() - current_at_ms_; }
  /// When the Redis last answered or sent commands while the link was up, by the monotonic clock.
  /// Unlike the lag, this keeps up with an idle Redis whose offset is unknown. No value: never.
  [[nodiscard]] std::optional<int64_t> contact_us() const { return contact_us_; }

 private:
  enum class Awaited : uint8_t { kNothing, kConnection, kAuth, kPoll };
  struct Sample {
    TimeMs asked_ms;
    uint64_t offset;
  };

  [[nodiscard]] std::span<char> ReadSpace() override { return std::span(input_).subspan(size_); }
  void Received(size_t size_bytes) override;
  void Ended() override { Broken(); }
  void Broken() override;
  void Written() override {}

  void Connect();
  void Ask(Awaited awaited, std::string request);
  void Converse(const FollowerLink::Status& link);
  [[nodiscard]] bool TakeReply(const ReplyToken& reply, const FollowerLink::Status& link);
  void Close();
  [[nodiscard]] TimeMs NowMs() const { return clock_.MonotonicUs() / 1000; }

  Clock& clock_;
  Scheduler& scheduler_;
  Network& network_;
  const PeerAddress primary_;
  const std::unique_ptr<Timer> timer_;
  std::string auth_;  // the AUTH command, or empty

  ConnectingPtr connecting_;
  StreamPtr stream_;
  Awaited awaited_ = Awaited::kNothing;
  bool is_broken_ = false;
  bool is_poll_due_ = true;
  bool is_info_denied_ = false;
  TimeMs connects_from_ms_ = 0;
  TimeMs asked_ms_ = 0;
  std::array<char, size_t{32} << 10> input_{};
  size_t size_ = 0;

  bool gets_offsets_ = true;      // false: the last attempt to read the Redis's offset failed
  std::deque<Sample> samples_;    // offsets that the link has yet to reach, oldest first
  uint64_t offset_ = 0;           // the link's offset at the last Step
  TimeMs advanced_ms_ = NowMs();  // when the link last advanced or was down
  TimeMs current_at_ms_ = NowMs();
  bool was_up_ = false;  // whether the link was up at the last Step
  std::optional<int64_t> contact_us_;
};

}  // namespace cloakroom
