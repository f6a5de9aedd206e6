#include "store/cluster/failover/copies_in_step.h"

#include <algorithm>
#include <utility>

#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

constexpr int64_t kSampleEachUs = 25'000;
constexpr size_t kSamplesMax = 100;        // enough for more than kLateMs
constexpr int64_t kPresentUs = 1'500'000;  // a copy confirms something at least once a second
constexpr int64_t kNearlyUs = 100'000;     // how late a copy may be that is taken in
constexpr int64_t kAbsentUs = 5'000'000;   // a copy that leaves does not wait for one that is away

std::vector<NodeId> InStepOf(const std::vector<ShardCopy>& copies) {
  std::vector<NodeId> nodes;
  for (const ShardCopy& copy : copies)
    if (copy.in_step) nodes.push_back(copy.node);
  return nodes;
}

}  // namespace

CopiesInStep::CopiesInStep(Clock& clock, const TopologyShard& shard, uint64_t newest)
    : clock_(clock),
      self_(shard.primary),
      epoch_(shard.epoch),
      began_us_(clock.BootUs()),
      newest_(newest),
      promised_(newest),
      in_step_(InStepOf(shard.copies)) {
  samples_.push_back({clock.BootUs(), newest});
}

void CopiesInStep::Learned(uint64_t version, const TopologyShard& shard) {
  in_step_ = InStepOf(shard.copies);
  if (proposed_ && version >= proposed_->version) proposed_.reset();
}

void CopiesInStep::Wrote(uint64_t newest) {
  if (newest == newest_) return;
  newest_ = newest;
  const int64_t now_us = clock_.BootUs();
  if (now_us - samples_.back().at_us < kSampleEachUs && samples_.size() > 1)
    samples_.back().newest = newest;
  else
    samples_.push_back({now_us, newest});
  if (samples_.size() > kSamplesMax) samples_.pop_front();
}

void CopiesInStep::Confirmed(NodeId node, uint64_t life, uint64_t sequence) {
  Copy& copy = copies_[node];
  if (copy.life != life) copy = {.life = life};
  copy.confirmed = std::max(copy.confirmed, sequence);
  copy.heard_us = clock_.BootUs();
}

/// The copies whose confirmations count. While a change of them is under way, those are the copies
/// of both lists.
std::vector<NodeId> CopiesInStep::Awaited() const {
  std::vector<NodeId> nodes = in_step_;
  if (proposed_)
    for (const NodeId node : InStepOf(proposed_->copies))
      if (!HasNode(nodes, node)) nodes.push_back(node);
  std::erase(nodes, self_);
  return nodes;
}

void CopiesInStep::ExcuseNew() {
  const int64_t now_us = clock_.BootUs();
  for (Sample& sample : samples_)
    if (sample.at_us > excused_new_us_) sample.at_us = now_us;
  excused_new_us_ = now_us;
}

std::optional<uint64_t> CopiesInStep::Promised() {
  std::vector<NodeId> awaited = Awaited();
  if (awaited.empty()) return joining_ ? std::optional(promised_) : std::nullopt;
  std::vector<NodeId> proposed = proposed_ ? InStepOf(proposed_->copies) : in_step_;
  std::erase(proposed, self_);
  const bool lasting = std::any_of(in_step_.begin(), in_step_.end(),
                                   [&](NodeId node) { return HasNode(proposed, node); });
  // Until it is known who stays in step, nothing more can be promised.
  if (!lasting && !InjectBug(Bug::kPromisesWithoutLastingCopy)) return promised_;
  if (InjectBug(Bug::kForgetsStruckOutAtOnce)) awaited = proposed;
  uint64_t all = UINT64_MAX;
  for (const NodeId node : awaited) {
    const auto copy = copies_.find(node);
    const uint64_t confirmed = copy == copies_.end() ? 0 : copy->second.confirmed;
    if (InjectBug(Bug::kOneCopySuffices) && confirmed == newest_) return newest_;
    all = std::min(all, confirmed);
  }
  promised_ = std::max(promised_, all);
  return all;
}

bool CopiesInStep::Has(NodeId wanted, uint64_t sequence) const {
  return std::any_of(in_step_.begin(), in_step_.end(), [&](NodeId node) {
    const auto copy = copies_.find(node);
    return node != self_ && (wanted == kNoNode || wanted == node) && copy != copies_.end() &&
           copy->second.confirmed >= sequence;
  });
}

/// Whether the copy is late with a record that was made long ago.
bool CopiesInStep::IsLate(const Copy& copy, bool is_last) const {
  const auto lacking =
      std::find_if(samples_.begin(), samples_.end(),
                   [&copy](const Sample& sample) { return sample.newest > copy.confirmed; });
  if (lacking == samples_.end()) return false;
  // Without the last copy besides the primary, one death would stop the shard.
  const bool hurries = awaited_ > copy.confirmed && !is_last;
  const TimeMs patience_ms = hurries ? kLateWhileAwaitedMs : kLateMs;
  return clock_.BootUs() - std::max(lacking->at_us, excused_us_) > patience_ms * 1000;
}

bool CopiesInStep::HasCaughtUp(const Copy& copy) const {
  const int64_t now_us = clock_.BootUs();
  if (copy.life == 0 || now_us - copy.heard_us > kPresentUs ||
      copy.confirmed < std::max(promised_, answered_alone_))
    return false;
  const auto lacking =
      std::find_if(samples_.begin(), samples_.end(),
                   [&copy](const Sample& sample) { return sample.newest > copy.confirmed; });
  return lacking == samples_.end() || now_us - lacking->at_us < kNearlyUs;
}

/// Whether a copy that has caught up has all that was answered while no copy was in step. Such
/// answers count as safe, because no other node could take over. If it has not, further answers
/// wait for it.
bool CopiesInStep::MayJoin(const Copy& copy) {
  if (!Awaited().empty()) return true;
  if (!joining_) joining_ = {.sequence = newest_, .since_us = clock_.BootUs()};
  if (copy.confirmed < joining_->sequence) return false;
  answered_alone_ = joining_->sequence;
  return true;
}

bool CopiesInStep::IsJoinDue() const {
  return joining_ && std::any_of(copies_.begin(), copies_.end(), [this](const auto& each) {
           return each.second.confirmed >= joining_->sequence;
         });
}

bool CopiesInStep::Change(uint64_t version, TopologyShard& next, const std::vector<NodeId>& leaving,
                          const std::vector<NodeId>& delayed) {
  const auto never = [&](NodeId node) { return HasNode(leaving, node) || HasNode(delayed, node); };
  if (joining_ && clock_.BootUs() - joining_->since_us > 2 * kNearlyUs) joining_.reset();
  // A copy that leaves is struck out first, like any other.
  bool changes = !proposed_ && std::erase_if(next.copies, [&](const ShardCopy& copy) {
                                 return !copy.in_step && HasNode(leaving, copy.node);
                               }) > 0;
  if (proposed_) {
    for (ShardCopy& copy : next.copies)
      for (const ShardCopy& wanted : proposed_->copies)
        if (wanted.node == copy.node) copy = wanted;
    changes = true;
  } else {
    size_t others = in_step_.size() - (HasNode(in_step_, self_) ? 1 : 0);
    const bool nobody_stays =
        std::all_of(next.copies.begin(), next.copies.end(), [&](const ShardCopy& copy) {
          const int64_t heard_us = std::max(copies_[copy.node].heard_us, began_us_);
          return copy.node == self_ || never(copy.node) || clock_.BootUs() - heard_us > kAbsentUs;
        });
    for (ShardCopy& copy : next.copies) {
      if (copy.node == self_) continue;
      const Copy& known = copies_[copy.node];
      const bool lives_on = known.life == 0 || known.life == copy.life;
      const bool leaves = never(copy.node) && (others > 1 || nobody_stays);
      if (copy.in_step && (leaves || !lives_on || IsLate(known, others == 1))) {
        --others;
        copy.in_step = false;
        copy.out_epoch = epoch_;
        copy.out_sequence = newest_;
      } else if (!copy.in_step && !never(copy.node) && HasCaughtUp(known) && MayJoin(known)) {
        copy.in_step = true;
        copy.life = known.life;
        copy.out_epoch = copy.out_sequence = 0;
      } else {
        continue;
      }
      changes = true;
    }
  }
  if (changes) proposed_ = {.version = version, .copies = next.copies};
  if (!Awaited().empty()) joining_.reset();
  return changes;
}

}  // namespace cloakroom
