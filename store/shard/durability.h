#pragma once

#include <cstdint>
#include <string>

#include "store/base/result.h"
#include "store/op/ack_level.h"
#include "store/op/log_room.h"

namespace cloakroom {

class GroupCommit;

/// What the disk guarantees for the records of a shard, and whether it takes more of them.
/// Persistence keeps it true, and commands ask it. Without a journal, records are in memory only.
class Durability {
 public:
  // What commands ask.

  [[nodiscard]] bool has_journal() const { return journal_ != nullptr; }
  /// The level that replies wait for, unless a policy says otherwise.
  [[nodiscard]] AckLevel promised() const { return promised_; }
  /// Asks for a sync up to record `sequence`, whatever appendfsync says.
  void NeedDisk(uint64_t sequence, SyncFor waiter = SyncFor::kReply);
  /// Whether a command that logs `bytes` may run. The answer is no while the disk takes no more
  /// data, and while images fail.
  [[nodiscard]] bool CanAccept(uint64_t bytes) const;
  /// Whether CanAccept is false for some number of bytes.
  [[nodiscard]] bool Refuses() const;
  /// Why CanAccept is false: kImagesFail, or kRefused with what the log says.
  [[nodiscard]] Error refusal() const;
  /// Asks for space for `bytes` of ops if there is too little. See GroupCommit::MakeRoom.
  [[nodiscard]] LogRoom MakeLogRoom(uint64_t bytes);
  /// Why MakeLogRoom has returned kNo.
  [[nodiscard]] std::string log_denial() const;
  /// Whether the disk is so far behind that commands should wait for it.
  [[nodiscard]] bool Congested() const;

  // What Persistence says.

  /// Changes the promised level. It may be called while a record is open.
  ///   precondition  there is a journal, or the level is kMemory
  void set_promised(AckLevel promised);
  /// Says whether the directory has no complete state. Then the next start could not load the
  /// newest records, so none counts as durable.
  void set_disk_incomplete(bool incomplete) { disk_incomplete_ = incomplete; }
  /// Refuses all writes while images fail that somebody relies on.
  void set_images_fail(bool fail) { images_fail_ = fail; }

  // What the shard uses.

  /// See Shard::SetJournal, which knows whether a record is open.
  void SetJournal(GroupCommit* journal, AckLevel promised);
  [[nodiscard]] GroupCommit* journal() const { return journal_; }
  /// The newest record that has reached `level`, which is kOs or kDisk. 0: none.
  [[nodiscard]] uint64_t Reached(AckLevel level) const;

 private:
  GroupCommit* journal_ = nullptr;
  AckLevel promised_ = AckLevel::kMemory;
  bool images_fail_ = false;
  bool disk_incomplete_ = false;
};

}  // namespace cloakroom
