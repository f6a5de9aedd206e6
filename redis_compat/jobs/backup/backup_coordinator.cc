#include "redis_compat/jobs/backup/backup_coordinator.h"

#include <algorithm>
#include <utility>

#include "store/base/log.h"
#include "store/base/text/matched_replies.h"

namespace cloakroom {
namespace {

constexpr int64_t kCutTimeoutUs = 15'000'000;
constexpr int64_t kCutBackoffUs = 250'000;  // the retry delay, which random jitter may double
constexpr TimeMs kStoppedShardMs = 2000;
constexpr int64_t kAskAgainUs = 50'000;
constexpr int64_t kReadAgainUs = 1'000'000;
// Chunks are kept small because lease messages use the same connection.
constexpr size_t kChunkBytesMax = 128 << 10;
constexpr size_t kAllChunksBytes = 4 << 20;

}  // namespace

BackupCoordinator::BackupCoordinator(const BackupContext& context, uint64_t client,
                                     std::optional<std::string> file)
    : context_(context),
      client_(client),
      file_(std::move(file)),
      job_(context.jobs.Begin()),
      deadline_us_(context.NowUs() + kCutTimeoutUs) {}

void BackupCoordinator::Tick() {
  if (phase_ == Phase::kEnded) return;
  const int64_t now_us = context_.NowUs();
  const bool delivers = phase_ == Phase::kDeliver;
  if (now_us >= deadline_us_) {
    if (delivers) return Abort("the client has read nothing for repl-timeout");
    if (is_busy_) return End(Fail(Code::kVerbatim, "TRYAGAIN {}", obstacle_));
    // The `cluster backup` command matches this error text.
    return Abort(fmt::format("{}. {}", obstacle_, kNoConsistentCut));
  }
  if (phase_ == Phase::kBackoff && now_us >= attempt_us_) return BeginAttempt();
  if (phase_ == Phase::kPrepare && version_ != context_.version())
    return IsOverdue() ? Retry() : BeginAttempt();
  for (Source& source : sources_) {
    if (delivers && source.is_done) continue;
    if (now_us - source.last_contact_us > (delivers ? kBackupTimeoutUs : kPauseTimeoutUs)) {
      obstacle_ = Blame(source, source.node == kNoNode ? "it has no primary" : "no answer");
      is_busy_ = false;
      return delivers ? Abort(obstacle_) : Retry();
    }
    if (now_us - source.asked_us >= (delivers && !file_ ? kReadAgainUs : kAskAgainUs)) Ask(source);
  }
}

void BackupCoordinator::BeginAttempt() {
  ReleaseSources();
  info_ = {.id = context_.env.random.Next() | 1};
  if (phase_ == Phase::kBackoff) attempt_us_ = context_.NowUs();
  version_ = context_.version();
  if (context_.cluster == nullptr) {
    info_.snapshots.resize(1);
    sources_.resize(1);
  } else if (const Topology* const topology = context_.topology()) {
    if (topology->Find(context_.cluster->self()) != nullptr) ChooseSources(*topology);
  }
  if (sources_.empty()) return Abort("this node belongs to no cluster");
  Enter(Phase::kPrepare);
}

void BackupCoordinator::ChooseSources(const Topology& topology) {
  info_.cluster = topology.cluster;
  info_.settings = topology.settings;
  std::map<ShardId, NodeId> primaries;
  for (const TopologyShard& shard : topology.shards) {
    // Skip a drained shard that has been stopped. Include a shard that is receiving slots, because
    // it may own them already.
    const TimeMs since_contact_ms = context_.cluster->LastContact(shard.primary).since_contact_ms;
    const auto sends_here = [&](const TopologyShard& from) { return from.transfer.to == shard.id; };
    if ((since_contact_ms >= 0 && since_contact_ms < kStoppedShardMs) ||
        SlotsOwnedBy(topology, shard.id).any() || std::ranges::any_of(topology.shards, sends_here))
      primaries[shard.id] = shard.primary;
  }
  for (const auto& [shard, primary] : primaries) {
    const TopologyNode* const node = topology.Find(primary);
    info_.snapshots.push_back(
        {shard, node == nullptr ? "" : fmt::format("{}:{}", node->host, node->port)});
    sources_.push_back({.node = primary});
  }
}

void BackupCoordinator::Enter(Phase phase) {
  phase_ = phase;
  if (phase == Phase::kCapture) info_.wall_ms = context_.env.clock.WallMs();
  for (Source& source : sources_) {
    source.is_done = false;
    source.last_contact_us = context_.NowUs();
    Ask(source);
  }
  if (phase != Phase::kDeliver) return;
  deadline_us_ = file_ ? INT64_MAX : ReadDeadlineUs();
  if (!file_) context_.jobs.End(std::exchange(job_, kNoJob), Result<void>());
}

BackupMessage::Operation BackupCoordinator::OperationFor(const Source& source) const {
  if (phase_ == Phase::kPrepare) return file_ ? Operation::kPrepareFile : Operation::kPrepare;
  if (phase_ == Phase::kPause) return Operation::kPause;
  if (phase_ == Phase::kCapture) return Operation::kCapture;
  return file_ || !source.chunk.empty() ? Operation::kPoll : Operation::kRead;
}

void BackupCoordinator::Ask(Source& source) {
  source.asked_us = context_.NowUs();
  context_.send(source.node, {.id = info_.id,
                              .operation = OperationFor(source),
                              .version = version_,
                              .position = source.position,
                              .amount = std::min(kChunkBytesMax, kAllChunksBytes / sources_.size()),
                              .text = file_.value_or("")});
}

void BackupCoordinator::OnReply(NodeId from, const BackupMessage& reply) {
  const auto source = std::ranges::find(sources_, from, &Source::node);
  if (reply.id != info_.id || source == sources_.end() || reply.operation != OperationFor(*source))
    return;
  source->last_contact_us = context_.NowUs();
  if (phase_ == Phase::kDeliver) return OnDelivery(*source, reply);
  if (reply.status != Status::kOk) {
    // If a source has timed out while waiting for another one to pause, report the slow source.
    const bool is_victim = phase_ == Phase::kPause && source->is_done;
    obstacle_ = is_victim ? Blame(*std::ranges::find(sources_, false, &Source::is_done),
                                  "it did not pause in time")
                          : Blame(*source, reply.text);
    is_busy_ = reply.status == Status::kBusy || reply.status == Status::kTaken;
    if (reply.status == Status::kFailed) return Abort(obstacle_);
    if (reply.status >= Status::kTaken || (reply.status == Status::kWait && IsOverdue())) Retry();
    return;
  }
  if (std::exchange(source->is_done, true)) return;
  source->position = reply.position;
  info_.snapshots[static_cast<size_t>(source - sources_.begin())].counts = reply.counts;
  if (AllDone()) Enter(static_cast<Phase>(static_cast<int>(phase_) + 1));
}

void BackupCoordinator::OnDelivery(Source& source, const BackupMessage& reply) {
  if (source.is_done || reply.status == Status::kWait) return;
  if (reply.status > Status::kWait) return Abort(Blame(source, reply.text));
  if (reply.position != source.position) return;
  source.chunk = reply.text;
  source.position += reply.text.size();
  source.percent = reply.amount;
  source.is_done = reply.status == Status::kComplete;
  if (source.is_done)
    context_.send(source.node, {.id = info_.id, .operation = Operation::kRelease});
  if (file_ && AllDone()) return End({});
  context_.waiters.Wake(await::RemoteCall{client_});
}

// Reads the sources round-robin, because each keeps old values until its snapshot is read.
Result<const BackupChunk*> BackupCoordinator::Read(uint64_t number) {
  TRY_VOID(Result<void>(outcome_));
  if (phase_ == Phase::kEnded || number + 1 == chunks_read_) return &chunk_;
  if (number != chunks_read_ || phase_ != Phase::kDeliver)
    return Fail(Code::kInvalid, "the next chunk is {}", chunks_read_);
  uint64_t percent = 0;
  for (const Source& source : sources_) percent += source.percent;
  for (size_t step = 1; step <= sources_.size(); ++step) {
    const size_t index = (chunk_.snapshot + step) % sources_.size();
    Source& source = sources_[index];
    if (source.chunk.empty()) continue;
    chunk_ = {index, percent / sources_.size(), std::exchange(source.chunk, {})};
    ++chunks_read_;
    deadline_us_ = ReadDeadlineUs();
    if (!source.is_done) Ask(source);
    return &chunk_;
  }
  if (!AllDone()) {
    deadline_us_ = INT64_MAX;  // no timeout applies while the client waits for a source
    return nullptr;
  }
  End({});
  return &chunk_;
}

// Releases all sources, so that two coordinators cannot deadlock.
void BackupCoordinator::Retry() {
  ReleaseSources();
  phase_ = Phase::kBackoff;
  attempt_us_ = context_.NowUs() + kCutBackoffUs +
                static_cast<int64_t>(context_.env.random.Next() % kCutBackoffUs);
}

void BackupCoordinator::ReleaseSources() {
  for (const Source& source : std::exchange(sources_, {}))
    context_.send(source.node, {.id = info_.id, .operation = Operation::kRelease});
}

void BackupCoordinator::Abort(std::string_view reason) {
  if (phase_ == Phase::kEnded) return;
  const bool has_files = file_ && phase_ == Phase::kDeliver;
  End(Fail(Code::kUnavailable, "The backup failed: {}{}", reason,
           has_files ? ". Files of this name on other primaries are not a complete backup" : ""));
}

void BackupCoordinator::End(Result<void> outcome) {
  if (outcome)
    Log(LogLevel::kNotice, "Backup {:016x} of {} shards was {}", info_.id, sources_.size(),
        file_ ? "saved as " + *file_ : "sent to its client");
  else
    Log(LogLevel::kWarning, "{}", outcome.error().message);
  ReleaseSources();
  phase_ = Phase::kEnded;
  chunk_ = {};
  outcome_ = std::move(outcome);
  if (job_ != kNoJob) context_.jobs.End(std::exchange(job_, kNoJob), outcome_);
  context_.waiters.Wake(await::RemoteCall{client_});
}

bool BackupCoordinator::AllDone() const { return std::ranges::all_of(sources_, &Source::is_done); }

/// Whether the prepared sources have waited so long for the others that they should be released.
bool BackupCoordinator::IsOverdue() const {
  return phase_ == Phase::kPrepare && context_.NowUs() - attempt_us_ > kPauseTimeoutUs;
}

int64_t BackupCoordinator::ReadDeadlineUs() const {
  return context_.NowUs() + int64_t{context_.settings.replication_timeout_s} * 1'000'000;
}

std::string BackupCoordinator::Blame(const Source& source, std::string_view reason) const {
  if (context_.cluster == nullptr) return std::string(reason);
  const BackupInfo::Snapshot& snapshot =
      info_.snapshots[static_cast<size_t>(&source - sources_.data())];
  return fmt::format("shard {}{}{}: {}", snapshot.shard, snapshot.address.empty() ? "" : " at ",
                     snapshot.address, reason);
}

size_t BackupCoordinator::MemoryBytes() const {
  size_t bytes = chunk_.bytes.size();
  for (const Source& source : sources_) bytes += source.chunk.size();
  return bytes;
}

}  // namespace cloakroom
