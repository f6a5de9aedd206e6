#include "store/cluster/slots/standby_wait.h"

#include <algorithm>

#include "store/base/coding.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr int64_t kAskProgressUs = 20'000;

}  // namespace

StandbyWait::StandbyWait(Clock& clock, ClusterMember& member, ShardId shard, uint64_t number)
    : clock_(clock),
      member_(member),
      shard_(shard),
      number_(member.run() + number),
      version_(member.topology()->version) {}

bool StandbyWait::Poll(TimeMs up_ms) {
  const int64_t now_us = clock_.MonotonicUs();
  if (is_over_ || now_us < ask_us_) return is_over_;
  ask_us_ = now_us + kAskProgressUs;
  const Topology& topology = *member_.topology();
  const TopologyShard* const receiver = topology.FindShard(shard_);
  is_over_ = receiver == nullptr || !HasStandbys(topology) || InjectBug(Bug::kMovesBeforeStandby);
  if (is_over_) return true;
  // A free standby is assigned to the shard as soon as it makes contact.
  const bool has_own = std::ranges::any_of(topology.nodes, [this](const TopologyNode& node) {
    return node.standby && node.shard == shard_;
  });
  is_over_ = std::ranges::none_of(topology.nodes, [&](const TopologyNode& node) {
    return node.standby && !node.leaves && node.shard == (has_own ? shard_ : kNoShard) &&
           member_.SinceContactMs(node.id).value_or(up_ms) < kStandbyWaitMaxMs;
  });
  if (is_over_) {
    Log(LogLevel::kWarning,
        "Migrating slots to shard {}, although its standby is missing or silent. Until it has "
        "them, the standbys cannot be promoted",
        shard_);
    return true;
  }
  std::string question;
  AppendVarint(question, number_);
  AppendVarint(question, version_);
  member_.Post(receiver->primary, NodeMessageKind::kAskStandbyProgress, question);
  return false;
}

std::optional<std::string> StandbyWait::Answer(const ClusterMember& member,
                                               std::string_view question, uint64_t newest,
                                               uint64_t at_standby) {
  ByteReader in(question);
  const uint64_t number = in.Varint();
  const uint64_t version = in.Varint();
  if (!in.ok() || !member.leads() || member.topology()->version < version) return std::nullopt;
  std::string answer;
  for (const uint64_t each : {number, member.led_epoch(), newest, at_standby})
    AppendVarint(answer, each);
  return answer;
}

void StandbyWait::OnAnswer(std::string_view payload) {
  ByteReader in(payload);
  const uint64_t number = in.Varint();
  const uint64_t epoch = in.Varint();
  const uint64_t newest = in.Varint();
  const uint64_t at_standby = in.Varint();
  if (!in.ok() || number != number_ || epoch < epoch_) return;
  if (epoch > epoch_) {
    epoch_ = epoch;
    record_ = newest;
  }
  is_over_ = is_over_ || at_standby >= record_;
}

}  // namespace cloakroom
