#include "redis_compat/cluster/prepare_rollback.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "store/cluster/topology/vote_file.h"
#include "store/persistence/read_state.h"
#include "store/persistence/rollback_mark.h"

namespace cloakroom {

Result<void> PrepareRollback(Disk& disk, const Settings& settings, const RecoverUntil& until) {
  if (!until.sequence && !until.time_ms) return {};
  const PersistenceOptions& kept = settings.persistence;
  TRY(const std::optional<Vote> vote, VoteFile::Peek(disk, kept.directory));
  if (!vote || vote->document == nullptr) return {};
  const Topology& now = vote->document->topology;
  Keyspace keys(settings.databases, /*hash_seed=*/1);
  Result<StateEnd> read =
      ReadState(disk, kept.directory, kept.directory + "/" + kept.log_name, until, keys);
  const bool has_shard = now.ShardWith(vote->node) != nullptr;
  if (!read && read.error().code == Code::kOutOfRange && has_shard) {
    // A node that has already been rolled back keeps its rollback mark.
    TRY(const std::optional<RecordHeader> marked, LoadRollbackMark(disk, kept.directory));
    if (!marked) TRY_VOID(SaveRollbackMark(disk, kept.directory, {}));
    return Fail(Code::kOutOfRange,
                "{}. Start this node without --recover-until: it waits for the other nodes of its "
                "shard, and takes their data if they were rolled back",
                read.error().message);
  }
  TRY(const StateEnd end, std::move(read));
  const Result<TopologyDocumentPtr> then = DecodeTopology(std::string(keys.origin()));
  const auto has_stayed = [&](const TopologyShard& shard) {
    return SlotsOwnedBy((*then)->topology, shard.id) == SlotsOwnedBy(now, shard.id);
  };
  if (then ? std::ranges::all_of(now.shards, has_stayed)
           : SlotsOwnedBy(now, ShardOfEpoch(end.newest.epoch)).all())
    return has_shard && end.has_later ? SaveRollbackMark(disk, kept.directory, end.newest)
                                      : Result<void>();
  return Fail(Code::kInvalid,
              "--recover-until: slots have moved between shards since then, so rolling back this "
              "node would lose their data. Nothing was changed. Start one node with an empty "
              "--dir, --recover-until TIME, and --recover-from with the directories of all nodes");
}

}  // namespace cloakroom
