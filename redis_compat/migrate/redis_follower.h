#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>

#include "redis_compat/migrate/command_stream.h"
#include "redis_compat/migrate/migration_target.h"
#include "redis_compat/migrate/sync_payload.h"
#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom {

/// The replica's side of the Redis replication protocol. Follows a Redis 6 to 8 or a Valkey with
/// PSYNC, and copies its data into a MigrationTarget. It does no I/O: the owner moves the bytes,
/// and passes the time in monotonic milliseconds.
///
///   Connected -> handshake -> PSYNC -> +FULLRESYNC -> waits -> dump -> stream
///                                   -> +CONTINUE  ------------------> stream
///
/// After a reconnect it resumes at its offset, if the primary's backlog still reaches that far.
class RedisFollower {
 public:
  struct Options {
    std::string user;      // masteruser; empty: the default user
    std::string password;  // masterauth; empty: none
    uint16_t listening_port = 0;
    std::string announce_ip;  // empty: the primary takes the address of the connection
    TimeMs timeout_ms = 60'000;
    bool refuse_unsupported = true;  // false: unsupported types are skipped
  };
  enum class State : uint8_t {
    kDown,       // no connection
    kHandshake,  // waiting for the answer to PSYNC
    kWaiting,    // waiting for the dump to begin
    kDump,
    kStream,
    kStopped,  // stopped permanently; see stop_reason()
  };

  RedisFollower(Options options, MigrationTarget& target);
  ~RedisFollower();
  RedisFollower(const RedisFollower&) = delete;
  RedisFollower& operator=(const RedisFollower&) = delete;

  /// Sets the user and password for the next connection.
  void SetAuth(std::string user, std::string password);

  /// Begins the handshake on a new connection.
  void Connected(TimeMs now);
  /// Call this when the connection has ended, and after each error.
  void Disconnected();
  /// Records that input has arrived.
  void RecordContact(TimeMs now) { last_contact_ms_ = now; }

  /// Consumes input, for less than a millisecond.
  ///   returns  how many bytes of `input` were consumed
  ///   starved  set to whether more input is needed before the next call
  ///   errors   close the connection, and connect again later unless the state is kStopped
  [[nodiscard]] Result<size_t> Feed(std::string_view input, TimeMs now, bool& starved);
  /// Called when all input is executed. Sends the offset if it has changed.
  void CaughtUp(TimeMs now);
  /// Called about once a second while there is a connection.
  ///   errors  those of Feed
  [[nodiscard]] Result<void> Tick(TimeMs now);

  /// Bytes to send. The caller empties the string when it has sent them.
  [[nodiscard]] std::string& output() { return output_; }

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] const std::string& stop_reason() const { return stop_reason_; }
  /// The id of the primary's history, and the executed offset in it. Empty and 0 before the first
  /// full sync.
  [[nodiscard]] const std::string& replication_id() const { return id_; }
  [[nodiscard]] uint64_t offset() const { return id_.empty() ? 0 : stream_.applied(); }
  /// The minimum input that the next step needs, in bytes. 0: unknown.
  [[nodiscard]] size_t BytesNeeded() const {
    return state_ == State::kStream ? stream_.BytesNeeded() : 0;
  }
  [[nodiscard]] TimeMs last_contact_ms() const { return last_contact_ms_; }
  /// The dump that is being received, or nullptr.
  [[nodiscard]] const SyncPayload* payload() const { return payload_.get(); }

  struct Counters {
    uint64_t full_syncs = 0;
    uint64_t partial_syncs = 0;
  };
  [[nodiscard]] const Counters& counters() const { return counters_; }

 private:
  enum class Answer : uint8_t {
    kPong,
    kAuth,
    kTime,  // an array of two strings, each after a line with its size
    kSize,
    kSeconds,
    kMicros,
    kPort,
    kAddress,
    kCapabilities,
    kVersion,  // REPLCONF version, which only Valkey supports
    kPsync,
  };

  [[nodiscard]] Result<size_t> FeedLine(std::string_view input, bool& starved);
  [[nodiscard]] Result<void> TakeAnswer(std::string_view line);
  [[nodiscard]] Result<void> Handshake();
  [[nodiscard]] Result<void> TakeSyncAnswer(std::string_view line);
  [[nodiscard]] Result<void> TakeFullSync(std::string_view text);
  [[nodiscard]] Result<void> TakePartialSync(std::string_view id);
  [[nodiscard]] Result<void> TakeFrame(std::string_view line);
  [[nodiscard]] Result<size_t> FeedDump(std::string_view input, TimeMs now);
  [[nodiscard]] tl::unexpected<Error> Failed(Error error);
  void SendAck();

  Options options_;
  MigrationTarget& target_;
  State state_ = State::kDown;
  std::string output_;
  std::string stop_reason_;
  std::deque<Answer> expected_;  // outstanding replies, in order
  int64_t primary_seconds_ = 0;  // seconds in the answer to TIME
  bool asked_partial_ = false;
  std::string id_;      // id of the history that stream_ follows; empty: none
  std::string new_id_;  // the replication id of the running full sync
  uint64_t new_offset_ = 0;
  std::unique_ptr<SyncPayload> payload_;
  CommandStream stream_;
  Counters counters_;
  uint32_t damages_ = 0;  // how many dumps and streams were damaged
  TimeMs last_contact_ms_ = 0;
  TimeMs acked_ms_ = 0;  // when the offset was last acknowledged
  uint64_t acked_offset_ = 0;
};

}  // namespace cloakroom
