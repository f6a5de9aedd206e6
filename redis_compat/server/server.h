#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "redis_compat/clients/client_pause.h"
#include "redis_compat/clients/clients.h"
#include "redis_compat/clients/failed_logins.h"
#include "redis_compat/clients/listeners.h"
#include "redis_compat/clients/loop_meter.h"
#include "redis_compat/clients/monitors.h"
#include "redis_compat/clients/peer_nodes.h"
#include "redis_compat/clients/server_env.h"
#include "redis_compat/clients/turn.h"
#include "redis_compat/clients/waiting_clients.h"
#include "redis_compat/cluster/cluster_node.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/config/config.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/forwarding/forwarding.h"
#include "redis_compat/jobs/backups.h"
#include "redis_compat/jobs/copy_out_jobs.h"
#include "redis_compat/jobs/dump_saves.h"
#include "redis_compat/jobs/dump_transfers.h"
#include "redis_compat/jobs/login_key_keeper.h"
#include "redis_compat/jobs/memory_meter.h"
#include "redis_compat/jobs/memory_return.h"
#include "redis_compat/jobs/redis_primary.h"
#include "redis_compat/jobs/sweeper.h"
#include "redis_compat/jobs/upkeep_slices.h"
#include "redis_compat/server/account_keeper.h"
#include "redis_compat/server/graceful_shutdown.h"
#include "redis_compat/server/metrics.h"
#include "redis_compat/server/slow_log.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"
#include "store/persistence/digest_job.h"
#include "store/persistence/persistence.h"
#include "store/replication/replication.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Serves one shard to clients. The jobs of a server are done by the classes that are its members.
/// The server connects them, gives each its part of a turn, and answers what commands ask of the
/// process.
class Server final : public ServerControl, private PublishObserver {
 public:
  struct Options {
    Config config;
    std::string config_file;  // an absolute path; empty: there is no such file
    std::string executable;   // an absolute path
    std::string directory;    // an absolute path, where relative paths of `config` begin
    /// The service manager, as INFO shows it. See Supervisor::name.
    std::string_view supervisor = "no";
  };
  /// `persistence` keeps the shard on disk. `replication` connects it with other nodes. Both are
  /// optional.
  /// `cluster` decides about the role of this server. nullptr: the server stands alone.
  Server(const ServerEnv& env, Options&& options, const Registry& registry, Shard& shard,
         Persistence* persistence = nullptr, Replication* replication = nullptr,
         ClusterNode* cluster = nullptr);
  ~Server() override;
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// Opens the listeners and begins to load the state from disk. A small state is loaded when this
  /// returns. A large one is loaded in the turns that follow, in which clients get the error
  /// LOADING.
  ///   errors  those of OpenListeners, and of Persistence
  [[nodiscard]] Result<void> Start();
  /// `ready` is called when the state is loaded, from Start or from a turn.
  void OnReady(std::function<void()> ready) { ready_ = std::move(ready); }
  /// `failed` is called when the state cannot be loaded, or the log cannot be synced. The owner
  /// must end the process. No more replies are sent.
  void OnFailed(std::function<void(const Error& error)> failed) { failed_ = std::move(failed); }

  /// Stops the server: it closes the listeners and executes no more requests. Clients have
  /// shutdown-timeout to take their last replies.
  void Stop();
  /// Saves an image if the options ask for one, then stops. If that fails, the server goes on. This
  /// is what SIGTERM does.
  void SaveAndStop();
  /// `stopped` is called when the server has stopped, from a turn or a timer.
  void OnStopped(std::function<void()> stopped) { stop_.OnStopped(std::move(stopped)); }

  // In a cluster; in server_cluster.cc. Not to be called during a turn.

  /// Makes this server a node of a cluster. Until PrimaryChanged is called, another node is taken
  /// for the primary. Called before Start.
  ///   open  opens a channel to the primary: see Forwarding
  ///   control  what commands ask of the cluster; outlives this object
  void JoinCluster(Forwarding::Open open, ClusterControl& control);
  /// Called when another node than before is the primary, or when there is none any more.
  ///   is_here  whether this node is the primary
  void PrimaryChanged(bool is_here);
  /// Called when ClusterControl has a new topology.
  void TopologyChanged();
  /// Accepts a channel that another node has opened for one of its clients.
  void AcceptForwarded(StreamPtr stream, std::string_view greeting);
  /// nullptr: this server is in no cluster.
  [[nodiscard]] Forwarding* forwarding() { return forwarding_.get(); }

  [[nodiscard]] const Settings& settings() const { return config_.settings(); }
  /// The number of connections of clients.
  [[nodiscard]] size_t connected() const { return clients_.size(); }
  [[nodiscard]] Turn& turn() { return turn_; }
  [[nodiscard]] Dispatcher& dispatcher() { return dispatcher_; }
  [[nodiscard]] const std::vector<ListenerPtr>& listeners() const { return listeners_; }

  // ServerControl. What is not defined here is in server_requests.cc, server_options.cc and
  // server_replication.cc.
  [[nodiscard]] std::optional<std::string> ConfigGet(std::string_view name) const override;
  void ConfigForEach(
      FunctionRef<void(std::string_view name, const std::string& value)> visit) const override;
  [[nodiscard]] Result<void> ConfigSet(
      const std::vector<std::pair<std::string, std::string>>& settings) override;
  [[nodiscard]] Result<void> ConfigRewrite() override;
  void ResetStats() override;
  [[nodiscard]] bool PasswordRequired() const override {
    return !accounts_.default_user().IsOpen();
  }
  [[nodiscard]] Accounts& accounts() override { return accounts_; }
  [[nodiscard]] std::optional<Error> RightsRefusal(const ClientState& client,
                                                   const Command& command, Args args,
                                                   CheckedAt at) override {
    return accounts_.Refusal(client, command, args, at);
  }
  [[nodiscard]] Result<uint64_t> ChangeUsers(const AclUsers& changes,
                                             const ClientState& self) override {
    return account_keeper_.Change(changes, self);
  }
  [[nodiscard]] std::optional<Result<void>> UsersChanged(uint64_t job) override {
    return account_keeper_.OutcomeOf(job);
  }
  [[nodiscard]] Result<AclUsers> ReadUserFile() override { return account_keeper_.ReadFile(); }
  [[nodiscard]] Result<void> WriteUserFile() override { return account_keeper_.WriteFile(); }
  void NoteFailedLogin(const ClientState& client) override;
  void ForEachClient(FunctionRef<void(ClientState&)> visit) override {
    clients_.ForEach(visit);
    peers_.ForEach(visit);
  }
  size_t KillClients(const ClientFilter& filter, const ClientState& self) override {
    return clients_.Kill(filter, self) + peers_.Kill(filter);
  }
  void Push(ClientState& client, std::string_view message) override;
  void Pause(PauseMode mode, TimeMs until_ms) override;
  void Unpause() override { pause_.End(); }
  [[nodiscard]] PauseMode paused() const override { return pause_.mode(); }
  [[nodiscard]] int64_t SlowLogThresholdUs() const override {
    return settings().slow_log_threshold_us;
  }
  [[nodiscard]] TimeMs BusyThresholdMs() const override { return settings().busy_reply_ms; }
  [[nodiscard]] size_t ScriptMemoryMax() const override { return settings().script_bytes_max; }
  void SlowLogAdd(SlowLogEntry entry) override;
  void SlowLogForEach(FunctionRef<bool(const SlowLogEntry&)> visit) const override;
  [[nodiscard]] size_t SlowLogSize() const override { return slow_log_.size(); }
  void SlowLogReset() override { slow_log_.Clear(); }
  [[nodiscard]] bool HasMonitors() const override { return !monitors_.empty(); }
  void StartMonitor(ClientState& client) override;
  void FeedMonitors(std::string_view line) override { monitors_.Feed(line); }
  [[nodiscard]] PersistenceStatus persistence_status() const override;
  [[nodiscard]] bool IsSaving() const override;
  [[nodiscard]] Result<uint64_t> BeginSave(SaveOf what) override;
  [[nodiscard]] Result<bool> ScheduleSave(SaveOf what) override;
  void SendDump(ClientState& client) override;
  [[nodiscard]] Result<uint64_t> BeginBackup(std::string_view name, uint32_t keep) override {
    return backups_.Begin(name, keep);
  }
  [[nodiscard]] std::optional<Result<void>> SaveResult(uint64_t job) const override {
    return DumpSaves::IsOwnJob(job) ? dump_saves_.JobResult(job) : backups_.JobResult(job);
  }
  [[nodiscard]] uint64_t BeginDigest() override { return digest_.Ask(); }
  [[nodiscard]] std::optional<std::string> DigestResult(uint64_t number) const override;
  [[nodiscard]] ReplicationStatus replication_status() const override;
  [[nodiscard]] Result<void> ReplicaOf(std::string_view host, uint16_t port) override;
  [[nodiscard]] Result<bool> Promote(const PromotionPoint& point) override;
  void BeginFailover(const FailoverRequest& request) override;
  [[nodiscard]] Result<void> AbortFailover() override;
  [[nodiscard]] size_t ReplicasAt(uint64_t sequence, bool on_disk) const override;
  void ResumeWaitingAt(TimeMs until_ms) override;
  [[nodiscard]] ClusterControl* cluster() override { return cluster_control_; }
  [[nodiscard]] Result<uint64_t> CopyOut(std::string_view url, bool replace) override {
    return copy_out_.Begin(url, replace);
  }
  void StopCopyOut(bool now) override { copy_out_.Stop(now); }
  [[nodiscard]] CopyStatus copy_status() const override { return copy_out_.status(); }
  [[nodiscard]] Result<void> Shutdown(ShutdownSave save, bool force) override;
  [[nodiscard]] Result<void> AbortShutdown() override;
  [[nodiscard]] const ServerMetrics& metrics() const override;
  void ForEachFact(
      FunctionRef<void(std::string_view name, std::string value)> visit) const override;
  [[nodiscard]] MemoryMetrics Memory() override { return memory_meter_.Read(); }
  void PurgeMemory() override;
  [[nodiscard]] std::string AllocatorReport() const override {
    return env_.process.AllocatorReport();
  }

 private:
  static constexpr TimeMs kHousekeepingMs = 100;

  // The start.
  [[nodiscard]] Result<void> Listen();
  [[nodiscard]] Result<std::vector<ListenerPtr>> ListenAtTlsPort(const Settings& settings);
  [[nodiscard]] std::function<void(StreamPtr)> Acceptor(PortSpeech speech, bool cluster_aware);
  void WirePersistence();
  void WireReplication();  // in server_replication.cc
  void WireCluster();      // in server_cluster.cc
  bool LoadSlice();
  [[nodiscard]] Result<void> BeginServing();
  void GiveUp(const Error& error);

  // Options; in server_options.cc.
  struct TlsChange {
    ServerTls::Loaded certificates;
    std::optional<std::vector<ListenerPtr>> listeners;  // nothing: tls-port stays
  };
  [[nodiscard]] Result<TlsChange> PrepareTls(const Settings& changed);
  void ApplyOptions();
  void ApplyMemoryOptions();
  [[nodiscard]] Replication::Options ReplicationOptions() const;
  [[nodiscard]] Result<void> LowerClientsMax();

  // Turns, and what is done between them.
  bool RunTurn();
  bool RunBusyTurn();
  bool RunUpkeep();
  void Sweep(bool served);
  void Housekeep();
  void JobEnded();

  // Replication; in server_replication.cc.
  [[nodiscard]] Result<void> CheckStandsAlone(std::string_view command) const;
  [[nodiscard]] bool StepReplication();
  void FollowRedis();
  [[nodiscard]] CopyOutJobs::Source StateSource() const;
  void CountReplicas();
  void NoteLag();
  [[nodiscard]] TimeMs LagMs() const;
  void OnPublished(std::string_view channel, std::string_view payload, bool sharded) override;

  ServerEnv env_;
  Config config_;
  const std::string config_file_;
  const std::string executable_;
  const std::string_view supervisor_;
  const std::string directory_;
  const std::string run_id_;
  Shard& shard_;
  Persistence* const persistence_;             // nullptr: there is none
  Replication* const replication_;             // nullptr: there is none
  ClusterNode* const cluster_;                 // nullptr: this server stands alone
  ClusterControl* cluster_control_ = nullptr;  // see JoinCluster
  bool serves_ = false;                        // BeginServing was called

  // Executing commands.
  Dispatcher dispatcher_;
  LoopMeter meter_;
  Turn turn_;

  // Clients.
  Accounts accounts_;
  AccountKeeper account_keeper_;
  std::vector<ListenerPtr> listeners_;
  std::vector<ListenerPtr> tls_listeners_;  // those of tls-port, which CONFIG SET may replace
  std::unique_ptr<Forwarding> forwarding_;  // nullptr: this server is in no cluster
  Clients clients_;
  PeerNodes peers_;
  Monitors monitors_;
  ClientPause pause_;
  WaitingClients waiting_;
  SlowLog slow_log_;
  FailedLogins failed_logins_;

  // Upkeep.
  std::unique_ptr<Timer> housekeeping_timer_;
  MemoryMeter memory_meter_;
  MemoryReturn memory_return_;
  UpkeepSlices upkeep_;
  Sweeper sweeper_;
  DigestJob digest_;

  // The state on disk and on other servers.
  Backups backups_;
  DumpSaves dump_saves_;
  DumpTransfers dump_transfers_;
  LoginKeyKeeper login_key_;
  std::unique_ptr<RedisPrimary> redis_;  // nullptr: the primary, if there is one, is no Redis
  CopyOutJobs copy_out_;

  // The life of the process.
  std::function<void()> ready_;
  std::function<void(const Error& error)> failed_;
  bool has_failed_ = false;
  GracefulShutdown stop_;
  bool stops_after_script_ = false;  // SaveAndStop was called while a slow script was under way

  // Figures for INFO.
  struct Rates {
    RateMeter requests;
    RateMeter input;
    RateMeter output;
  };
  Rates rates_;
  mutable ServerMetrics metrics_;  // metrics() fills it in
};

}  // namespace cloakroom
