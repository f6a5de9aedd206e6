#include "redis_compat/jobs/backup/snapshots.h"

#include "store/cluster/topology/features.h"

namespace cloakroom {
namespace {

constexpr size_t kSnapshotPathMax = 4096;  // the path is sent in each request

}  // namespace

Snapshots::Snapshots(SnapshotContext context) : context_(std::move(context)) {
  context_.send = [this](NodeId to, SnapshotMessage message) {
    if (context_.cluster == nullptr || to == context_.cluster->self())
      Enqueue(to, std::move(message));
    else
      post_(to, EncodeSnapshotMessage(message));
  };
}

void Snapshots::JoinCluster(const ClusterControl& cluster, std::function<bool()> log_claims,
                            Post post) {
  context_.cluster = &cluster;
  context_.log_claims = std::move(log_claims);
  post_ = std::move(post);
}

void Snapshots::OnMessage(NodeId from, std::string_view payload) {
  if (auto message = DecodeSnapshotMessage(payload)) Enqueue(from, *std::move(message));
}

void Snapshots::Enqueue(NodeId from, SnapshotMessage message) {
  inbox_.emplace_back(from, std::move(message));
  context_.env.scheduler.RequestTurn();
}

// Also handles what this node sends to itself meanwhile. So a standalone server never pauses.
void Snapshots::Dispatch() {
  while (!inbox_.empty()) {
    for (const auto& [from, message] : std::exchange(inbox_, {})) {
      if (message.status == SnapshotMessage::Status::kRequest)
        source_.OnRequest(from, message);
      else
        for (auto& [client, coordinator] : coordinators_) coordinator.OnReply(from, message);
    }
  }
  source_.Expire();
  for (auto& [client, coordinator] : coordinators_) coordinator.Tick();
}

void Snapshots::Forget(uint64_t client) {
  if (auto entry = coordinators_.extract(client)) entry.mapped().Abort("its client disconnected");
}

size_t Snapshots::BufferBytes() const {
  size_t bytes = source_.MemoryBytes();
  for (const auto& [client, coordinator] : coordinators_) bytes += coordinator.MemoryBytes();
  return bytes;
}

Result<JobId> Snapshots::Begin(uint64_t client, std::optional<std::string> file) {
  TRY_VOID(CheckSupport(context_.topology(), Feature::kBackups, "A consistent backup needs"));
  if (file && file->size() > kSnapshotPathMax)
    return Fail(Code::kInvalid, "a path has at most {} bytes", kSnapshotPathMax);
  Forget(client);
  context_.env.scheduler.RequestTurn();
  return coordinators_.try_emplace(client, context_, client, std::move(file)).first->second.job();
}

Result<const SnapshotChunk*> Snapshots::Read(uint64_t client, uint64_t number) {
  const auto found = coordinators_.find(client);
  if (found == coordinators_.end())
    return Fail(Code::kInvalid, "SNAPSHOT READ without SNAPSHOT BEGIN");
  return found->second.Read(number);
}

}  // namespace cloakroom
