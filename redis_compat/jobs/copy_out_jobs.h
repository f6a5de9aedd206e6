#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/copy_status.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/config/config.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/connections/waiters.h"
#include "redis_compat/migrate/copy_out/copier_link.h"
#include "store/base/result.h"
#include "store/cluster/topology/topology.h"
#include "store/replication/replication.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// COPYOUT: copies a primary's state out to a Redis or a cluster, one job at a time. Option
/// copy-out holds the address meanwhile, so that a restarted server goes on with the job.
///
/// The target is also recorded until COPYOUT STOP: in the topology, or else in the data directory.
/// So the next primary or process knows if a copy has ended without a request.
class CopyOutJobs final : public CopyOutControl {
 public:
  /// Where the server's state comes from.
  enum class Source : uint8_t {
    kOwn,        // its clients, or a Redis whose changes it follows
    kOneShard,   // its clients, for one of several shards
    kRedisAway,  // a Redis that it cannot follow at the moment
    kNotKnown,   // a primary that has not answered yet
    kCloakroom,  // a primary whose records it gets. A full sync replaces the state without a trace
  };

  /// `replication` is nullptr if the server has none. `run_id` names this process in the Redis.
  CopyOutJobs(const ServerEnv& env, Shard& shard, const Replication* replication, Config& config,
              std::string run_id, Waiters& waiters, std::function<Source()> source);

  [[nodiscard]] Result<uint64_t> Begin(std::string_view url, bool replace) override {
    return BeginJob(url, {.replace = replace, .resumes = false});
  }
  /// Goes on with the job of an earlier process, if option copy-out names one. Called when the
  /// state is loaded.
  void Resume();
  void Stop(bool now) override;
  /// Closes the connection, because the server stops. The option keeps the address.
  void Disconnect() { copier_.reset(); }

  /// Sends what has changed. Called each turn.
  ///   returns  whether there is more to do at once
  [[nodiscard]] bool Step();
  [[nodiscard]] CopyStatus status() const override;
  void Warn(std::vector<ServerWarning>& warnings) const;

  /// Reads the recorded target of this node's shard. Called when the topology has changed.
  void Learn(const Topology& topology, NodeId self);
  /// Records the target, or its end, in `next`. Returns whether that has changed.
  [[nodiscard]] bool Change(Topology& next, NodeId self) const;

 private:
  struct Mode {
    bool replace;
    bool resumes;  // with what an earlier process has copied
  };
  void ResumeIfKnown();
  void Record(const std::string& target);
  void RecordIfCopying();
  [[nodiscard]] Result<uint64_t> BeginJob(std::string_view url, Mode mode);

  ServerEnv env_;
  Shard& shard_;
  const Replication* const replication_;
  Config& config_;
  const std::string run_id_;
  Waiters& waiters_;
  const std::function<Source()> source_;
  bool resumes_ = false;                   // Resume waits for the primary
  bool has_all_ = false;                   // there was no other shard when the job began
  uint64_t jobs_ = 0;                      // how many were begun
  std::unique_ptr<CopierLink> copier_;     // of the newest job, also when that has ended
  std::string recorded_;                   // the target; empty: none
  std::optional<std::string> unrecorded_;  // what the topology is to have instead
  bool is_shared_ = false;                 // the record is in the topology
  bool is_primary_ = true;                 // so a recorded copy should run here
  bool stops_ = false;                     // COPYOUT STOP was called for the newest job
};

}  // namespace cloakroom
