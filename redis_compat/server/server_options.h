#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/command/server_control.h"
#include "redis_compat/config/config.h"
#include "redis_compat/connections/listening/listeners.h"
#include "redis_compat/connections/listening/server_tls.h"
#include "redis_compat/connections/server_env.h"
#include "store/base/result.h"

namespace cloakroom {

class AccountKeeper;
class ClusterNode;
class ServerReplication;

/// Manages a running server's options. CONFIG SET performs every fallible step before it
/// applies anything, so a rejected change has no effect.
///
/// In a cluster, CONFIG SET stores notify-keyspace-events in the topology. From then on, that
/// value overrides each node's own configuration.
class ServerOptions final : public OptionControl {
 public:
  /// The components involved in a change. The constructor does not use them.
  struct Parts {
    AccountKeeper& users;
    Listeners& listeners;
    ServerReplication& replication;
    const JobTable& jobs;
    ClusterNode* cluster;  // nullptr on a standalone server
  };
  /// `file` is the target of CONFIG REWRITE, or empty. `changed` is called after CONFIG SET.
  ServerOptions(const ServerEnv& env, Config config, std::string file, const Parts& parts,
                std::function<void()> changed)
      : env_(env),
        config_(std::move(config)),
        file_(std::move(file)),
        parts_(parts),
        changed_(std::move(changed)) {}

  [[nodiscard]] Config& config() { return config_; }
  /// The reference stays valid when options change.
  [[nodiscard]] const Settings& settings() const { return config_.settings(); }
  [[nodiscard]] const std::string& file() const { return file_; }
  /// Lowers maxclients to fit the limit on open files, as Redis does.
  ///   errors  see ReserveFiles
  [[nodiscard]] Result<void> LowerClientsMax();
  /// Opens the listeners. A server in test mode that has none chooses a free `port`.
  [[nodiscard]] Result<void> Listen();
  /// Applies the topology's notify-keyspace-events, and reverts a local change that the cluster
  /// did not accept. Returns whether the option changed. Does not call `changed`.
  [[nodiscard]] bool FollowCluster();

  // OptionControl
  [[nodiscard]] std::optional<std::string> Get(std::string_view name) const override {
    return config_.Get(name);
  }
  [[nodiscard]] bool IsPersistent() const override {
    return config_.settings().persistence.keeps();
  }
  [[nodiscard]] std::string_view RedisVersion() const override {
    return config_.settings().redis_version;
  }
  void ForEach(
      FunctionRef<void(std::string_view name, const std::string& value)> visit) const override {
    config_.ForEach(visit);
  }
  [[nodiscard]] Result<JobId> Set(
      const std::vector<std::pair<std::string, std::string>>& values) override;
  [[nodiscard]] Result<void> Rewrite() override;
  [[nodiscard]] std::string_view SavedCopyOut() const override { return saved_copy_out_; }
  [[nodiscard]] TimeMs BusyThresholdMs() const override { return settings().busy_reply_ms; }
  [[nodiscard]] size_t ScriptMemoryMax() const override { return settings().script_bytes_max; }

 private:
  struct TlsChange {
    ServerTls::Loaded certificates;
    std::optional<std::vector<ListenerPtr>> listeners;  // nullopt: tls-port is unchanged
  };
  [[nodiscard]] Result<TlsChange> PrepareTls(const Settings& changed);
  [[nodiscard]] bool MayShareEvents() const;
  [[nodiscard]] Result<JobId> ShareEvents(const std::string& letters);
  [[nodiscard]] const std::string* EventsOfCluster() const;
  [[nodiscard]] bool IsSharing() const;

  ServerEnv env_;
  Config config_;
  const std::string file_;
  std::string saved_copy_out_ = settings().copy_out;
  const Parts parts_;
  const std::function<void()> changed_;
  // notify-keyspace-events
  std::optional<std::string> own_events_;  // the value to restore if the proposal fails
  JobId sharing_ = kNoJob;                 // the job of the latest proposal
  bool offers_events_ = false;             // changed by CONFIG SET before it could be proposed
};

}  // namespace cloakroom
