#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/multi_queue.h"
#include "redis_compat/forwarding/gathering.h"
#include "redis_compat/forwarding/slot_router.h"
#include "redis_compat/routing/footprint.h"
#include "store/base/function_ref.h"

namespace cloakroom {

/// A transaction with keys of several slots. Each shard executes its part as a transaction, and
/// this makes the reply of EXEC of theirs. It sends nothing itself.
///
/// The parts go out in rounds. Mostly there is one, and it costs O(the queue). There are more if
/// - a shard seems to be dead: its part goes first, so that nothing is executed if it stays so;
/// - a session command can observe one of another part: the parts go in the order of the two. If
///   all parts wait for each other, the one with the first logout or login goes first;
/// - a part publishes: it goes last, so that whoever gets the message finds all writes;
/// - a slot has moved before its part was executed: that part is divided anew.
///
/// Commands without a key go with the last one that has keys.
class SplitTransaction {
 public:
  /// What one shard gets in a round.
  struct Part {
    ShardId shard = kNoShard;
    std::string bytes{};    // from MULTI to EXEC. It leaves the database as it has found it
    uint32_t commands = 0;  // between the two
    bool repeatable = true;
  };

  /// `db` is the client's database. Precondition: QueueSlots finds a slot, and no misfit.
  SplitTransaction(MultiQueue queue, uint32_t db, uint32_t databases, const SlotRouter& router,
                   const FootprintContext& context);

  /// The parts to send now, by the present owners of the slots. Empty: the transaction has ended.
  [[nodiscard]] std::vector<Part> NextRound(FunctionRef<bool(ShardId)> seems_dead);
  /// Whether a part of this round has a slot that belongs to another shard by now.
  [[nodiscard]] bool HasMoved(size_t part) const;
  /// Takes the replies to the parts of this round, each from that of MULTI to that of EXEC. A part
  /// that was dropped was not executed.
  void EndRound(const Gathering& replies);

  // When it has ended.

  /// The reply of EXEC. If a shard has failed, that is its error, or PARTIAL if another has not.
  [[nodiscard]] std::string Reply() const;
  /// The client's database from now on.
  [[nodiscard]] uint32_t db() const { return failure_.empty() ? last_db_ : first_db_; }

 private:
  /// A queued command.
  struct Step {
    uint32_t db = 0;  // in which it runs, or that it selects
    bool selects = false;
    Footprint footprint{};
    std::string reply{};
    std::unique_ptr<Gathering> pieces{};  // nullptr: it is not divided
  };
  /// A command, or what one slot gets of it.
  struct Piece {
    size_t step = 0;
    std::vector<std::string_view> words{};
    std::vector<uint32_t> slots{};  // empty: it has no key
    size_t number = 0;              // in Step::pieces
    uint32_t element = 0;           // its place in the reply to its part
    bool is_answered = false;
  };
  struct Sent {
    ShardId shard = kNoShard;
    std::vector<size_t> pieces{};  // places in pending_
    bool publishes = false;
    bool is_blocked = false;  // it can observe an earlier command of another part
    uint32_t commands = 0;
  };

  [[nodiscard]] const CommandSpec& SpecOf(const Piece& piece) const {
    return *queue_.commands()[piece.step].command->spec;
  }
  [[nodiscard]] ShardId OwnerOf(uint32_t slot) const;
  [[nodiscard]] bool IsAllIn(const Piece& piece, ShardId shard) const;
  void Divide();
  [[nodiscard]] std::vector<Sent> Group() const;
  void DeferBlocked();
  [[nodiscard]] Part Encode(Sent& sent);
  void Take(const Sent& sent, std::string_view reply);

  const MultiQueue queue_;
  const SlotRouter& router_;
  const uint32_t first_db_;
  uint32_t last_db_;
  std::string_view select_;  // what the client calls SELECT
  std::vector<Step> steps_;
  std::vector<Piece> pending_;  // not answered, in the order of the queue
  std::vector<Sent> round_;

  std::string failure_;  // the error of a part; empty: none has failed
  ShardId failed_shard_ = kNoShard;
  bool any_executed_ = false;
  bool any_uncertain_ = false;
  bool has_probed_ = false;  // the shards that seemed dead were asked
};

}  // namespace cloakroom
