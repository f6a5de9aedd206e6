#include "redis_compat/cluster/supersession.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "store/base/coding.h"
#include "store/base/hash.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/cluster/links/link_address.h"
#include "store/cluster/topology/recovery_settings.h"
#include "store/persistence/directory_files.h"

namespace cloakroom {
namespace {

// The steps of a kSupersession message. The numbers are part of the protocol.
constexpr uint8_t kAskIfSuperseded = 1;
constexpr uint8_t kNotSuperseded = 2;
constexpr uint8_t kIsSuperseded = 3;

constexpr TimeMs kStandbyUnreachableMs = 1500;  // a member makes contact about once a second
constexpr int64_t kAskStandbysUs = 500'000;
constexpr int64_t kAwaitStandbysUs = 3'000'000;

uint64_t AddressHash(const TopologyNode& node, uint64_t seed) {
  return HashBytes(AddressText(node.link_address()), seed);
}

}  // namespace

Supersession::Supersession(Clock& clock, Disk& disk, const std::string& directory,
                           const ClusterMember& member, Send send)
    : clock_(clock),
      disk_(disk),
      file_{.path = PathIn(directory, file_name::kClusterSuperseded), .magic = "CLOAKSUP"},
      member_(member),
      send_(std::move(send)) {}

Result<void> Supersession::Load() {
  TRY(const std::optional<std::string> record, file_.Load(disk_));
  if (!record) return {};
  ByteReader in(*record);
  proof_ = {in.Int<uint64_t>(), in.Int<uint64_t>(), in.Int<uint64_t>(), in.Int<uint64_t>()};
  if (!in.ok()) return Fail(Code::kDamaged, "{} is damaged", file_.path);
  return {};
}

void Supersession::Keep(const Proof& proof) {
  proof_ = proof;
  std::string record;
  for (const uint64_t number : {proof.own, proof.successor, proof.standby, proof.address})
    AppendInt(record, number);
  if (const Result<void> saved = file_.SaveNow(disk_, record); !saved)
    Log(LogLevel::kWarning, "The promotion could not be recorded for the next start: {}",
        saved.error().message);
}

/// A node with an outdated topology may have asked a standby that was removed before its promotion.
/// Such a proof lapses with the next topology.
bool Supersession::HoldsIn(const Topology& topology) const {
  if (proof_.own != topology.cluster || IsPromotionRejected(topology, proof_.successor))
    return false;
  const TopologyNode* const standby = topology.Find(proof_.standby);
  return standby != nullptr && standby->standby && AddressHash(*standby, 0) == proof_.address;
}

ClusterId Supersession::successor() const {
  const Topology* const known = member_.newest_received();
  if (known == nullptr || InjectBug(Bug::kIgnoresSupersession)) return kNoCluster;
  return HoldsIn(*known) ? proof_.successor : SupersededBy(*known);
}

std::string Supersession::Notice() const {
  const ClusterId promoted = successor();
  if (promoted == kNoCluster) return {};
  return fmt::format(
      "This cluster is the old one: its standbys were promoted to cluster {:016x}, so it no longer "
      "serves data. If that was a mistake, run `cluster promote --reject` here",
      promoted);
}

std::string Supersession::DescribeStranger(const PeerAddress& from,
                                           const NodeMessage& message) const {
  const Topology& known = *member_.newest_received();
  std::string_view advice = ". Stop the nodes of one of the two";
  if (Supersedes(known, message.cluster))
    advice = ", which is the old one: this cluster was promoted from it. Stop its nodes";
  else if (PromotedFrom(known) == message.cluster)
    advice =
        ", which is the old one, and keeps serving. Clients must use only one of the two. After a "
        "rehearsal, stop the promoted nodes";
  else if (IsPromotionRejected(known, message.cluster))
    advice =
        ", whose promotion was rejected. Stop its nodes, and start them with empty directories";
  else if (successor() == message.cluster)
    advice = ", which has superseded this one. Stop this cluster";
  else if (IsStandby(known, message.from))
    advice =
        ", which was promoted from a standby of this one. This cluster keeps serving. After a "
        "rehearsal, stop that node, and start it with an empty directory";
  return fmt::format("The node at {}:{} belongs to another cluster, {:016x}{}", from.host,
                     from.port, message.cluster, advice);
}

bool Supersession::Change(Topology& next) const {
  if (!HoldsIn(next) || SupersededBy(next) != kNoCluster) return false;
  SetSupersededBy(next, proof_.successor);
  return true;
}

bool Supersession::IsUnreachable(const TopologyNode& node) const {
  return node.standby && node.id != member_.node() &&
         member_.SinceContactMs(node.id).value_or(INT64_MAX) > kStandbyUnreachableMs;
}

/// Other messages prove nothing, because they may have been queued since before a promotion.
bool Supersession::OwesAnswer(const TopologyNode& node) const {
  return node.standby && node.id != member_.node() && !answered_.contains(node.id);
}

/// Only the process at the standby's listed address receives this number.
uint64_t Supersession::ChallengeFor(const TopologyNode& standby) const {
  return AddressHash(standby, (member_.run() + outages_) ^ standby.id);
}

void Supersession::Step(bool has_serving_primary) {
  const Topology* const known = member_.newest_received();
  if (known == nullptr) return;
  // A suspended region, such as one of virtual machines, may have been replaced like a stopped one.
  const uint64_t outages = member_.liveness().CountOutages();
  if (std::exchange(outages_, outages) != outages) {
    answered_.clear();
    quorum_us_.reset();
    ask_us_ = 0;
    is_asking_ = true;
    has_serving_primary = false;  // It dates from before the stall.
  }
  const int64_t now_us = clock_.MonotonicUs();
  if (now_us >= ask_us_) {
    ask_us_ = now_us + kAskStandbysUs;
    for (const TopologyNode& node : known->nodes)
      if (IsUnreachable(node) || (is_asking_ && OwesAnswer(node)))
        Post(*known, node.id, node.link_address(), kAskIfSuperseded, ChallengeFor(node));
  }
  if (!is_asking_ || member_.topology() == nullptr) return;
  if (!quorum_us_) quorum_us_ = now_us;
  const bool lacks_answer = std::ranges::any_of(
      known->nodes, [this](const TopologyNode& node) { return OwesAnswer(node); });
  is_asking_ = lacks_answer && !has_serving_primary && now_us - *quorum_us_ < kAwaitStandbysUs &&
               !InjectBug(Bug::kServesBeforeAsking);
}

void Supersession::Post(const Topology& known, NodeId to, const PeerAddress& address, uint8_t step,
                        uint64_t challenge) const {
  std::string payload;
  AppendInt(payload, step);
  AppendInt(payload, challenge);
  send_(address, EncodeNodeMessage({.kind = NodeMessageKind::kSupersession,
                                    .cluster = known.cluster,
                                    .from = member_.node(),
                                    .to = to,
                                    .payload = payload}));
}

void Supersession::OnMessage(const PeerAddress& from, const NodeMessage& message) {
  const Topology* const known = member_.newest_received();
  ByteReader in(message.payload);
  const auto step = in.Int<uint8_t>();
  const auto challenge = in.Int<uint64_t>();
  if (message.kind != NodeMessageKind::kSupersession || message.to != member_.node() ||
      known == nullptr || !in.ok())
    return;
  if (member_.has_left()) return;  // The outcome of its promotion is open.
  if (step == kAskIfSuperseded)
    return Post(*known, message.from, from,
                Supersedes(*known, message.cluster) ? kIsSuperseded : kNotSuperseded, challenge);
  const TopologyNode* const standby = known->Find(message.from);
  if (standby == nullptr || !standby->standby || challenge != ChallengeFor(*standby)) return;
  answered_.insert(standby->id);
  if (step == kIsSuperseded && !HoldsIn(*known) && !IsPromotionRejected(*known, message.cluster))
    Keep({known->cluster, message.cluster, standby->id, AddressHash(*standby, 0)});
}

}  // namespace cloakroom
