#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/op/op_log.h"
#include "store/op/wall_offsets.h"
#include "store/replication/protocol/lineage.h"
#include "store/replication/protocol/messages.h"
#include "store/snapshot/snapshot_scan.h"
#include "store/wal/wal_tail.h"

namespace cloakroom {

/// The primary's state, as its replication streams see it.
class StreamSource {
 public:
  virtual ~StreamSource() = default;

  [[nodiscard]] virtual const Lineage& lineage() const = 0;
  /// The newest records, which are in memory.
  [[nodiscard]] virtual const OpLog& log() const = 0;
  [[nodiscard]] virtual TimeMs now() const = 0;
  /// This node's own lag, if it follows another node.
  [[nodiscard]] virtual TimeMs behind_ms() const = 0;
  /// For how long this node has lost its primary, if it follows one. Unlike behind_ms(), this
  /// leaves out replica-apply-delay, and includes the time before the current link.
  [[nodiscard]] virtual TimeMs lost_ms() const { return behind_ms(); }
  /// Whether this node holds the primary's lease. No value: it is not in a cluster.
  [[nodiscard]] virtual std::optional<bool> HoldsLease() const { return std::nullopt; }
  [[nodiscard]] virtual const WallOffsets& offsets() const = 0;
  /// The unix time of the last backup; 0: none.
  [[nodiscard]] virtual TimeMs last_backup_ms() const { return 0; }
  /// Starts a snapshot as of record log().last(). Returns nullptr while another snapshot is
  /// running; try again later.
  [[nodiscard]] virtual std::unique_ptr<SnapshotScan> BeginSnapshot() = 0;
  /// Opens the log on disk at record `next`. nullptr if there is no log or it starts later.
  [[nodiscard]] virtual std::unique_ptr<WalTail> OpenTail(uint64_t next) = 0;
  /// The newest record written to the log on disk.
  [[nodiscard]] virtual uint64_t Written() const = 0;
  /// Called when a stream has new output in the background. The owner must then call Fill.
  virtual void Wake() = 0;
};

/// The primary's side of one replication stream, as a state machine without I/O. The owner asks
/// for more output only after sending the previous output, so a slow replica costs no memory
/// except for the old values copied during a snapshot.
///
///     kGreeting --Hello--> kRecords                        the replica can continue
///                     \--> kWaiting -> kSnapshot -> kRecords  the replica needs a snapshot first
class PrimaryStream {
 public:
  enum class State : uint8_t { kGreeting, kWaiting, kSnapshot, kRecords };

  /// `node` is the id of this primary.
  PrimaryStream(StreamSource& source, std::string node);

  /// Consumes bytes from the replica.
  ///   errors  kDamaged      malformed: close the connection
  ///           kUnavailable  the replica speaks another version
  [[nodiscard]] Result<void> Receive(std::string_view bytes);
  /// Whether the peer is a primary that asks this node to take over, and waits for the answer.
  [[nodiscard]] bool asks_to_take_over() const {
    return state_ == State::kGreeting && hello_.take_over;
  }
  /// Accepts the takeover request. The peer then becomes an ordinary replica.
  ///   precondition  asks_to_take_over(), and this node is the primary by now
  ///   errors        see Receive
  [[nodiscard]] Result<void> TakeOver();

  /// Appends the next messages until `out` holds about `bytes_max`. Spends at most about 100 us on
  /// a snapshot.
  ///   errors  kOutOfRange    the next records are neither in memory nor on disk: close the
  ///                          connection, and the replica returns for a full resync
  ///           kIo, kDamaged  the log on disk could not be read
  [[nodiscard]] Result<void> Fill(std::string& out, size_t bytes_max);
  /// Whether Fill would append anything at once.
  [[nodiscard]] bool HasMore() const;
  /// Appends a heartbeat with the primary's newest sequence number and its time. Needed when the
  /// stream is idle, and occasionally when it is busy.
  void AppendHeartbeat(std::string& out);
  /// Whether the wall clock was set and the replica does not know it yet.
  [[nodiscard]] bool HasNewOffset() const {
    return source_.offsets().newest_since() > offsets_sent_;
  }
  /// Appends a pub/sub message, unless the replica is not receiving records yet.
  void AppendPublished(std::string& out, const Publish& publish) const;

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool full_sync() const { return full_sync_; }
  /// The replica's first message.
  [[nodiscard]] const Hello& hello() const { return hello_; }
  [[nodiscard]] const Ack& ack() const { return ack_; }
  /// The newest record that Fill has appended.
  [[nodiscard]] uint64_t sent() const { return next_ - 1; }
  /// Memory used by the outgoing snapshot, including copied old values.
  [[nodiscard]] size_t SnapshotBytes() const {
    return scan_ == nullptr ? 0 : scan_->memory_bytes();
  }
  /// Aborts the snapshot. The owner must close the connection.
  void GiveUpSnapshot() { scan_.reset(); }

 private:
  [[nodiscard]] Result<void> Greet();
  void FillSnapshot(std::string& out, size_t bytes_max);
  [[nodiscard]] Result<void> FillRecords(std::string& out, size_t bytes_max);
  [[nodiscard]] Result<void> ReadDisk();

  StreamSource& source_;
  std::string node_;
  MessageReader reader_;
  State state_ = State::kGreeting;
  Hello hello_;
  Ack ack_;
  bool full_sync_ = false;
  std::string greeting_;      // the welcome, until Fill takes it
  TimeMs offsets_sent_ = -1;  // the newest WallOffset::since that was sent
  std::unique_ptr<SnapshotScan> scan_;
  uint64_t next_ = 1;  // the next record to append

  std::unique_ptr<WalTail> tail_;
  bool reading_ = false;
  std::string read_;  // records from the log on disk, as messages
  std::optional<Error> read_error_;
};

}  // namespace cloakroom
