#include "redis_compat/server/assembly.h"

#include <utility>

#include "redis_compat/cluster/cluster_node.h"
#include "redis_compat/connections/listening/server_tls.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/server/server_setup.h"
#include "store/cluster/topology/vote_file.h"
#include "store/persistence/persistence.h"
#include "store/replication/replication.h"
#include "store/shard/shard.h"

namespace cloakroom {

Assembly::Assembly() = default;
Assembly::~Assembly() = default;

Result<std::unique_ptr<Assembly>> Assembly::Make(const ServerEnv& env, ServerSetup&& setup,
                                                 const Registry& registry, Directory directory) {
  // This reference to the settings is valid only until the server is constructed.
  const Settings& settings = setup.config.settings();
  std::unique_ptr<Assembly> self(new Assembly);
  // The backlog starts disabled. Replication sets its size.
  self->shard_ = std::make_unique<Shard>(
      env.clock, env.random,
      Shard::Options{.databases = settings.databases, .backlog_bytes_max = 0});
  if (env.disk == nullptr) {
    self->shard_->BeginState();
    self->server_ =
        Server::Make(env, std::move(setup), registry, *self->shard_, nullptr, nullptr, nullptr);
    return self;
  }
  Disk& disk = *env.disk;
  Persistence::Options kept = settings.persistence;
  kept.until = directory.until;
  kept.first = std::move(directory.first);
  self->persistence_ = std::make_unique<Persistence>(env.clock, env.random, env.scheduler, disk,
                                                     *self->shard_, std::move(kept));
  self->persistence_->SetClaim(std::move(directory.claim));
  // An idle disk is probed only if other nodes or a monitor can act on the result.
  if (settings.cluster.enabled)
    self->persistence_->disk_watch().set_probing(DiskWatch::Probing::kAlways);
  else if (settings.admin_port != 0 || !settings.admin_socket.empty())
    self->persistence_->disk_watch().set_probing(DiskWatch::Probing::kWithLog);
  Network* to_primary = env.tls == nullptr ? &env.network : &env.tls->to_primary();
  if (settings.cluster.enabled) {
    TRY(self->cluster_, ClusterNode::Start({env.clock, env.scheduler, env.network, disk, env.random,
                                            env.process, *env.side_loop},
                                           settings, directory.stamp));
    to_primary = &self->cluster_->network();
  } else if (const auto vote = VoteFile::Peek(disk, settings.persistence.directory);
             vote && *vote && (*vote)->cluster != kNoCluster) {
    return Fail(
        Code::kInvalid,
        "{} has the data of a node of cluster {:016x}, and cluster-enabled is no. Set it to "
        "yes, or remove topology.0 and topology.1 to serve this data without the cluster",
        settings.persistence.directory, (*vote)->cluster);
  }
  self->replication_ = std::make_unique<Replication>(
      Replication::Env{env.clock, env.random, env.scheduler, *to_primary, &disk}, *self->shard_,
      self->persistence_.get(), Replication::Options{});
  self->server_ =
      Server::Make(env, std::move(setup), registry, *self->shard_, self->persistence_.get(),
                   self->replication_.get(), self->cluster_.get());
  return self;
}

}  // namespace cloakroom
