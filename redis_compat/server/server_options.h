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

/// The options of a running server. CONFIG SET first does all that can fail, so that a refused
/// change leaves no trace.
///
/// In a cluster, CONFIG SET makes notify-keyspace-events a setting of the topology. From then on
/// that holds on each node, whatever its own configuration says.
class ServerOptions final : public OptionControl {
 public:
  /// The parts that have a say in a change. The constructor does not use them.
  struct Parts {
    AccountKeeper& users;
    Listeners& listeners;
    ServerReplication& replication;
    const JobTable& jobs;
    ClusterNode* cluster;  // nullptr: the server stands alone
  };
  /// `file` is where CONFIG REWRITE writes; empty: nowhere. `changed` is called after CONFIG SET.
  ServerOptions(const ServerEnv& env, Config config, std::string file, const Parts& parts,
                std::function<void()> changed)
      : env_(env),
        config_(std::move(config)),
        file_(std::move(file)),
        parts_(parts),
        changed_(std::move(changed)) {}

  [[nodiscard]] Config& config() { return config_; }
  /// Stays at its address, whatever changes.
  [[nodiscard]] const Settings& settings() const { return config_.settings(); }
  [[nodiscard]] const std::string& file() const { return file_; }
  /// Lowers maxclients to what the system's limit of open files allows, as Redis does.
  ///   errors  those of MakeFileRoom
  [[nodiscard]] Result<void> LowerClientsMax();
  /// Takes notify-keyspace-events from the topology, and undoes a change of it on which the cluster
  /// has not agreed. Returns whether the option is another one. `changed` is not called.
  [[nodiscard]] bool FollowCluster();

  // OptionControl
  [[nodiscard]] std::optional<std::string> Get(std::string_view name) const override {
    return config_.Get(name);
  }
  void ForEach(
      FunctionRef<void(std::string_view name, const std::string& value)> visit) const override {
    config_.ForEach(visit);
  }
  [[nodiscard]] Result<JobId> Set(
      const std::vector<std::pair<std::string, std::string>>& values) override;
  [[nodiscard]] Result<void> Rewrite() override;
  [[nodiscard]] TimeMs BusyThresholdMs() const override { return settings().busy_reply_ms; }
  [[nodiscard]] size_t ScriptMemoryMax() const override { return settings().script_bytes_max; }

 private:
  struct TlsChange {
    ServerTls::Loaded certificates;
    std::optional<std::vector<ListenerPtr>> listeners;  // no value: tls-port stays
  };
  [[nodiscard]] Result<TlsChange> PrepareTls(const Settings& changed);
  [[nodiscard]] bool MayShareEvents() const;
  [[nodiscard]] Result<JobId> ShareEvents(const std::string& letters);
  [[nodiscard]] const std::string* EventsOfCluster() const;
  [[nodiscard]] bool IsSharing() const;

  ServerEnv env_;
  Config config_;
  const std::string file_;
  const Parts parts_;
  const std::function<void()> changed_;
  // notify-keyspace-events
  std::optional<std::string> own_events_;  // what holds if the cluster does not agree
  JobId sharing_ = kNoJob;                 // the newest job that has it agree
  bool offers_events_ = false;  // CONFIG SET has changed it before the cluster could agree
};

}  // namespace cloakroom
