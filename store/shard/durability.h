#pragma once

#include <cstdint>
#include <string>

#include "store/base/result.h"
#include "store/op/ack_level.h"
#include "store/op/log_space.h"

namespace cloakroom {

class GroupCommit;

/// A shard's view of its disk: which records are durable, and whether more can be written.
/// Persistence updates it, and commands query it. The journal is the write-ahead log on disk.
/// Without one, records exist only in memory.
class Durability {
 public:
  // For commands.

  [[nodiscard]] bool has_journal() const { return journal_ != nullptr; }
  /// The level that replies wait for, unless a policy says otherwise.
  [[nodiscard]] AckLevel promised() const { return promised_; }
  /// The level that earlier writes must reach before a reply shows them. That is promised(), unless
  /// a full disk keeps them from reaching it.
  [[nodiscard]] AckLevel ReadLevel() const {
    return IsOutOfSpace() ? AckLevel::kMemory : promised_;
  }
  /// See GroupCommit::IsOutOfSpace.
  [[nodiscard]] bool IsOutOfSpace() const;
  /// Requests a sync up to record `sequence`, regardless of appendfsync.
  void NeedDisk(uint64_t sequence, SyncFor waiter = SyncFor::kReply);
  /// Whether a sync that NeedDisk has requested is still to come.
  [[nodiscard]] bool AwaitsSync() const;
  /// Whether a command that logs `bytes` may run. False while the disk is full or snapshots fail,
  /// except for a logout that fits in the log's reserve.
  [[nodiscard]] bool CanAccept(uint64_t bytes, LogUse use = LogUse::kOrdinary) const;
  /// Whether CanAccept is false for some number of bytes.
  [[nodiscard]] bool Refuses() const;
  /// Why CanAccept is false: kImagesFail, or kRefused with the log's message.
  [[nodiscard]] Error refusal() const;
  /// Requests log space for `bytes` of ops. See GroupCommit::ReserveSpace.
  [[nodiscard]] LogSpace ReserveLogSpace(uint64_t bytes);
  /// Why ReserveLogSpace has returned kNo.
  [[nodiscard]] std::string log_denial() const;
  /// Whether the disk is lagging so much that commands should pause.
  [[nodiscard]] bool Congested() const;

  // For Persistence.

  /// Changes the promised level. It may be called while a record is open.
  ///   precondition  there is a journal, or the level is kMemory
  void set_promised(AckLevel promised);
  /// While the directory lacks a complete state, no record counts as durable, because a restart
  /// could not load it.
  void set_disk_incomplete(bool incomplete) { disk_incomplete_ = incomplete; }
  /// While set, all writes but logouts are refused because required snapshots are failing.
  void set_snapshots_fail(bool fail) { snapshots_fail_ = fail; }

  // For Shard.

  /// Use Shard::SetJournal instead, which checks that no record is open.
  void SetJournal(GroupCommit* journal, AckLevel promised);
  [[nodiscard]] GroupCommit* journal() const { return journal_; }
  /// The newest record that has reached `level`, which is kOs or kDisk. 0: none.
  [[nodiscard]] uint64_t Reached(AckLevel level) const;

 private:
  GroupCommit* journal_ = nullptr;
  AckLevel promised_ = AckLevel::kMemory;
  bool snapshots_fail_ = false;
  bool disk_incomplete_ = false;
};

}  // namespace cloakroom
