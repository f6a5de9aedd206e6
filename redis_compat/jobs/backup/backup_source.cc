#include "redis_compat/jobs/backup/backup_source.h"

#include <algorithm>
#include <utility>

#include "redis_compat/command/cluster/backup_state.h"
#include "store/base/inject_bug.h"
#include "store/op/op_databases.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

BackupCounts CountOwnEntries(const Keyspace& keys, TimeMs now) {
  uint64_t plain = 0;
  keys.ForEachDatabase([&](uint32_t db) { plain += keys.OwnSize(db); });
  return {plain, keys.sessions().OwnCountsOf(nullptr, now).live, keys.OwnSize(kUsersDb),
          keys.OwnSize(kFriendsDb)};
}

BackupMessage SourceReply(BackupMessage::Status status, std::string text = {}) {
  return {.status = status, .text = std::move(text)};
}

}  // namespace

BackupSource::BackupSource(const BackupContext& context)
    : context_(context), pause_timer_(context.env.scheduler.MakeTimer([this] { Release(); })) {}

void BackupSource::OnRequest(NodeId from, const BackupMessage& request) {
  // Ignore a request from a removed node, because no reply could reach it.
  if (context_.topology() != nullptr && context_.topology()->Find(from) == nullptr) return;
  std::optional<BackupMessage> reply = Answer(request);
  if (request.id == id_) {
    coordinator_ = from;
    last_contact_us_ = context_.NowUs();
  }
  if (!reply) return;
  reply->id = request.id;
  reply->operation = request.operation;
  context_.send(from, *std::move(reply));
}

std::optional<BackupMessage> BackupSource::Answer(const BackupMessage& request) {
  const bool is_current = !idle() && request.id == id_;
  if (request.operation == Operation::kRelease) {
    if (is_current) Release();
    return std::nullopt;
  }
  if (request.operation < Operation::kPause && request.id != id_) return Prepare(request);
  if (!is_current)
    return SourceReply(Status::kLost, request.operation == Operation::kCapture
                                          ? fmt::format("its pause of {} ms expired", kPauseMaxMs)
                                          : "it has restarted, or lost contact with this node");
  const auto& outcome = snapshot_->outcome();
  if (outcome && !*outcome)
    return SourceReply(state_ < State::kCaptured ? Status::kLost : Status::kFailed,
                       outcome->error().message);
  if (request.operation < Operation::kPause) return SourceReply(Status::kOk);
  if (request.operation == Operation::kPause) return Pause(request);
  if (request.operation == Operation::kCapture) return Capture(request);
  if (state_ < State::kCaptured) return SourceReply(Status::kLost, "it has no snapshot");
  state_ = State::kDelivering;
  if (request.operation == Operation::kRead) return Read(request);
  return SourceReply(writes_file() && outcome ? Status::kComplete : Status::kWait);
}

/// Returns a refusal if this node cannot take part in the backup. It must hold the lease to have
/// every acknowledged write, and must have the coordinator's topology to agree on who owns each
/// slot.
std::optional<BackupMessage> BackupSource::Refusal(const BackupMessage& request) const {
  const Status status = request.operation < Operation::kPause ? Status::kWait : Status::kLost;
  if (context_.cluster != nullptr && !context_.cluster->serves())
    return SourceReply(status, "it does not hold the lease");
  if (context_.version() != request.version && !InjectBug(Bug::kBackupMixesTopologies))
    return SourceReply(status, "the topology has changed");
  if (context_.shard.loading()) return SourceReply(Status::kFailed, "it is loading its data");
  if (const Result<void> has_data = CheckHasData(context_.shard, context_.cluster); !has_data)
    return SourceReply(Status::kFailed, has_data.error().code == Code::kLoading
                                            ? "a restore is running"
                                            : has_data.error().message);
  return std::nullopt;
}

BackupMessage BackupSource::Prepare(const BackupMessage& request) {
  if (!idle()) return SourceReply(Status::kTaken, "another backup is running");
  if (auto refusal = Refusal(request)) return *std::move(refusal);
  const Persistence* const persistence = context_.persistence;
  if (context_.shard.has_interruptible_capture() ||
      (persistence != nullptr && (persistence->captures() || persistence->status().saving_backup)))
    return SourceReply(Status::kBusy, "it is saving or sending another snapshot");
  Result<std::string> path;
  if (request.operation == Operation::kPrepareFile) {
    if (persistence == nullptr) return SourceReply(Status::kFailed, "there is no disk");
    path = context_.prepare_file(request.text);
    if (!path) return SourceReply(Status::kFailed, path.error().message);
  }
  snapshot_.emplace(context_, *std::move(path));
  id_ = request.id;
  state_ = State::kPrepared;
  return SourceReply(Status::kOk);
}

BackupMessage BackupSource::Pause(const BackupMessage& request) {
  if (state_ == State::kPrepared) {
    if (auto refusal = Refusal(request)) return *std::move(refusal);
    if (context_.cluster != nullptr && !context_.log_claims())
      return SourceReply(Status::kLost, "it is migrating slots");
    state_ = State::kPaused;
    pause_timer_->Start(kPauseMaxMs);
  }
  return {.status = Status::kOk, .position = context_.shard.last_change()};
}

BackupMessage BackupSource::Capture(const BackupMessage& request) {
  if (state_ < State::kCaptured) {
    std::optional<BackupMessage> refusal = Refusal(request);
    // Timers may write during a pause, for example to end a session whose token was not delivered.
    if (!refusal && (!is_paused() || context_.shard.last_change() != request.position) &&
        !InjectBug(Bug::kBackupSkipsPause))
      refusal = SourceReply(Status::kLost, "its data changed during the pause");
    if (refusal) {
      Release();
      return *std::move(refusal);
    }
    snapshot_->Capture(id_);
    counts_ = CountOwnEntries(context_.shard.keys(), context_.shard.now());
    state_ = State::kCaptured;
    pause_timer_->Stop();
  }
  // No backup file is completed until every shard has opened its own. Primaries that share a
  // backup-dir therefore fail instead of replacing each other's file.
  if (snapshot_->is_opening()) return SourceReply(Status::kWait, "its backup-dir does not respond");
  return {.status = Status::kOk, .counts = counts_};
}

std::optional<BackupMessage> BackupSource::Read(const BackupMessage& request) {
  if (request.position == chunk_.position && !chunk_.text.empty()) return chunk_;
  if (request.position != chunk_.position + chunk_.text.size()) return std::nullopt;
  if (wanted_bytes_ > 0) return SourceReply(Status::kWait);
  wanted_bytes_ = std::min<uint64_t>(request.amount, SpillQueue::kReadAheadBytes);
  return std::nullopt;
}

bool BackupSource::Step() {
  if (state_ != State::kDelivering) return false;
  const bool more = snapshot_->Step();
  const auto& outcome = snapshot_->outcome();
  SpillQueue& unread = snapshot_->unread();
  if (wanted_bytes_ == 0 || (outcome ? !*outcome : unread.size() < wanted_bytes_) ||
      !unread.IsReady(wanted_bytes_))
    return more;
  const bool is_last = outcome && unread.size() <= wanted_bytes_;
  const uint64_t sent = chunk_.position + chunk_.text.size();
  chunk_ = {.id = id_,
            .operation = Operation::kRead,
            .status = is_last ? Status::kComplete : Status::kOk,
            .position = sent,
            .amount = is_last ? 100 : snapshot_->percent() * sent / (sent + unread.size()),
            .text = unread.Take(std::exchange(wanted_bytes_, 0))};
  context_.send(coordinator_, chunk_);
  return !is_last;
}

void BackupSource::Expire() {
  const int64_t limit_us = state_ == State::kDelivering ? kBackupTimeoutUs : kPauseTimeoutUs;
  if (!idle() && context_.NowUs() - last_contact_us_ > limit_us) Release();
}

void BackupSource::Release() {
  if (writes_file() && state_ >= State::kCaptured && snapshot_->outcome())
    context_.persistence->RecordBackupFile(snapshot_->path(), snapshot_->outcome()->has_value());
  pause_timer_->Stop();
  state_ = State::kIdle;
  snapshot_.reset();
  wanted_bytes_ = 0;
  chunk_ = {};
  chunk_.text.shrink_to_fit();
  context_.waiters.Wake(await::Event::kSaveEnded);
  context_.env.scheduler.RequestIteration();
}

}  // namespace cloakroom
