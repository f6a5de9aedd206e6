#include "redis_compat/jobs/backup/backups.h"

#include "store/base/text/matched_replies.h"

namespace cloakroom {
namespace {

// The length of a backup path is limited because every request carries the path.
constexpr size_t kBackupPathMax = 4096;

}  // namespace

Backups::Backups(BackupContext context) : context_(std::move(context)) {
  context_.send = [this](NodeId to, BackupMessage message) {
    if (context_.cluster == nullptr || to == context_.cluster->self())
      Enqueue(to, std::move(message));
    else
      post_(to, EncodeBackupMessage(message));
  };
}

void Backups::JoinCluster(const ClusterControl& cluster, std::function<bool()> log_claims,
                          Post post) {
  context_.cluster = &cluster;
  context_.log_claims = std::move(log_claims);
  post_ = std::move(post);
}

void Backups::OnMessage(NodeId from, std::string_view payload) {
  if (auto message = DecodeBackupMessage(payload)) Enqueue(from, *std::move(message));
}

void Backups::Enqueue(NodeId from, BackupMessage message) {
  inbox_.emplace_back(from, std::move(message));
  context_.env.scheduler.RequestIteration();
}

// Handles the queued messages, including those that this node sends to itself along the way. A
// standalone server therefore never has to pause for a backup.
void Backups::Dispatch() {
  while (!inbox_.empty()) {
    for (const auto& [from, message] : std::exchange(inbox_, {})) {
      if (message.status == BackupMessage::Status::kRequest)
        source_.OnRequest(from, message);
      else
        for (auto& [client, coordinator] : coordinators_) coordinator.OnReply(from, message);
    }
  }
  source_.Expire();
  for (auto& [client, coordinator] : coordinators_) coordinator.Tick();
}

void Backups::Forget(uint64_t client) {
  if (auto entry = coordinators_.extract(client)) entry.mapped().Abort("its client disconnected");
}

size_t Backups::BufferBytes() const {
  size_t bytes = source_.MemoryBytes();
  for (const auto& [client, coordinator] : coordinators_) bytes += coordinator.MemoryBytes();
  return bytes;
}

Result<JobId> Backups::Begin(uint64_t client, std::optional<std::string> file) {
  if (file && file->size() > kBackupPathMax)
    return Fail(Code::kInvalid, "a path has at most {} bytes", kBackupPathMax);
  Forget(client);
  context_.env.scheduler.RequestIteration();
  return coordinators_.try_emplace(client, context_, client, std::move(file)).first->second.job();
}

Result<const BackupChunk*> Backups::Read(uint64_t client, uint64_t number) {
  const auto found = coordinators_.find(client);
  if (found == coordinators_.end())
    return Fail(Code::kInvalid, "SNAPSHOT READ without SNAPSHOT BEGIN");
  return found->second.Read(number);
}

}  // namespace cloakroom
