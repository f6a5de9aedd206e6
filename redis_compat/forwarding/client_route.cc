#include "redis_compat/forwarding/client_route.h"

#include <algorithm>
#include <utility>

#include "store/base/inject_bug.h"

namespace cloakroom {

PrimaryChannel* ClientRoute::Find(ShardId shard) const {
  for (const auto& channel : channels_)
    if (channel->shard() == shard) return channel.get();
  return nullptr;
}

PrimaryChannel& ClientRoute::To(ShardId shard) {
  if (PrimaryChannel* const channel = Find(shard)) return *channel;
  return *channels_.emplace_back(
      std::make_unique<PrimaryChannel>(context_, connection_, order_, shard));
}

PrimaryChannel* ClientRoute::watching() const {
  for (const auto& channel : channels_)
    if (channel->watches()) return channel.get();
  return nullptr;
}

/// Whether a new request would see all effects of the earlier ones, in any shard.
bool ClientRoute::HaveTakenEffect() const {
  return in_flight_.has_delayed_effects() ? order_.idle() : order_.all_executed();
}

bool ClientRoute::MayOverlap(const Footprint& footprint) const {
  return moves_ == context_.router.moves() &&
         (!in_flight_.ConflictsWith(footprint) || HaveTakenEffect() ||
          InjectBug(Bug::kPipelineOvertakes));
}

void ClientRoute::RecordRequest(const Footprint& footprint) {
  if (order_.idle()) moves_ = context_.router.moves();
  if (HaveTakenEffect()) in_flight_ = {};
  in_flight_.Add(footprint);
}

void ClientRoute::RecordLocality(bool is_local) {
  constexpr int kForwardedWeight = 8;
  forwarded_score_ = std::clamp(forwarded_score_ + (is_local ? -1 : kForwardedWeight), 0,
                                kScoreLimit + 2 * kForwardedWeight);
}

bool ClientRoute::BeforeWait(bool is_here) {
  const SlotRouter& router = context_.router;
  const auto is_local = [&router](const auto& channel) {
    return channel->shard() == router.local_shard();
  };
  if (!is_here && !router.has_many() && std::ranges::all_of(channels_, is_local)) {
    has_written_ = false;
    return true;  // the only primary sees all of the client's requests
  }
  if (!order_.idle()) {
    order_.ContinueAt(0);
    return false;
  }
  if (std::exchange(has_written_, false))
    for (const auto& channel : channels_) channel->ForgetToldLoss();
  WriteLoss of_gone = WriteLoss::kNone;
  for (const auto& channel : channels_)
    if (!router.Has(channel->shard()))
      of_gone = std::max(of_gone, std::exchange(channel->last_write().loss, WriteLoss::kNone));
  if (of_gone != WriteLoss::kNone) To(router.keyless()).AddLoss(of_gone);
  if (is_here && !router.has_many())
    for (const auto& channel : channels_) channel->HandBackWrites();
  return true;
}

}  // namespace cloakroom
