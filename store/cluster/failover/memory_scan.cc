#include "store/cluster/failover/memory_scan.h"

#include <string>

#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr int64_t kScanAgainUs = 100'000;

}  // namespace

Result<NodeMemory> DecodeNodeMemory(std::string_view bytes) {
  ByteReader in(bytes);
  NodeMemory memory;
  memory.data_bytes = in.Varint();
  memory.used_bytes = in.Varint();
  if (!in.ok()) return Fail(Code::kDamaged, "a malformed answer about memory");
  return memory;
}

std::optional<std::map<ShardId, NodeMemory>> MemoryScan::Ask(const Topology& topology, NodeId self,
                                                             int64_t since_us) {
  const int64_t now_us = clock_.MonotonicUs();
  const bool asks = now_us >= asks_from_us_;
  if (asks) asks_from_us_ = now_us + kScanAgainUs;
  if (const std::optional<NodeMemory> own = events_.measure()) answers_[self] = {now_us, *own};
  std::map<ShardId, NodeMemory> shards;
  for (const TopologyShard& shard : topology.shards) {
    const auto answer = answers_.find(shard.primary);
    if (answer != answers_.end() && answer->second.first >= since_us)
      shards[shard.id] = answer->second.second;
    else if (asks && shard.primary != kNoNode && shard.primary != self)
      events_.send(shard.primary, {});
  }
  const bool waits = now_us - since_us < kPatienceMs * 1000;
  if (waits && shards.size() < topology.shards.size()) return std::nullopt;
  return shards;
}

void MemoryScan::OnMessage(NodeId from, std::string_view payload) {
  if (!payload.empty()) {
    if (const Result<NodeMemory> read = DecodeNodeMemory(payload))
      answers_[from] = {clock_.MonotonicUs(), *read};
  } else if (const std::optional<NodeMemory> own = events_.measure()) {
    std::string answer;
    AppendVarint(answer, own->data_bytes);
    AppendVarint(answer, own->used_bytes);
    events_.send(from, answer);
  }
}

}  // namespace cloakroom
