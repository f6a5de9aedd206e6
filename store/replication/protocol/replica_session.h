#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/keyspace/keyspace.h"
#include "store/op/op.h"
#include "store/replication/protocol/messages.h"
#include "store/snapshot/snapshot_stream.h"

namespace cloakroom {

/// The replica's state, which a ReplicaSession updates.
class ReplicaTarget {
 public:
  virtual ~ReplicaTarget() = default;

  /// Builds the first message, which identifies this node and its data.
  [[nodiscard]] virtual Hello Greeting() const = 0;
  /// The newest record of this node.
  [[nodiscard]] virtual RecordHeader newest() const = 0;

  /// Called when the peer has accepted the takeover request and is now the primary.
  virtual void TakenOver() = 0;
  /// Called when the primary will continue after this node's newest record.
  [[nodiscard]] virtual Result<void> Continue(const Welcome& welcome) = 0;
  /// Drops the whole state. Returns an empty keyspace, into which the snapshot is loaded.
  [[nodiscard]] virtual Result<Keyspace*> BeginFullSync(const Welcome& welcome) = 0;
  /// Called after the snapshot was loaded.
  [[nodiscard]] virtual Result<void> EndFullSync(const Welcome& welcome,
                                                 const SnapshotHeader& header,
                                                 uint64_t entries) = 0;
  /// Applies the next record.
  ///   errors  the record cannot be applied here, and the connection is closed
  [[nodiscard]] virtual Result<void> Apply(const RecordHeader& header, std::string_view ops) = 0;
  virtual void Published(const Publish& publish) = 0;
  /// Delivers the primary's store time and its new wall-clock offsets.
  virtual void OnPrimaryTime(TimeMs now, const WallOffsets& offsets) = 0;
  /// The primary reports the unix time of the last backup; 0: none.
  virtual void OnLastBackup(TimeMs /*time_ms*/) {}
  /// The first bytes of a snapshot have arrived. The primary's time is at least `time`.
  virtual void OnPrimarySnapshot(TimeMs time) = 0;
};

/// The replica's side of one connection to its primary, as a state machine without I/O. Each
/// connection gets a new session.
class ReplicaSession {
 public:
  struct Options {
    std::string user;      // option masteruser
    std::string password;  // option masterauth; empty: the primary needs none
  };
  enum class State : uint8_t {
    kAuth,     // waits for the answer to AUTH
    kCommand,  // waits for the answer to REPLICATE
    kWelcome,  // waits for the primary's Welcome
    kSnapshot,
    kRecords,
  };

  /// Appends the first bytes to send to `out`.
  ReplicaSession(ReplicaTarget& target, const Options& options, std::string& out);

  void Receive(std::string_view bytes);
  /// Processes about `bytes` of what was received. Returns whether more remains.
  ///   errors  kUnavailable  the primary has refused, with its message
  ///           kDamaged      malformed, or an unexpected message
  [[nodiscard]] Result<bool> Step(size_t bytes, std::string& out);
  /// How many received bytes wait for Step.
  [[nodiscard]] size_t waiting_bytes() const { return lines_.size() + reader_.buffered_bytes(); }

  [[nodiscard]] State state() const { return state_; }
  /// Whether the peer has refused, with a reason.
  [[nodiscard]] bool denied() const { return denied_; }
  /// Whether the peer does not know REPLICATE, which suggests that it is a Redis server server.
  [[nodiscard]] bool is_redis() const { return is_redis_; }
  /// The peer's own lag, if it follows another node.
  [[nodiscard]] TimeMs behind_ms() const { return behind_ms_; }
  /// For how long the peer had lost its own primary at its last heartbeat, if one has arrived.
  [[nodiscard]] std::optional<TimeMs> lost_ms() const { return lost_ms_; }
  /// The newest record that the primary has reported.
  [[nodiscard]] uint64_t primary_newest() const { return primary_newest_; }
  /// The time of the last heartbeat at which this replica had all of the primary's records, or 0.
  [[nodiscard]] TimeMs complete_ms() const { return complete_ms_; }
  /// The newest Heartbeat::echo_us for which this replica has all records, or 0. No value: the
  /// primary sends no echoes.
  [[nodiscard]] std::optional<int64_t> confirmed_us() const { return confirmed_us_; }
  [[nodiscard]] const Welcome& welcome() const { return welcome_; }
  [[nodiscard]] uint64_t snapshot_bytes() const {
    return snapshot_ == nullptr ? 0 : snapshot_->bytes();
  }

 private:
  [[nodiscard]] Result<bool> ReadLine(std::string& out);
  [[nodiscard]] Result<void> Take(const Message& message);
  [[nodiscard]] Result<void> TakeWelcome(const Message& message);
  void TakeEcho(const Heartbeat& heartbeat);
  void ConfirmEcho();
  [[nodiscard]] Result<void> TakeSnapshot(std::string_view bytes);
  [[nodiscard]] Result<void> TakeRecord(std::string_view payload);

  ReplicaTarget& target_;
  State state_;
  std::string lines_;  // RESP input received before the binary messages
  MessageReader reader_;
  Welcome welcome_;
  std::unique_ptr<SnapshotStream> snapshot_;
  uint64_t primary_newest_ = 0;
  TimeMs behind_ms_ = 0;
  std::optional<TimeMs> lost_ms_;
  std::optional<TimeMs> next_lost_ms_;  // from a kLost whose heartbeat has yet to arrive
  TimeMs complete_ms_ = 0;
  std::optional<int64_t> confirmed_us_ = 0;
  int64_t echo_us_ = 0;       // an echo that has overtaken its records, or 0
  uint64_t echo_record_ = 0;  // the last of those records
  bool is_redis_ = false;
  bool denied_ = false;
  bool asked_to_take_over_ = false;  // a takeover request is unanswered
};

}  // namespace cloakroom
