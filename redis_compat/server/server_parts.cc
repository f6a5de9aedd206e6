#include "redis_compat/server/server_parts.h"

#include <cstdint>
#include <memory>
#include <utility>

#include "redis_compat/acl/permission.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/events/latency.h"
#include "redis_compat/migrate/aof_loader.h"
#include "redis_compat/tracking/tracking.h"
#include "store/base/log.h"
#include "store/env/process_id.h"
#include "store/persistence/persistence_options.h"

namespace cloakroom {

ServerParts::ServerParts(const ServerEnv& its_env, ServerSetup&& setup, const Registry& registry,
                         Shard& its_shard, Persistence* its_persistence,
                         Replication* its_replication, ClusterNode* its_cluster,
                         const Events& events)
    : env(its_env),
      directory(std::move(setup.directory)),
      run_id(RandomProcessId(env.random)),
      shard(its_shard),
      persistence(its_persistence),
      replication(its_replication),
      cluster(its_cluster),
      give_up(events.failed),
      jobs([this](await::Job job) { iteration.waiters().Wake(job); }),
      options(env, std::move(setup.config), std::move(setup.config_file),
              {users, listeners, role, jobs, cluster},
              [this] {
                ApplyOptions();
                login_key.EnsureKey();
              }),
      dispatcher(registry, shard, control, env.clock, env.random),
      meter(env.clock, &dispatcher.meter().latency_events()),
      iteration(dispatcher, meter, env.scheduler, control, settings(),
                [this](Connection& connection) {
                  saves.Forget(connection);
                  if (connection.route != nullptr) forwarding->Leave(connection);
                  clients.Destroy(connection);
                }),
      users(env, control, dispatcher, options.config(), directory, [this] { role.ApplyOptions(); }),
      clients(env, iteration, dispatcher, settings(), users.accounts(), replication),
      listeners(env.network,
                [this](StreamPtr stream, TlsMode tls_mode, bool cluster_aware) {
                  meter.Wake();
                  clients.Accept(std::move(stream), tls_mode, cluster_aware);
                }),
      housekeeping_timer(env.scheduler.MakeTimer(events.housekeep)),
      memory_return(env.clock, env.scheduler, env.process, meter),
      upkeep(env.clock, meter),
      sweeper(env.clock, env.scheduler, shard, meter, upkeep),
      saves(env, settings(), directory, shard, persistence, iteration, jobs),
      login_key(env, shard, dispatcher, persistence),
      role(env,
           {options.config(), options.file(), dispatcher, iteration, clients, users.accounts(),
            replication, cluster},
           run_id, give_up),
      stop(env.clock, clients, persistence,
           [this] {
             role.Stop();
             if (cluster != nullptr) cluster->StopWriting();
           }),
      process(env,
              {settings(), dispatcher, iteration, meter, clients, users.accounts().log(), saves,
               stop, persistence, replication, cluster},
              {run_id, std::move(setup.executable), options.file(), setup.supervisor}, events.stop),
      warnings(env, {settings(), dispatcher, users.accounts(), users.required_password(), control,
                     iteration.counters(), role.copy_out(), process, persistence, cluster}),
      control{options, users, clients, saves, role, role.copy_out(), process, jobs, slow_log} {}

void ServerParts::Connect() {
  control.warnings = &warnings;
  if (env.audit_file != nullptr) dispatcher.services().audit().Open(*env.audit_file);
  options.config().RecordDirectory(directory);
  ApplyOptions();
  shard.BeginIteration();
  dispatcher.services().pubsub().set_may_receive(MayWatchMessage);
  if (persistence != nullptr) WirePersistence();
}

void ServerParts::WirePersistence() {
  persistence->SetEvents({.changed = [this] { env.scheduler.RequestIteration(); },
                          .job_done = [this] { OnSnapshotEnded(); },
                          .failed = give_up});
  persistence->SetCommandImport([this](const FirstState& first) {
    return std::make_unique<AofLoader>(
        *env.disk, shard, dispatcher,
        AofLoader::Options{.path = first.commands,
                           .skip_other_types = first.skip_other_types,
                           .refuse_torn_end = options.Get("aof-load-truncated") == "no"});
  });
  if (replication == nullptr) return;
  absent_replicas = std::make_unique<AbsentReplicas>(env.clock, *replication, cluster);
  persistence->SetReplicaCheck(
      [this](uint64_t sequence) { return absent_replicas->MayLack(sequence); });
}

/// Called when a snapshot or a backup has ended.
void ServerParts::OnSnapshotEnded() {
  saves.OnSnapshotEnded();
  // WAITAOF may be waiting for the local disk.
  iteration.waiters().Wake(await::Event::kAcknowledged);
  sweeper.SweepSoon();  // free the entries that were retained for the snapshot
  login_key.EnsureKey();
}

void ServerParts::ApplyOptions() {
  const Settings& now = settings();
  SetLogLevel(now.log_level);
  CompactLimits& limits = shard.keys().compact_limits();
  limits.hash_entries_max = now.hash_compact_entries_max;
  limits.hash_value_bytes_max = now.hash_compact_value_bytes_max;
  limits.set_intset_entries_max = now.set_intset_entries_max;
  limits.sorted_entries_max = now.sorted_compact_entries_max;
  limits.sorted_member_bytes_max = now.sorted_compact_member_bytes_max;
  env.scheduler.SetPollPause(now.poll_pause_us);
  if (persistence != nullptr) persistence->SetOptions(now.persistence);
  role.ApplyOptions();
  users.accounts().log().set_items_max(now.denials_logged_max);
  dispatcher.services().key_events().set_classes(now.event_classes);
  dispatcher.services().tracking().set_keys_max(now.tracked_keys_max);
  dispatcher.meter().latency_events().set_threshold_ms(now.latency_threshold_ms);
  slow_log.SetOptions({now.slow_log_threshold_us, now.slow_log_entries_max});
  process.ApplyMemoryOptions();
}

}  // namespace cloakroom
