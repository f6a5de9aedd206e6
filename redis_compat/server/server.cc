#include "redis_compat/server/server.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "redis_compat/connections/connection.h"
#include "redis_compat/dispatch/shard_forecast.h"
#include "redis_compat/events/key_events.h"
#include "redis_compat/forwarding/forwarding.h"
#include "redis_compat/server/cluster_hooks.h"
#include "redis_compat/server/graceful_shutdown.h"
#include "redis_compat/server/replica_script_limit.h"
#include "redis_compat/server/server_parts.h"
#include "redis_compat/server/server_setup.h"
#include "redis_compat/server/server_startup.h"
#include "redis_compat/tracking/tracking.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/base/wipe_stack.h"
#include "store/cluster/rows/shard_rows.h"
#include "store/cluster/rpc/script_catch_up.h"
#include "store/keyspace/restore_mark.h"

namespace cloakroom {
namespace {

constexpr TimeMs kHousekeepingMs = 100;

/// Runs the components in each event-loop iteration and between iterations, until the shutdown.
class ServerImpl final : public Server {
 public:
  ServerImpl(const ServerEnv& env, ServerSetup&& setup, const Registry& registry, Shard& shard,
             Persistence* persistence, Replication* replication, ClusterNode* cluster);
  ~ServerImpl() override;
  ServerImpl(const ServerImpl&) = delete;
  ServerImpl& operator=(const ServerImpl&) = delete;

  [[nodiscard]] Result<void> Start() override { return startup_.Start(); }
  void OnReady(std::function<void()> ready) override { startup_.OnReady(std::move(ready)); }
  void OnFailed(std::function<void(const Error& error)> failed) override {
    failed_ = std::move(failed);
  }
  void Stop() override;
  void SaveAndStop() override;
  void OnStopped(std::function<void()> stopped) override {
    parts_.stop.OnStopped(std::move(stopped));
  }
  void JoinCluster(ClusterControl& cluster, Forwarding::Open open) override {
    hooks_.JoinCluster(cluster, std::move(open));
  }
  void PrimaryChanged(bool is_here) override { hooks_.PrimaryChanged(is_here); }
  void AcceptForwarded(StreamPtr stream, std::string_view greeting) override {
    hooks_.AcceptForwarded(std::move(stream), greeting);
  }
  [[nodiscard]] ServerControl& control() override { return parts_.control; }
  [[nodiscard]] const Settings& settings() const override { return parts_.settings(); }
  [[nodiscard]] Dispatcher& dispatcher() override { return parts_.dispatcher; }
  [[nodiscard]] Iteration& iteration() override { return parts_.iteration; }
  [[nodiscard]] const Clients& clients() const override { return parts_.clients; }
  [[nodiscard]] const Listeners& listeners() const override { return parts_.listeners; }
  [[nodiscard]] Forwarding* forwarding() override { return parts_.forwarding.get(); }
  [[nodiscard]] StandaloneRole* standalone() override { return parts_.role.standalone(); }

 private:
  void GiveUp(const Error& error);
  bool RunIteration();
  bool RunBusyIteration();
  [[nodiscard]] bool DefersUpkeep() const;
  bool RunUpkeep(uint32_t executed);
  bool StepRows();
  void Sweep(bool served);
  void Housekeep();

  ServerParts parts_;  // held by value, so that an iteration reaches each component directly
  ClusterHooks hooks_{parts_};
  ServerStartup startup_{parts_};
  ReplicaScriptLimit script_limit_{parts_};
  ScriptCatchUp catch_up_{parts_.dispatcher.services().rpc()};

  std::function<void(const Error& error)> failed_;
  uint64_t synced_ = 0;  // the newest record on disk, as of the last iteration
  // The number of requests in the previous iteration, if that iteration deferred its background
  // work.
  uint32_t executed_before_ = 0;
  bool is_partial_ = false;  // whether a restore was incomplete at the last iteration
  bool has_failed_ = false;
  // Set if SaveAndStop() was called while a slow script was running.
  bool stops_after_script_ = false;
};

ServerImpl::ServerImpl(const ServerEnv& env, ServerSetup&& setup, const Registry& registry,
                       Shard& shard, Persistence* persistence, Replication* replication,
                       ClusterNode* cluster)
    : parts_(env, std::move(setup), registry, shard, persistence, replication, cluster,
             {.housekeep = [this] { Housekeep(); },
              .stop = [this] { Stop(); },
              .failed = [this](const Error& error) { GiveUp(error); }}) {
  parts_.Connect();
  if (parts_.cluster != nullptr) hooks_.Attach();
  parts_.iteration.replies().SetBeforeSending([this] { parts_.role.SendRecords(); });
  parts_.env.scheduler.SetIteration([this] { return RunIteration(); });
  parts_.housekeeping_timer->Start(kHousekeepingMs);
}

ServerImpl::~ServerImpl() {
  parts_.env.scheduler.SetIteration({});
  parts_.listeners.Close();
}

/// Stops serving, because the data cannot be loaded or persisted.
void ServerImpl::GiveUp(const Error& error) {
  if (std::exchange(has_failed_, true)) return;
  parts_.iteration.StopExecuting();
  if (failed_) failed_(error);
}

// Event-loop iterations, and the work between them

bool ServerImpl::RunIteration() {
  if (has_failed_) return false;
  if (parts_.dispatcher.busy()) [[unlikely]]
    return RunBusyIteration();
  script_limit_.Reset();
  const bool awaits_lease = parts_.cluster != nullptr && !parts_.cluster->BeginIteration();
  const bool pauses = !parts_.saves.backups()->BeginIteration() || awaits_lease;
  const bool catches_up =
      catch_up_.PausesCommands([this] { return parts_.cluster->HasLaggingReplica(); });
  parts_.iteration.SetPauses(pauses || catches_up);
  if (parts_.forwarding != nullptr) parts_.forwarding->BeginIteration();
  // During a handover, the old primary keeps sending replies briefly after it stops executing
  // commands. Once its lease ends, close the clients that it could not answer.
  if (parts_.cluster != nullptr && !parts_.forwarding->is_here())
    parts_.iteration.replies().CloseUnanswered();
  KeyEvents& events = parts_.dispatcher.services().key_events();
  events.UpdateSessionChannels();
  if (parts_.shard.following()) {
    const bool has_requests = !parts_.iteration.queues().Empty(Connection::Queue::kFresh);
    if (has_requests && parts_.replication != nullptr && !pauses)
      parts_.replication->ApplyArrived();
    parts_.role.RecordLag();
  }
  bool more = parts_.iteration.Run() || catches_up;
  if (pauses) [[unlikely]]
    return false;  // the cluster or the backup requests the next iteration
  if (parts_.forwarding != nullptr && parts_.forwarding->EndIteration()) more = true;
  if (parts_.dispatcher.busy()) [[unlikely]]
    return true;  // the remaining steps could change data while a script is running
  if (!more && DefersUpkeep()) {
    executed_before_ = parts_.iteration.executed();
    static_cast<void>(parts_.role.Step());  // replicate in parallel with the local log write
    return true;
  }
  parts_.process.WatchMemory();
  const uint32_t executed = std::exchange(executed_before_, 0) + parts_.iteration.executed();
  if (parts_.persistence != nullptr && parts_.persistence->loading()) {
    if (!parts_.stop.began() && startup_.LoadSlice()) more = true;
  } else if (parts_.stop.stage() != GracefulShutdown::Stage::kEndingLog) {
    if (RunUpkeep(executed)) more = true;
  }
  events.UpdateSessionChannels();  // other shards' logins arrive between iterations
  if (parts_.dispatcher.services().tracking().Step()) more = true;
  if (parts_.iteration.replies().pushed_late()) more = true;
  if (parts_.stop.began()) [[unlikely]] {
    parts_.stop.Advance();
    more = false;
  }
  parts_.meter.IterationEnded(executed, more);
  return more;
}

/// Whether replies are waiting for a log write, which usually completes before the next
/// iteration. That iteration sends them and then does the upkeep for both. The two iterations
/// share one time limit and are measured as one.
bool ServerImpl::DefersUpkeep() const {
  return parts_.iteration.executed() > 0 && executed_before_ == 0 && !parts_.stop.began() &&
         !parts_.shard.loading() && parts_.shard.durability().promised() == AckLevel::kOs &&
         parts_.shard.Reached(AckLevel::kOs) < parts_.shard.last_change();
}

/// Runs the background work after an iteration's commands, which may append to the log. Returns
/// whether more work is ready.
bool ServerImpl::RunUpkeep(uint32_t executed) {
  const bool served = executed > 0;
  bool more = StepRows();
  Sweep(served);
  if (parts_.sweeper.more()) more = true;
  if (parts_.persistence != nullptr &&
      parts_.upkeep.Run(served, [this] { return parts_.persistence->Step(); }))
    more = true;
  if (parts_.saves.Step(parts_.upkeep, served)) more = true;
  if (const uint64_t synced = parts_.shard.Reached(AckLevel::kDisk); synced != synced_) {
    synced_ = synced;
    // WAITAOF may be waiting for the local disk.
    parts_.iteration.waiters().Wake(await::Event::kAcknowledged);
  }
  if (parts_.cluster != nullptr &&
      parts_.cluster->EndIteration(parts_.upkeep.LimitUs(parts_.env.clock.MonotonicUs(), served, 2),
                                   executed))
    more = true;
  if (parts_.cluster != nullptr)
    parts_.dispatcher.executor().forecast().Tell(
        parts_.shard.steady(), [this](NodeId to, std::string_view payload) {
          parts_.cluster->Post(to, NodeMessageKind::kForecast, payload);
        });
  parts_.shard.EndIteration();  // the background work may have appended to the log
  if (parts_.role.Step()) more = true;
  return more;
}

/// Exchanges row requests with other shards, and resumes the clients that were waiting for them.
/// Returns whether more work is ready.
bool ServerImpl::StepRows() {
  ShardRows& rows = parts_.dispatcher.services().rows();
  // Do not resolve outbox entries or locks during a restore, because the data that decides them may
  // not have arrived yet.
  const bool is_partial =
      RestoreMark::Of(parts_.shard.keys()).is_partial() && !InjectBug(Bug::kRestoreSettlesEarly);
  const bool has_changed = std::exchange(is_partial_, is_partial) != is_partial;
  if (has_changed) parts_.iteration.waiters().WakeAll();
  if (parts_.cluster == nullptr)
    rows.SetServing(!is_partial && !parts_.shard.following() && !parts_.shard.loading());
  else if (is_partial || has_changed)
    rows.SetServing(!is_partial && parts_.forwarding->is_here());
  if (!rows.Step(!is_partial && parts_.clients.paused() == PauseMode::kOff)) [[likely]]
    return false;
  for (const uint64_t client : std::exchange(parts_.dispatcher.services().rpc().woken, {}))
    parts_.iteration.waiters().Wake(await::RemoteCall{client});
  return true;
}

/// Sweeps expired entries, except while clients are paused or a full sync has left the data
/// incomplete.
void ServerImpl::Sweep(bool served) {
  if (parts_.shard.loading() || parts_.clients.paused() != PauseMode::kOff) [[unlikely]]
    parts_.sweeper.Skip();
  else
    parts_.sweeper.Run(served);
}

/// Runs an iteration during a slow script. It only resumes the script and rejects commands.
bool ServerImpl::RunBusyIteration() {
  if (parts_.stop.began()) {  // only SHUTDOWN NOSAVE starts a shutdown during a script
    parts_.shard.AbandonRecord();
    parts_.stop.Advance();
    return false;
  }
  if (parts_.cluster != nullptr) parts_.cluster->BeginBusyIteration();
  if (parts_.shard.following()) script_limit_.Enforce(stops_after_script_);
  parts_.iteration.RunBusy();
  if (parts_.cluster != nullptr) catch_up_.OnBusyIteration();
  if (parts_.forwarding != nullptr) static_cast<void>(parts_.forwarding->EndIteration());
  if (!parts_.dispatcher.busy() && std::exchange(stops_after_script_, false)) SaveAndStop();
  return true;
}

void ServerImpl::Housekeep() {
  parts_.meter.Wake();
  parts_.housekeeping_timer->StartRound(kHousekeepingMs);
  parts_.dispatcher.services().audit().Flush();
  if (parts_.dispatcher.busy()) return;  // the shard's clock is frozen while a script runs
  const int64_t now_us = parts_.env.clock.MonotonicUs();
  parts_.shard.BeginIteration();
  parts_.iteration.replies().pool().DropUnused();
  parts_.process.Sample(now_us);
  parts_.shard.keys().MarkStablePages();
  if (parts_.persistence != nullptr && !parts_.stop.began()) parts_.persistence->Housekeep();
  // Disconnect the readers and subscribers that are stuck on this replica's hung disk, so that they
  // can use another node. Those that are stuck on a full disk can read here once they reconnect.
  if ((parts_.cluster != nullptr && !parts_.cluster->may_answer() &&
       parts_.persistence->disk_watch().is_hung()) ||
      parts_.shard.durability().IsOutOfSpace())
    parts_.iteration.replies().CloseHeld();
  parts_.role.Housekeep();
  if (parts_.absent_replicas != nullptr) parts_.absent_replicas->Update();
  parts_.clients.Housekeep();
  parts_.users.Housekeep(now_us);
  parts_.warnings.Housekeep();
  if (parts_.options.FollowCluster()) parts_.ApplyOptions();
  WipeStack();  // commands may have left copies of passwords on the stack
  parts_.memory_return.Begin(parts_.sweeper.more());
  parts_.stop.Advance();
  parts_.meter.AddUpkeep(now_us, parts_.env.clock.MonotonicUs());
  // The next iteration runs the sweep and destroys the closed clients.
  parts_.env.scheduler.RequestIteration();
}

// Server shutdown.

void ServerImpl::Stop() {
  if (parts_.stop.began()) return;
  Log(LogLevel::kNotice, "Stopping: sending the last replies");
  if (parts_.cluster != nullptr) parts_.cluster->Withdraw();
  parts_.listeners.Close();
  parts_.iteration.StopExecuting();
  parts_.clients.EndForwarded();
  // Nodes that do not know of the handover yet must be told that their requests were not executed.
  constexpr int64_t kLingerUs = 300'000;
  const bool lingers = parts_.cluster != nullptr && parts_.cluster->departure().has_handed_over();
  parts_.stop.Begin(int64_t{parts_.settings().shutdown_timeout_s} * 1'000'000,
                    lingers ? kLingerUs : 0);
  parts_.env.scheduler.RequestIteration();
}

void ServerImpl::SaveAndStop() {
  if (parts_.dispatcher.busy()) {
    stops_after_script_ = true;
    return;
  }
  const TimeMs limit_ms = TimeMs{parts_.settings().shutdown_timeout_s} * 1000;
  if (parts_.cluster != nullptr &&
      parts_.cluster->LeaveBeforeStop(limit_ms, [this] { SaveAndStop(); }))
    return;
  if (const auto begun = parts_.process.Shutdown(ShutdownSave::kAsConfigured, false); !begun)
    Log(LogLevel::kWarning, "Shutdown failed, so the server keeps running: {}",
        begun.error().message);
}

}  // namespace

std::unique_ptr<Server> Server::Make(const ServerEnv& env, ServerSetup&& setup,
                                     const Registry& registry, Shard& shard,
                                     Persistence* persistence, Replication* replication,
                                     ClusterNode* cluster) {
  return std::make_unique<ServerImpl>(env, std::move(setup), registry, shard, persistence,
                                      replication, cluster);
}

}  // namespace cloakroom
