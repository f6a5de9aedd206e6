#include "store/cluster/failover/votes.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/cluster/failover/placement.h"

namespace cloakroom {
namespace {

constexpr TimeMs kSurelyAliveMs = 300;
constexpr size_t kVotersWanted = 3;
constexpr size_t kVotersOfMany = 5;  // the number of voters in a cluster with several shards

/// The failure domains that nodes can share.
enum Tie : uint8_t { kZone, kMachine, kShard, kTies };

struct Seat {
  const TopologyNode* node = nullptr;
  std::optional<TimeMs> since_contact_ms{};
  std::array<uint64_t, kTies> ties{};
  bool is_drained = false;
};
using Seats = std::vector<const Seat*>;

/// The possible flaws of a set of voters. Earlier flaws outweigh later ones.
enum Flaw : uint8_t {
  kOutgoing,
  kAlone,
  kLost,
  kNoContact,
  kDrainedMajority,
  kMajority,  // one counter per kind of failure domain
  kMiscount = kMajority + static_cast<int>(kTies),
  kDrained,
  kVoterPairs,  // one counter per kind of failure domain
  kAloneAndReplica = kVoterPairs + static_cast<int>(kTies),
  kFlaws,
};
using Flaws = std::array<size_t, kFlaws>;

/// Whether logins must continue without the shard's nodes: an operator may stop them all, now or
/// soon, or the shard holds only friendships.
bool IsDrained(const TopologyShard& shard) {
  return shard.weight == 0 || shard.leaves || shard.dedicated;
}

class VoterChoice {
 public:
  VoterChoice(const Topology& topology, NodeId self, SinceContact since_contact_ms)
      : self_(self), wanted_(topology.shards.size() > 1 ? kVotersOfMany : kVotersWanted) {
    for (const TopologyNode& node : topology.nodes) {
      const Place place = PlaceOf(node);
      all_.push_back({&node, since_contact_ms(node.id), {place.zone, place.machine, node.id}});
    }
    const auto first = std::ranges::find_if_not(topology.shards, IsDrained);
    if (first != topology.shards.end()) leader_ = first->primary;
    for (const TopologyShard& shard : topology.shards) {
      // With only one shard, losing that shard stops the cluster wherever the voters are.
      if (topology.shards.size() == 1) break;
      for (const ShardReplica& replica : shard.replicas) {
        Seat& seat = all_[static_cast<size_t>(topology.Find(replica.node) - topology.nodes.data())];
        seat.ties[kShard] = shard.replicas.front().node;
        seat.is_drained = IsDrained(shard);
      }
    }
    for (const Seat& seat : all_) {
      if (HasNode(topology.voters, seat.node->id))
        voters_.push_back(&seat);
      else if (!seat.node->leaves && IsAlive(seat.since_contact_ms) &&
               (!seat.node->standby || InjectBug(Bug::kStandbyVotes)))
        others_.push_back(&seat);
    }
  }

  /// Finds a better set of voters with as few changes as possible, because a new voter may have
  /// just died.
  [[nodiscard]] std::optional<std::vector<NodeId>> Step() {
    best_flaws_ = FlawsOf(voters_);
    // Do not replace a voter that is merely unreachable, because it may be restarting.
    const bool must = best_flaws_[kOutgoing] > 0 || best_flaws_[kLost] > 0;
    if (best_flaws_[kNoContact] > 0 && !must) return std::nullopt;
    std::stable_partition(voters_.begin(), voters_.end(),
                          [this](const Seat* at) { return at->node->id != self_; });
    TrySwaps();
    if (best_.empty()) TryOtherCounts();
    if (best_.empty()) return std::nullopt;
    // Each change strictly improves the voter set, so the changes cannot go on forever.
    DCHECK(FlawsOf(best_) < FlawsOf(voters_));
    DCHECK(best_.size() % 2 == voters_.size() % 2);
    std::vector<NodeId> ids;
    for (const Seat* const seat : best_) ids.push_back(seat->node->id);
    std::ranges::sort(ids);
    DCHECK(std::ranges::adjacent_find(ids) == ids.end());
    return ids;
  }

 private:
  [[nodiscard]] Flaws FlawsOf(const Seats& seats) const {
    Flaws flaws{};
    const size_t count = seats.size();
    flaws[kAlone] = count == 1 ? 1 : 0;
    flaws[kMiscount] = std::max(count, wanted_) - std::min(count, wanted_);
    // A two-node cluster has one voter. If the primary is the voter, the replica can fail without
    // harm.
    flaws[kAloneAndReplica] = count == 1 && seats.front()->node->id != leader_ ? 1 : 0;
    for (size_t i = 0; i < count; ++i) {
      const Seat& seat = *seats[i];
      if (seat.node->leaves) ++flaws[kOutgoing];
      if (!IsAlive(seat.since_contact_ms))
        ++flaws[IsLost(seat.since_contact_ms) ? kLost : kNoContact];
      if (seat.is_drained) ++flaws[kDrained];
      for (size_t tie = 0; tie < kTies; ++tie) {
        size_t others = 0;
        for (size_t j = 0; j < i; ++j)
          if (seats[j]->ties[tie] == seat.ties[tie]) ++others;
        flaws[kVoterPairs + tie] += others;
        if (2 * (others + 1) > count) flaws[kMajority + tie] = 1;
      }
    }
    flaws[kDrainedMajority] = 2 * flaws[kDrained] > count ? 1 : 0;
    return flaws;
  }

  void Try(const Seats& seats) {
    const Flaws flaws = FlawsOf(seats);
    // If most of the new voters were unreachable, no later change could be chosen.
    if (flaws >= best_flaws_ || 2 * (flaws[kLost] + flaws[kNoContact]) >= seats.size()) return;
    if (seats.size() == 1 && seats.front()->since_contact_ms >= kSurelyAliveMs) return;
    if (seats.size() == 1 && voters_.size() > 1 && seats.front()->node->id != self_) return;
    best_ = seats;
    best_flaws_ = flaws;
  }

  void TrySwaps() {
    for (size_t i = 0; i < voters_.size(); ++i) {
      Seats seats = voters_;
      for (const Seat* const other : others_) {
        seats[i] = other;
        Try(seats);
      }
    }
  }

  /// Tries adding or removing two voters. An even count tolerates no more failures than the next
  /// lower odd one.
  void TryOtherCounts() {
    for (size_t i = 0; i < voters_.size() && voters_.size() > 2; ++i) {
      for (size_t j = 0; j < i; ++j) {
        Seats seats = voters_;
        std::erase(seats, voters_[i]);
        std::erase(seats, voters_[j]);
        Try(seats);
      }
    }
    if (voters_.size() + 2 > wanted_ || others_.size() < 2) return;
    Seats seats = voters_;
    for (int added = 0; added < 2; ++added) {
      std::optional<std::pair<Flaws, const Seat*>> best;
      seats.push_back(nullptr);
      for (const Seat* const other : others_) {
        if (other == seats[seats.size() - 2]) continue;
        seats.back() = other;
        if (const Flaws flaws = FlawsOf(seats); !best || flaws < best->first) best = {flaws, other};
      }
      if (!best) return;
      seats.back() = best->second;
    }
    Try(seats);
  }

  const NodeId self_;
  const size_t wanted_;
  NodeId leader_ = kNoNode;  // the primary of the first shard that is not drained
  std::vector<Seat> all_;
  Seats voters_;
  Seats others_;  // nodes that could become voters
  Seats best_;
  Flaws best_flaws_{};
};

}  // namespace

bool DecidesForAll(const Topology& topology, NodeId self, SinceContact since_contact_ms) {
  const auto alive = [&](NodeId node) { return node == self || IsAlive(since_contact_ms(node)); };
  const auto stays = [&](NodeId node) { return alive(node) && !topology.Find(node)->leaves; };
  auto first = std::find_if(topology.voters.begin(), topology.voters.end(), stays);
  if (first == topology.voters.end())
    first = std::find_if(topology.voters.begin(), topology.voters.end(), alive);
  return first != topology.voters.end() && *first == self && topology.IsSettled();
}

bool MendVoters(Topology& next, NodeId self, SinceContact since_contact_ms) {
  DCHECK(HasNode(next.voters, self) && next.IsSettled());
  const auto since_contact = [&](NodeId node) {
    return node == self && !IsLost(since_contact_ms(node)) ? 0 : since_contact_ms(node);
  };
  std::optional<std::vector<NodeId>> better = VoterChoice(next, self, since_contact).Step();
  if (!better) return false;
  next.voters = *std::move(better);
  return true;
}

}  // namespace cloakroom
