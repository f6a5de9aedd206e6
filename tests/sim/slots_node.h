#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "store/cluster/cluster_member.h"
#include "store/logins/shard_logins.h"
#include "store/node/shard.h"
#include "store/node/store_clock.h"
#include "store/slots/slot_moves.h"
#include "tests/sim/sim_host.h"

namespace cloakroom {

/// All records that any shard has made, with their ops. Each knows the one before, so that a log is
/// known by its newest record.
class DataLog {
 public:
  using At = uint32_t;
  static constexpr At kEmpty = 0;
  struct Record {
    At before = kEmpty;
    RecordHeader header;
    std::string ops;
  };

  DataLog() { records_.emplace_back(); }
  At Add(At before, const RecordHeader& header, std::string_view ops) {
    records_.push_back({before, header, std::string(ops)});
    return static_cast<At>(records_.size() - 1);
  }
  [[nodiscard]] const Record& at(At at) const { return records_[at]; }
  [[nodiscard]] uint64_t index(At at) const { return records_[at].header.sequence; }
  [[nodiscard]] At Cut(At at, uint64_t index) const {
    while (records_[at].header.sequence > index) at = records_[at].before;
    return at;
  }
  [[nodiscard]] bool Includes(At log, At at) const { return Cut(log, index(at)) == at; }
  /// The records of `log` after `from`, oldest first.
  [[nodiscard]] std::vector<At> After(At log, At from) const;

 private:
  std::deque<Record> records_;
};

/// A machine with its copy of a shard.
class SlotsNode final : public SimHost {
 public:
  SlotsNode(DataLog& its_records, uint64_t seed);

  /// Starts a process with what the disk has.
  [[nodiscard]] Result<void> Start(const ClusterMember::Options& options,
                                   ClusterMember::Events events, const SlotMoves::Options& moves);
  void Kill();
  /// Called when the topology is another one.
  void Learned();
  /// What a server does in each turn.
  void Turn();
  /// Takes the primary's log. False: this copy is not ready.
  [[nodiscard]] bool Take(DataLog::At its_log, TimeMs its_now);
  /// Notes the records that the shard has made.
  void Collect();
  /// Whether clients may use a slot here now.
  [[nodiscard]] bool Serves(uint32_t slot) const {
    return begun && moves->own()[slot] && !moves->held()[slot] && member->Serves();
  }
  [[nodiscard]] const Keyspace& keys() const { return std::as_const(*shard).keys(); }
  /// The shard of the epoch in which this node leads or follows.
  [[nodiscard]] ShardId shard_id() const { return ShardOfEpoch(epoch); }
  void SetOptions(const SlotMoves::Options& options);

  // ShardHost
  [[nodiscard]] Position newest() const override;
  [[nodiscard]] bool Lead(uint64_t its_epoch) override;
  void Follow(NodeId primary, const PeerAddress& address, uint64_t its_epoch) override;
  void Rest() override;

  DataLog& records;
  std::unique_ptr<Shard> shard;
  std::unique_ptr<SlotMoves> moves;
  std::unique_ptr<ShardLogins> logins;

  DataLog::At log = DataLog::kEmpty;
  DataLog::At synced = DataLog::kEmpty;
  bool begun = false;     // it has begun its epoch
  uint64_t promised = 0;  // the newest record that all copies in step had in the last turn

 private:
  void Load();

  SlotMoves::Options options_;
  bool serves_ = false;     // in the last turn
  StoreClock::State time_;  // on disk
};

}  // namespace cloakroom
