#include "tests/sim/replication/cluster_oracle.h"

#include <fmt/format.h>

#include <algorithm>

#include "store/op/op_reader.h"
#include "store/op/session_op.h"
#include "store/replication/diverged_states.h"
#include "store/sessions/session_space.h"
#include "tests/sim/loaded_image.h"
#include "tests/sim/node_oracle.h"

namespace cloakroom {
namespace {

constexpr uint64_t kClusterReferenceSeed = 54321;
constexpr size_t kImageLoadBytes = size_t{1} << 20;
constexpr size_t kSweepUnits = 100'000;

/// The last policy that `ops` set for `ns`, or for any namespace if `ns` is empty.
std::optional<SessionPolicy> PolicyIn(std::string_view ops, std::string_view ns) {
  std::optional<SessionPolicy> found;
  OpReader reader(ops);
  for (Op op; reader.Next(op);) {
    SessionPolicyOp policy;
    if (op.kind == kOpSessionPolicy && (ns.empty() || op.key == ns) && Decode(op, policy))
      found = policy.policy;
  }
  return found;
}

}  // namespace

ClusterOracle::ClusterOracle(uint32_t databases) : databases_(databases), records_(1) {}

std::optional<ClusterOracle::At> ClusterOracle::Execute(At before, const HistoryId& history,
                                                        const RecordHeader& header,
                                                        std::string_view ops, TimeMs passed_ms) {
  const At at = static_cast<At>(records_.size());
  if (!places_.emplace(std::pair(history, header.sequence), at).second) return std::nullopt;
  records_.push_back({header, std::string(ops), history, before, records_[before].policy,
                      header.time_ms - passed_ms});
  if (PolicyIn(ops, {})) records_.back().policy = at;
  return at;
}

ClusterOracle::At ClusterOracle::FirstWith(std::string_view bytes, At from) const {
  for (size_t at = std::max<size_t>(from, 1); at < records_.size(); ++at)
    if (records_[at].ops.find(bytes) != std::string::npos) return static_cast<At>(at);
  return kEmpty;
}

size_t ClusterOracle::ReplicasAsked(std::string_view ns, At at) const {
  for (at = records_[at].policy; at != kEmpty; at = records_[records_[at].before].policy)
    if (const std::optional<SessionPolicy> policy = PolicyIn(records_[at].ops, ns))
      return policy->ack_replicas;
  return 0;
}

std::optional<ClusterOracle::At> ClusterOracle::Find(const HistoryId& history,
                                                     uint64_t sequence) const {
  if (sequence == 0) return kEmpty;
  const auto found = places_.find(std::pair(history, sequence));
  if (found == places_.end()) return std::nullopt;
  return found->second;
}

std::optional<ClusterOracle::At> ClusterOracle::Find(const Lineage& lineage,
                                                     uint64_t sequence) const {
  return Find(HistoryAt(lineage, sequence), sequence);
}

HistoryId ClusterOracle::HistoryAt(const Lineage& lineage, uint64_t sequence) {
  HistoryId history{};
  for (const Lineage::Step& step : lineage.steps())
    if (step.first <= sequence) history = step.history;
  return history;
}

ClusterOracle::At ClusterOracle::Before(At tip, uint64_t sequence) const {
  while (records_[tip].header.sequence > sequence) tip = records_[tip].before;
  return tip;
}

ClusterOracle::At ClusterOracle::Common(At one, At other) const {
  while (one != other) {
    At& later = sequence(one) >= sequence(other) ? one : other;
    later = records_[later].before;
  }
  return one;
}

/// Checks the state before the first record. It is empty, but may have the default policy already.
std::string ClusterOracle::CheckEmpty(const Keyspace& keys, TimeMs now) const {
  Keyspace empty(databases_, kClusterReferenceSeed);
  WriteBatch policy;
  Add(policy, SessionPolicyOp{kDefaultNamespace, NewDefaultPolicy()});
  if (keys.sessions().PolicyOf(nullptr) == NewDefaultPolicy()) empty.Apply({}, policy.bytes());
  const std::string problem = KeyspaceDifference(keys, empty, now);
  return problem.empty() ? "" : "before the first record: " + problem;
}

/// An empty keyspace to which the records up to `at` are applied.
const Keyspace& ClusterOracle::StateAt(At at) {
  if (reference_ == nullptr || !Includes(at, reference_at_)) {
    reference_ = std::make_unique<Keyspace>(databases_, kClusterReferenceSeed);
    reference_at_ = kEmpty;
  }
  std::vector<At> path;
  for (At next = at; next != reference_at_; next = records_[next].before) path.push_back(next);
  for (size_t i = path.size(); i-- > 0;)
    reference_->Apply(records_[path[i]].header, records_[path[i]].ops);
  reference_at_ = at;
  return *reference_;
}

std::string ClusterOracle::CheckState(const Keyspace& keys, At at, TimeMs now) {
  if (at == kEmpty) return CheckEmpty(keys, now);
  const std::string problem = KeyspaceDifference(keys, StateAt(at), now);
  return problem.empty() ? "" : fmt::format("at record {}: {}", sequence(at), problem);
}

std::string ClusterOracle::CheckImage(Disk& disk, const std::string& path, At at, TimeMs now) {
  Keyspace keys(databases_, kClusterReferenceSeed + 1);
  const Result<SnapshotHeader> header = LoadImage(disk, path, kImageLoadBytes, keys);
  if (!header) return header.error().message;
  // The clock of the image's node may be behind the time of the image. More keys would be live
  // then.
  return CheckState(keys, at, std::max(now, header->time_ms));
}

bool ClusterOracle::HoldsAnything(At at, TimeMs now) {
  static_cast<void>(StateAt(at));
  // Expired entries count until they are swept, and with an earlier clock they may be live.
  const std::unique_ptr<Keyspace> keys = std::move(reference_);
  while (!keys->Sweep(now, kSweepUnits)) {
  }
  return cloakroom::IsWorthKeeping(*keys, now);
}

}  // namespace cloakroom
