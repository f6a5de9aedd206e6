#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "store/cluster/rpc/rpc_context.h"
#include "store/cluster/topology/recovery_settings.h"
#include "store/rows/id_scan.h"

namespace cloakroom {

/// Advances a shard's sequences after a running cluster has lost data, and holds back the commands
/// that take ids until that is safe. See PROTOCOL.md, "Lost data".
class IdSkipper {
 public:
  explicit IdSkipper(RpcContext& context) : context_(context) {}

  /// The value above which all sequences continue. No value: the client must wait, and is woken.
  ///   errors  TRYAGAIN  the client has waited for kOtherShardMs
  [[nodiscard]] Result<std::optional<int64_t>> FloorFor(uint64_t client);
  void EndCommand(uint64_t client) { deadlines_us_.erase(client); }

  /// Records that this node discarded acknowledged records at startup. If it becomes the primary
  /// with that state, it skips `margin` ids.
  void RecordRollback(int64_t margin) { rollback_ = {margin, context_.shard.newest().sequence}; }
  void OnTopologyChanged(const Topology& newest);
  /// Discards the progress, because this node has stopped serving.
  void Stop() { run_.reset(); }
  /// Returns whether more work is ready.
  [[nodiscard]] bool Step(bool serves);
  /// Writes the outcome into the topology. Only a serving primary calls it. Returns whether `next`
  /// has changed.
  [[nodiscard]] bool Change(Topology& next);

  /// Whether this shard has yet to skip. Meanwhile it must not hand over slots.
  [[nodiscard]] bool is_due() const { return due_ || rollback_; }
  [[nodiscard]] bool idle() const { return !is_due() && deadlines_us_.empty(); }

 private:
  struct Rollback {
    int64_t margin;
    uint64_t sequence;  // of the newest record after the rollback
  };
  struct Run {
    enum class Stage : uint8_t { kScanning, kWriting, kSyncing };
    Stage stage = Stage::kScanning;
    IdScan scan{};
    IdScan::Values unwritten{};
    uint64_t record = 0;  // the last record that the run wrote
  };

  void WriteSome(Run& run);

  RpcContext& context_;
  ShardId shard_ = kNoShard;
  std::optional<IdSkip> due_;
  bool is_due_anywhere_ = false;
  int64_t floor_ = 0;
  std::optional<Rollback> rollback_;
  std::optional<Run> run_;
  std::map<uint64_t, int64_t> deadlines_us_;  // of the waiting clients
  std::string logged_warning_;
};

}  // namespace cloakroom
