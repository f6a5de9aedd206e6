#include "store/replication/read_grants.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

constexpr int64_t kForgetReaderUs = 5 * ReadGrants::kGrantMs * 1000;

}  // namespace

ReadGrants::ReadGrants(Clock& clock, Scheduler& scheduler, ClusterMember& member, Shard& shard)
    : clock_(clock),
      scheduler_(scheduler),
      member_(member),
      shard_(shard),
      expiry_(scheduler.MakeTimer([this] { Expire(); })) {}

void ReadGrants::OnRequest(NodeId from, const ShardMessage& request, bool may_grant) {
  if (epoch_ != member_.led_epoch() && !acks_.has_readers()) {
    epoch_ = member_.led_epoch();
    readers_.clear();
  }
  if (request.shards.size() != 1 || request.shards.front().epoch != epoch_) return;
  const ShardEntry& asked = request.shards.front();
  Reader& reader = readers_[request.run];
  if (request.round <= reader.round) return;
  reader.node = from;
  reader.incarnation = asked.incarnation;
  reader.round = request.round;
  reader.last_contact_us = clock_.BootUs();
  if (!asked.yes)
    reader.until_us = 0;
  else if (may_grant && member_.Serves() && shard_.newest().epoch == epoch_)
    Grant(request.run, reader);
  Expire();
}

uint64_t ReadGrants::ConfirmedBy(const Reader& reader) const {
  if (epoch_ != member_.led_epoch()) return 0;
  return member_.replicas().ConfirmedBy(reader.node, reader.incarnation);
}

// A read lease runs from when the replica was last caught up. A replica that keeps renewing but
// acknowledges nothing therefore delays replies no longer than a dead replica would.
void ReadGrants::Grant(uint64_t run, Reader& reader) {
  const int64_t now_us = reader.last_contact_us;
  const uint64_t newest = shard_.newest().sequence;
  const uint64_t confirmed = ConfirmedBy(reader);
  if (confirmed == 0) return;
  if (confirmed >= reader.target) {
    reader.caught_up_us = confirmed >= newest ? now_us : reader.target_us;
    reader.target = newest;
    reader.target_us = now_us;
  }
  const int64_t until_us =
      std::min(reader.caught_up_us + kGrantMs * 1000, member_.lease().UntilUs(member_.shard()));
  const TimeMs span_ms = (until_us - now_us) / 1000;
  if (span_ms <= 0) return;
  // No log record may be open while a read lease is granted.
  DCHECK(span_ms <= kGrantMs && shard_.last_change() <= newest);
  reader.until_us = std::max(reader.until_us, until_us);
  reader.is_recalled = false;
  if (!acks_.has_readers()) acks_.set_read_index(newest);
  Send(run, reader, span_ms);
}

/// Grants a read lease to a replica, or recalls it if `span_ms` is 0.
void ReadGrants::Send(uint64_t run, const Reader& reader, TimeMs span_ms) {
  ShardMessage grant{.run = run, .round = reader.round, .version = member_.topology()->version};
  grant.shards.push_back({.id = ShardOfEpoch(epoch_),
                          .epoch = epoch_,
                          .span_ms = span_ms,
                          .yes = span_ms > 0,
                          .incarnation = reader.incarnation,
                          .last_sequence = acks_.read_index()});
  member_.Post(reader.node, NodeMessageKind::kReadGranted, EncodeShardPayload(grant));
}

bool ReadGrants::Recall() {
  for (auto& [run, reader] : readers_)
    if (reader.until_us != 0 && !std::exchange(reader.is_recalled, true)) Send(run, reader, 0);
  return !acks_.has_readers();
}

void ReadGrants::Advance() {
  if (!acks_.has_readers()) return;
  uint64_t index = ReplicaAcks::kNoReaders;
  for (const auto& [run, reader] : readers_)
    if (reader.until_us != 0) index = std::min(index, ConfirmedBy(reader));
  // A new lease holder may lag behind the read index, but serves no reads until it catches up.
  acks_.set_read_index(std::max(index, acks_.read_index()));
}

/// Removes expired read leases, and resumes the work that was waiting for them.
void ReadGrants::Expire() {
  const int64_t now_us = clock_.BootUs();
  const int64_t early_us = InjectBug(Bug::kDropsReaderEarly) ? kGrantMs * 1000 / 2 : 0;
  int64_t next_us = INT64_MAX;
  for (auto& [run, reader] : readers_) {
    if (reader.until_us - early_us > now_us) {
      next_us = std::min(next_us, reader.until_us - early_us);
    } else {
      reader.until_us = 0;
      if (std::exchange(reader.is_recalled, false)) member_.Consider();
    }
  }
  std::erase_if(readers_, [now_us](const auto& each) {
    return now_us - each.second.last_contact_us > kForgetReaderUs;
  });
  if (next_us != INT64_MAX) expiry_->Start((next_us - now_us) / 1000 + 1);
  const uint64_t before = acks_.read_index();
  Advance();
  member_.lease().set_has_readers(acks_.has_readers());
  if (acks_.read_index() != before) scheduler_.RequestIteration();
}

}  // namespace cloakroom
