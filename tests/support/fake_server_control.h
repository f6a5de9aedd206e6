#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/events/slow_log.h"

namespace cloakroom {

/// Saves do nothing. The test says how their jobs end.
class FakePersistenceControl : public PersistenceControl {
 public:
  [[nodiscard]] PersistenceStatus status() const override { return persisted; }
  [[nodiscard]] bool IsSaving() const override { return persisted.saving; }
  [[nodiscard]] Result<JobId> BeginSave(SaveOf what) override {
    saved = what;
    return BeginJob();
  }
  void SendDump(ClientState& client) override { client.options.takes_dump = true; }
  [[nodiscard]] Result<bool> ScheduleSave(SaveOf what) override {
    saved = what;
    if (persisted.saving) {
      persisted.save_scheduled = true;
      return false;
    }
    ++jobs;
    return true;
  }
  [[nodiscard]] Result<JobId> BeginBackup(std::string_view name, uint32_t keep) override {
    backups.emplace_back(name, keep);
    return BeginJob();
  }
  [[nodiscard]] JobId RecordBackup(ClusterControl* /*cluster*/) override { return kNoJob; }
  [[nodiscard]] JobId BeginDigest() override { return BeginJob(); }

  [[nodiscard]] JobId BeginJob() {
    ++jobs;
    newest_ = job_table.Begin();
    if (job_outcome) job_table.End(newest_, *job_outcome);
    return newest_;
  }
  /// Ends the newest job with `outcome`, and later ones as soon as they begin.
  void EndJobs(JobOutcome outcome = {}) {
    if (!job_table.OutcomeOf(newest_)) job_table.End(newest_, outcome);
    job_outcome = std::move(outcome);
  }

  PersistenceStatus persisted;
  JobTable job_table{[](await::Job /*job*/) {}};
  uint64_t jobs = 0;                      // how many were begun
  std::optional<JobOutcome> job_outcome;  // of new jobs; no value: they stay under way
  std::optional<SaveOf> saved;            // what the newest save was asked to write
  std::vector<std::pair<std::string, uint32_t>> backups;  // name and KEEP

 private:
  JobId newest_ = kNoJob;
};

class FakeReplicationControl : public ReplicationControl {
 public:
  [[nodiscard]] ReplicationStatus status() const override { return replicated; }
  [[nodiscard]] Result<void> ReplicaOf(std::string_view host, uint16_t port) override {
    replicated.is_replica = !host.empty();
    replicated.primary_host = host;
    replicated.primary_port = port;
    return {};
  }
  [[nodiscard]] Result<bool> Promote(const PromotionPoint& point) override {
    promoted = point;
    return promotes_at_once;
  }
  void BeginFailover(const FailoverRequest& request) override {
    failovers.push_back(request);
    replicated.failover = FailoverState::kWaitingForSync;
  }
  [[nodiscard]] Result<void> AbortFailover() override {
    if (replicated.failover == FailoverState::kNone)
      return Fail(Code::kInvalid, "No failover in progress.");
    replicated.failover = FailoverState::kNone;
    return {};
  }
  [[nodiscard]] size_t ReplicasAt(uint64_t /*sequence*/, bool /*on_disk*/) const override {
    return replicas_at;
  }

  ReplicationStatus replicated;
  size_t replicas_at = 0;
  std::optional<PromotionPoint> promoted;
  bool promotes_at_once = true;
  std::vector<FailoverRequest> failovers;
};

class FakeCopyOutControl : public CopyOutControl {
 public:
  [[nodiscard]] Result<uint64_t> Begin(std::string_view url, bool replace) override {
    copied_to = std::string(url) + (replace ? " replace" : "");
    copy.state = CopyStatus::State::kConnecting;
    return ++copy.job;
  }
  void Stop(bool now) override {
    copy.state = now ? CopyStatus::State::kStopped : CopyStatus::State::kStopping;
  }
  [[nodiscard]] CopyStatus status() const override { return copy; }

  CopyStatus copy;
  std::string copied_to;
};

/// All of a ServerControl without a server. Options are a map, and the test adds the clients.
/// Everything that a command asks for is stored for the test to check.
class FakeServerControl final : public OptionControl,
                                public UserControl,
                                public ClientControl,
                                public FakePersistenceControl,
                                public FakeReplicationControl,
                                public FakeCopyOutControl,
                                public ProcessControl {
 public:
  [[nodiscard]] std::optional<std::string> Get(std::string_view name) const override {
    const auto it = options.find(name);
    return it == options.end() ? std::nullopt : std::optional<std::string>(it->second);
  }
  void ForEach(
      FunctionRef<void(std::string_view name, const std::string& value)> visit) const override {
    for (const auto& [name, value] : options) visit(name, value);
  }
  [[nodiscard]] Result<JobId> Set(
      const std::vector<std::pair<std::string, std::string>>& settings) override {
    for (const auto& [name, value] : settings)
      if (!options.contains(name)) return Fail(Code::kInvalid, "Unknown option '{}'", name);
    for (const auto& [name, value] : settings) options[name] = value;
    return kNoJob;
  }
  [[nodiscard]] Result<void> Rewrite() override {
    return Fail(Code::kUnavailable, "The server is running without a config file");
  }
  void ResetStats() override { ++stats_resets; }
  [[nodiscard]] bool PasswordRequired() const override { return !users.default_user().IsOpen(); }
  [[nodiscard]] Accounts& accounts() override { return users; }
  [[nodiscard]] bool IsQueueWorker(std::string_view account) const override {
    return users.IsQueueWorker(account);
  }
  [[nodiscard]] std::optional<Error> RightsRefusal(const ClientState& client,
                                                   const Command& command, Args args,
                                                   CheckedAt at) override {
    return users.Refusal(client, command, args, at);
  }
  [[nodiscard]] Result<JobId> Change(const AclUsers& changes, const ClientState& self) override {
    users.Change(changes, *pubsub, self);
    return kNoJob;
  }
  [[nodiscard]] Result<AclUsers> ReadFile() const override {
    return Fail(Code::kUnavailable, "there is no file");
  }
  [[nodiscard]] Result<void> WriteFile() const override {
    return Fail(Code::kUnavailable, "there is no file");
  }
  /// Gives the default user a password.
  void Require(std::string_view password) {
    users.Change({{"default", std::make_shared<const AclUser>(AclUser::Default(password))}},
                 *pubsub);
  }
  void RecordFailedLogin(const ClientState& /*client*/) override { ++failed_logins; }

  void ForEach(FunctionRef<void(ClientState&)> visit) override {
    for (ClientState* client : clients) visit(*client);
  }
  [[nodiscard]] ClientState* Find(uint64_t id) override {
    const auto found = std::ranges::find(clients, id, &ClientState::id);
    return found == clients.end() ? nullptr : *found;
  }
  size_t Kill(const ClientFilter& filter, const ClientState& self) override {
    size_t killed = 0;
    for (ClientState* client : clients) {
      if (filter.id && client->id != *filter.id) continue;
      if (filter.address && client->origin.address != *filter.address) continue;
      if (filter.local_address && client->origin.local_address != *filter.local_address) continue;
      if (filter.user && *filter.user != client->auth.user) continue;
      if (filter.type && *filter.type != client->type()) continue;
      if (filter.skip_id && client->id == *filter.skip_id) continue;
      client->options.close_after_reply = true;
      killed_ids.push_back(client->id);
      ++killed;
    }
    static_cast<void>(self);
    return killed;
  }
  bool Unblock(uint64_t /*id*/, bool /*with_error*/) override { return false; }
  void Push(ClientState& client, std::string_view message) override {
    pushed[client.id] += message;
  }
  void Pause(PauseMode mode, TimeMs until_ms) override {
    pause_mode = mode;
    pause_until_ms = std::max(pause_until_ms, until_ms);
  }
  void Unpause() override { pause_mode = PauseMode::kOff; }
  [[nodiscard]] PauseMode paused() const override { return pause_mode; }

  [[nodiscard]] TimeMs BusyThresholdMs() const override { return busy_threshold_ms; }
  [[nodiscard]] size_t ScriptMemoryMax() const override { return size_t{64} << 20; }
  [[nodiscard]] bool HasMonitors() const override { return monitors > 0; }
  void StartMonitor(ClientState& client) override {
    client.options.monitor = true;
    ++monitors;
  }
  void FeedMonitors(std::string_view line) override { monitored.emplace_back(line); }

  [[nodiscard]] Result<void> Shutdown(ShutdownSave save, bool force) override {
    shutdown_asked = true;
    shutdown_save = save;
    shutdown_forced = force;
    return {};
  }
  [[nodiscard]] const ServerMetrics& metrics() const override { return counted; }
  void ForEachInfoField(
      FunctionRef<void(std::string_view name, std::string value)> visit) const override {
    for (const auto& [name, value] : facts) visit(name, value);
  }
  [[nodiscard]] MemoryMetrics Memory() override { return memory; }
  void PurgeMemory() override { ++purges; }
  [[nodiscard]] std::string AllocatorReport() const override { return "all is well"; }

  SlowLog slow_log;
  ServerControl control{*this, *this, *this, *this, *this, *this, *this, job_table, slow_log};
  std::map<std::string, std::string, std::less<>> options;
  std::vector<std::pair<std::string, std::string>> facts;
  Registry no_commands;
  Accounts users{control, no_commands, [] { return TimeMs{0}; }};
  PubSub* pubsub = nullptr;  // needed to change users
  int failed_logins = 0;
  std::vector<ClientState*> clients;
  std::vector<uint64_t> killed_ids;
  std::map<uint64_t, std::string> pushed;  // by client id
  PauseMode pause_mode = PauseMode::kOff;
  TimeMs pause_until_ms = 0;
  TimeMs busy_threshold_ms = 5000;
  int monitors = 0;
  std::vector<std::string> monitored;
  int stats_resets = 0;
  bool shutdown_asked = false;
  ShutdownSave shutdown_save = ShutdownSave::kAsConfigured;
  bool shutdown_forced = false;
  ServerMetrics counted;
  MemoryMetrics memory;
  int purges = 0;
};

}  // namespace cloakroom
