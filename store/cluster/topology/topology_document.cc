#include "store/cluster/topology/topology_document.h"

#include <limits>
#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"

namespace cloakroom {
namespace {

// Flags of a node.
constexpr uint64_t kWitness = 1;
constexpr uint64_t kLeaves = 2;
constexpr uint64_t kDelayed = 4;
// The flags of a node's second field of flags.
constexpr uint64_t kNoFailover = 1;
constexpr uint64_t kReads = 2;
constexpr uint64_t kStandby = 4;

// Flags of a shard.
constexpr uint64_t kShardLeaves = 1;
constexpr uint64_t kShardDedicated = 2;

/// The oldest format that can represent `topology`. Format 1 has only a single shard.
uint32_t DocumentFormatFor(const Topology& topology) {
  if (!topology.friend_slots.empty()) return 3;
  return topology.shards.size() > 1 ? 2 : 1;
}

// Encoding a topology

void AppendIds(std::string& out, const std::vector<NodeId>& ids) {
  AppendVarint(out, ids.size());
  for (const NodeId id : ids) AppendInt(out, id);
}

/// Appends each part with its size, so that a reader can tell known fields from later ones.
template <typename Parts, typename Append>
void AppendParts(std::string& out, const Parts& parts, Append append) {
  AppendVarint(out, parts.size());
  std::string bytes;
  for (const auto& part : parts) {
    bytes.clear();
    append(bytes, part);
    bytes.append(part.later);
    AppendSized(out, bytes);
  }
}

/// Appends the shard id plus one, or 0 for no shard.
void AppendShardOrNone(std::string& out, ShardId shard) {
  AppendVarint(out, shard == kNoShard ? 0 : uint64_t{shard} + 1);
}

void AppendNode(std::string& out, const TopologyNode& node) {
  AppendInt(out, node.id);
  AppendSized(out, node.host);
  AppendVarint(out, node.port);
  AppendVarint(out, node.link_port);
  AppendVarint(out, node.cluster_client_port);
  AppendVarint(out, (node.witness ? kWitness : 0) | (node.leaves ? kLeaves : 0) |
                        (node.delayed ? kDelayed : 0));
  const bool is_plain = node.build == 0 && node.memory_mib == 0 && node.shard == kNoShard;
  const bool has_more = !node.zone.empty() || !node.link_host.empty() || node.no_failover ||
                        node.reads || node.standby || node.clear_client_port != 0 ||
                        node.tls_client_port != 0 || !node.later.empty();
  if (is_plain && !has_more) return;
  AppendVarint(out, node.build);
  AppendVarint(out, node.memory_mib);
  AppendShardOrNone(out, node.shard);
  if (!has_more) return;
  AppendSized(out, node.zone);
  AppendSized(out, node.link_host);
  AppendVarint(out, (node.no_failover ? kNoFailover : 0) | (node.reads ? kReads : 0) |
                        (node.standby ? kStandby : 0));
  AppendVarint(out, node.clear_client_port);
  AppendVarint(out, node.tls_client_port);
}

void AppendReplica(std::string& out, const ShardReplica& replica) {
  AppendInt(out, replica.node);
  AppendInt(out, replica.incarnation);
  AppendVarint(out, replica.in_sync ? 1 : 0);
  AppendVarint(out, replica.out_epoch);
  AppendVarint(out, replica.out_sequence);
}

/// Encodes a list of slot ranges, and calls `append` for each range's extra fields.
template <typename Spans, typename Append>
void AppendSpans(std::string& out, const Spans& spans, Append append) {
  AppendVarint(out, spans.size());
  uint32_t next = 0;
  for (const auto& span : spans) {
    AppendVarint(out, span.first - next);
    AppendVarint(out, span.last - span.first);
    append(span);
    next = span.last + 1U;
  }
}

void AppendShard(std::string& out, const TopologyShard& shard) {
  AppendVarint(out, shard.id);
  AppendVarint(out, shard.epoch);
  AppendInt(out, shard.primary);
  AppendInt(out, shard.run);
  AppendInt(out, shard.wanted);
  AppendParts(out, shard.replicas, AppendReplica);
  const bool is_plain = shard.weight == kWeightOne && !shard.leaves && !shard.dedicated &&
                        shard.transfer == SlotTransfer();
  if (is_plain && shard.later.empty()) return;
  AppendVarint(out, shard.weight);
  AppendVarint(out, (shard.leaves ? kShardLeaves : 0) | (shard.dedicated ? kShardDedicated : 0));
  AppendShardOrNone(out, shard.transfer.to);
  AppendVarint(out, shard.transfer.number);
  AppendSpans(out, shard.transfer.slots, [](const SlotSpan& /*span*/) {});
}

// Decoding a topology

template <typename T>
T SmallVarint(ByteReader& in) {
  const uint64_t value = in.Varint();
  if (value > std::numeric_limits<T>::max()) in.Fail();
  return static_cast<T>(value);
}

std::vector<NodeId> ReadIds(ByteReader& in) {
  std::vector<NodeId> ids;
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) ids.push_back(in.Int<NodeId>());
  return ids;
}

template <typename Part, typename Read>
std::vector<Part> ReadParts(ByteReader& in, Read read) {
  std::vector<Part> parts;
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) {
    ByteReader fields(in.Sized());
    parts.push_back(read(fields));
    parts.back().later = fields.Bytes(fields.left());
    if (!fields.ok()) in.Fail();
  }
  return parts;
}

/// Decodes a list of slot ranges, and calls `read` for each range's extra fields.
template <typename Span, typename Read>
std::vector<Span> ReadSpans(ByteReader& in, Read read) {
  std::vector<Span> spans;
  uint32_t next = 0;
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) {
    const uint32_t first = next + SmallVarint<uint16_t>(in);
    const uint32_t last = first + SmallVarint<uint16_t>(in);
    if (last > UINT16_MAX) in.Fail();
    spans.push_back({static_cast<uint16_t>(first), static_cast<uint16_t>(last)});
    read(spans.back());
    next = last + 1;
  }
  return spans;
}

/// Reads an optional shard id, as AppendShardOrNone encodes it.
ShardId ReadShardOrNone(ByteReader& in) {
  const uint64_t next = in.Varint();
  if (next > kNoShard) in.Fail();
  return static_cast<ShardId>(next - 1);
}

TopologyNode ReadNode(ByteReader& in) {
  TopologyNode node;
  node.id = in.Int<NodeId>();
  node.host = in.Sized();
  node.port = SmallVarint<uint16_t>(in);
  node.link_port = SmallVarint<uint16_t>(in);
  node.cluster_client_port = SmallVarint<uint16_t>(in);
  const uint64_t flags = in.Varint();
  node.witness = (flags & kWitness) != 0;
  node.leaves = (flags & kLeaves) != 0;
  node.delayed = (flags & kDelayed) != 0;
  if (in.left() == 0) return node;
  node.build = SmallVarint<uint32_t>(in);
  node.memory_mib = SmallVarint<uint32_t>(in);
  node.shard = ReadShardOrNone(in);
  if (in.left() == 0) return node;
  node.zone = in.Sized();
  node.link_host = in.Sized();
  const uint64_t more_flags = in.Varint();
  node.no_failover = (more_flags & kNoFailover) != 0;
  node.reads = (more_flags & kReads) != 0;
  node.standby = (more_flags & kStandby) != 0;
  node.clear_client_port = SmallVarint<uint16_t>(in);
  node.tls_client_port = SmallVarint<uint16_t>(in);
  return node;
}

ShardReplica ReadReplica(ByteReader& in) {
  ShardReplica replica;
  replica.node = in.Int<NodeId>();
  replica.incarnation = in.Int<uint64_t>();
  replica.in_sync = in.Varint() != 0;
  replica.out_epoch = in.Varint();
  replica.out_sequence = in.Varint();
  return replica;
}

TopologyShard ReadShard(ByteReader& in) {
  TopologyShard shard;
  shard.id = SmallVarint<ShardId>(in);
  shard.epoch = in.Varint();
  shard.primary = in.Int<NodeId>();
  shard.run = in.Int<uint64_t>();
  shard.wanted = in.Int<NodeId>();
  shard.replicas = ReadParts<ShardReplica>(in, ReadReplica);
  if (in.left() == 0) return shard;
  shard.weight = SmallVarint<Weight>(in);
  const uint64_t flags = in.Varint();
  shard.leaves = (flags & kShardLeaves) != 0;
  shard.dedicated = (flags & kShardDedicated) != 0;
  shard.transfer.to = ReadShardOrNone(in);
  shard.transfer.number = in.Varint();
  shard.transfer.slots = ReadSpans<SlotSpan>(in, [](SlotSpan& /*span*/) {});
  return shard;
}

[[maybe_unused]] bool DecodesTo(const std::string& bytes, const Topology& topology) {
  const Result<TopologyDocumentPtr> read = DecodeTopology(bytes);
  return read && (*read)->topology == topology;
}

}  // namespace

Result<TopologyDocumentPtr> EncodeTopology(Topology topology) {
  TRY_VOID(CheckTopology(topology));
  std::string out;
  AppendInt(out, DocumentFormatFor(topology));
  AppendInt(out, topology.cluster);
  AppendVarint(out, topology.version);
  AppendInt(out, topology.author);
  AppendVarint(out, topology.list);
  AppendIds(out, topology.voters);
  AppendIds(out, topology.voters_before);
  AppendParts(out, topology.nodes, AppendNode);
  AppendParts(out, topology.shards, AppendShard);
  const auto append_owner = [&out](const SlotRange& range) { AppendVarint(out, range.shard); };
  AppendSpans(out, topology.slots, append_owner);
  if (!topology.friend_slots.empty()) AppendSpans(out, topology.friend_slots, append_owner);
  AppendVarint(out, topology.settings.size());
  for (const auto& [name, value] : topology.settings) {
    AppendSized(out, name);
    AppendSized(out, value);
  }
  out.append(topology.later);
  if (out.size() > kTopologyBytesMax)
    return Fail(Code::kOutOfRange, "the topology has {} bytes, at most {} are allowed", out.size(),
                kTopologyBytesMax);
  // Other nodes must decode exactly the topology that this node uses.
  DCHECK(DecodesTo(out, topology));
  return std::make_shared<const TopologyDocument>(
      TopologyDocument{std::move(topology), std::move(out)});
}

bool EncodesLaterTopology(std::string_view bytes, const Topology& known) {
  ByteReader in(bytes);
  return in.Int<uint32_t>() <= kTopologyFormat && in.Int<ClusterId>() == known.cluster &&
         in.Varint() > known.version;
}

Result<TopologyDocumentPtr> DecodeTopology(std::string bytes) {
  ByteReader in(bytes);
  const auto format = in.Int<uint32_t>();
  if (format > kTopologyFormat)
    return Fail(Code::kUnavailable,
                "a newer build wrote the topology, in format {}; this build reads formats up to {}",
                format, kTopologyFormat);
  Topology topology;
  topology.cluster = in.Int<ClusterId>();
  topology.version = in.Varint();
  topology.author = in.Int<uint64_t>();
  topology.list = in.Varint();
  topology.voters = ReadIds(in);
  topology.voters_before = ReadIds(in);
  topology.nodes = ReadParts<TopologyNode>(in, ReadNode);
  topology.shards = ReadParts<TopologyShard>(in, ReadShard);
  const auto read_owner = [&in](SlotRange& range) { range.shard = SmallVarint<ShardId>(in); };
  topology.slots = ReadSpans<SlotRange>(in, read_owner);
  if (format >= 3) topology.friend_slots = ReadSpans<SlotRange>(in, read_owner);
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) {
    std::string name(in.Sized());
    if (!topology.settings.emplace(std::move(name), in.Sized()).second) in.Fail();
  }
  topology.later = in.Bytes(in.left());
  if (!in.ok() || format == 0 || bytes.size() > kTopologyBytesMax)
    return Fail(Code::kDamaged, "a malformed topology");
  if (const Result<void> checked = CheckTopology(topology); !checked)
    return Fail(Code::kDamaged, "an invalid topology: {}", checked.error().message);
  return std::make_shared<const TopologyDocument>(
      TopologyDocument{std::move(topology), std::move(bytes)});
}

}  // namespace cloakroom
