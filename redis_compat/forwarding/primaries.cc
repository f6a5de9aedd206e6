#include "redis_compat/forwarding/primaries.h"

#include <algorithm>
#include <utility>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/shard_contact.h"
#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {

Primaries::Primaries(Clock& clock, Scheduler& scheduler, const Shard& shard, ServerControl& control,
                     const SlotRouter& router, Open open, Accept accept, Keeps keeps)
    : clock_(clock),
      shard_(shard),
      control_(control),
      router_(router),
      open_(std::move(open)),
      accept_(std::move(accept)),
      keeps_(std::move(keeps)),
      loopback_(scheduler) {}

Primaries::History& Primaries::HistoryOf(ShardId shard) {
  const auto [found, is_new] = shards_.try_emplace(shard);
  if (is_new) found->second.changed_us = clock_.MonotonicUs();
  return found->second;
}

void Primaries::OnPrimaryChanged(ShardId shard, bool is_here) {
  DCHECK(!is_here || shard == router_.local_shard());
  if (shard == router_.local_shard()) is_here_ = is_here;
  if (is_here) BeginLeading();
  History& history = HistoryOf(shard);
  ++history.changes;
  history.changed_us = clock_.MonotonicUs();
}

/// Finds the writes of this node's clients that the shard has lost since they were answered.
void Primaries::BeginLeading() {
  const ShardId local_shard = router_.local_shard();
  control_.clients.ForEach([&](ClientState& client) {
    if (client.reply.written == 0 || client.origin.is_forwarded) return;
    if (led_shard_ == local_shard && keeps_(led_epoch_, client.reply.written)) return;
    client.reply.loss = WriteLoss::kUnreported;
    client.reply.written = 0;
  });
  led_shard_ = local_shard;
  led_epoch_ = shard_.newest().epoch;
}

std::vector<ShardId> Primaries::OnTopologyChanged(const Topology& topology) {
  for (const TopologyShard& shard : topology.shards) {
    History& history = HistoryOf(shard.id);
    history.is_gone = false;
    history.emptied_epoch = shard.epoch;
  }
  for (const SlotRange& range : topology.slots) HistoryOf(range.shard).emptied_epoch = 0;
  std::vector<ShardId> gone;
  for (auto& [shard, history] : shards_)
    if (topology.FindShard(shard) == nullptr && !std::exchange(history.is_gone, true))
      gone.push_back(shard);
  return gone;
}

bool Primaries::serves() const { return control_.cluster->serves(); }

bool Primaries::has_cluster() const {
  const ClusterControl* const cluster = control_.cluster;
  return cluster == nullptr || cluster->topology() != nullptr;
}

bool Primaries::IsBusy(ShardId shard) const {
  const Topology* const topology = control_.cluster->topology();
  const TopologyShard* const found = topology == nullptr ? nullptr : topology->FindShard(shard);
  return found != nullptr && control_.cluster->IsBusy(found->primary);
}

TimeMs Primaries::UnreachableMs(ShardId shard) const {
  const Topology* const topology = control_.cluster->topology();
  return topology == nullptr
             ? 0
             : cloakroom::UnreachableMs(*control_.cluster, topology->FindShard(shard));
}

bool Primaries::WasStalledBy(std::string_view request) const {
  return control_.cluster->HasStalledPrimary(request);
}

StreamPtr Primaries::OpenChannel(ShardId shard, ClientGreeting greeting) {
  greeting.shard = shard;
  if (!is_here_ || shard != router_.local_shard()) return open_(shard, EncodeGreeting(greeting));
  auto [near, remote] = loopback_.MakeStream();
  accept_(std::move(remote), greeting);
  return std::move(near);
}

void Primaries::TakeOwnWrites(ClientState& client, ShardId shard, LastWrite& write) const {
  if (shard != led_shard_ || client.origin.is_forwarded) return;
  write.loss = std::max(write.loss, client.LossNow());
  client.reply.loss = WriteLoss::kNone;
  if (client.reply.written != 0 && write.loss != WriteLoss::kReported &&
      std::pair(led_epoch_, client.reply.written) > std::pair(write.epoch, write.sequence))
    write = {led_epoch_, client.reply.written, write.loss};
  if (!is_here_) client.reply.written = 0;
}

void Primaries::CheckOwnWrite(LastWrite& write) const {
  DCHECK(is_here_);  // a replica may lack a record that is not lost
  if (write.sequence == 0 || keeps_(write.epoch, write.sequence)) return;
  write = {.loss = InjectBug(Bug::kWaitsForLostWrite) ? WriteLoss::kNone : WriteLoss::kUnreported};
}

// Checks a client's last write to a removed shard. The write is known to have migrated only if the
// primary that executed it also handed over the shard's last slots.
void Primaries::CheckWriteToGone(ShardId shard, LastWrite& write) const {
  DCHECK(shards_.at(shard).is_gone);
  const bool is_kept = write.sequence == 0 || write.epoch == shards_.at(shard).emptied_epoch;
  write = {.loss = is_kept ? write.loss : WriteLoss::kUnreported};
}

void Primaries::CheckLateWrite(ShardId shard, LastWrite& write) const {
  if (shards_.at(shard).is_gone) return CheckWriteToGone(shard, write);
  if (is_here_ && shard == router_.local_shard() && !InjectBug(Bug::kTrustsLateReply))
    CheckOwnWrite(write);
}

}  // namespace cloakroom
