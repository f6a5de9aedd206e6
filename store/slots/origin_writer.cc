#include "store/slots/origin_writer.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/topology/topology_document.h"

namespace cloakroom {
namespace {

constexpr uint32_t kFirstBuildWithOrigin = 4;

/// Whether all nodes know the op, and a recovery needs more than the data.
bool NeedsOrigin(const Topology& topology) {
  const auto knows = [](const TopologyNode& node) { return node.build >= kFirstBuildWithOrigin; };
  const auto is_user = [](const auto& setting) { return setting.first.starts_with(kUserSetting); };
  return std::ranges::all_of(topology.nodes, knows) &&
         (topology.shards.size() > 1 || std::ranges::any_of(topology.settings, is_user));
}

}  // namespace

void OriginWriter::Write(const Topology& newest, ShardId self,
                         FunctionRef<bool(ShardId from)> is_whole) {
  if (!NeedsOrigin(newest)) {
    written_.reset();
    if (!shard_.keys().origin().empty()) Commit({});
    return;
  }
  Topology origin = newest;
  Facts facts{shard_.newest().epoch, SlotsOwnedBy(newest, self), {}, newest.settings};
  for (TopologyShard& shard : origin.shards) {
    if (shard.transfer.to == self && is_whole(shard.id))
      facts.arrived |= SlotsOf(shard.transfer);
    else
      shard.transfer = {};
  }
  if (written_ == facts) return;
  written_ = std::move(facts);
  const Result<TopologyDocumentPtr> document = EncodeTopology(std::move(origin));
  CHECK(document.has_value());  // it is a valid one, less some transfers
  Commit((*document)->bytes);
}

void OriginWriter::Commit(std::string_view origin) {
  WriteBatch batch;
  batch.SetOrigin(origin);
  shard_.Commit(batch);
}

}  // namespace cloakroom
