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

/// COPYOUT: copies a primary's state to a Redis or a cluster, one job at a time. The option
/// `copy-out` holds the address meanwhile, so that a restarted server resumes the job.
///
/// The target is also recorded until COPYOUT STOP, in the topology or else in the data directory.
/// The next primary or process can thus detect a copy that ended unintentionally.
class CopyOutJobs final : public CopyOutControl {
 public:
  /// Where the server's state comes from.
  enum class Source : uint8_t {
    kOwn,        // its clients, or a Redis whose changes it follows
    kOneShard,   // its clients, for one of several shards
    kRedisAway,  // a Redis that it cannot follow at the moment
    kNotKnown,   // a primary that has not answered yet
    kCloakroom,  // a Cloakroom primary, whose full sync replaces the state unobserved
  };

  /// `replication` is nullptr if the server has none. `run_id` names this process in the Redis.
  CopyOutJobs(const ServerEnv& env, Shard& shard, const Replication* replication, Config& config,
              std::string run_id, Waiters& waiters, std::function<Source()> source);

  [[nodiscard]] Result<uint64_t> Begin(std::string_view url, bool replace) override {
    return BeginJob(url, {.replace = replace, .resumes = false});
  }
  /// Resumes an earlier process's job, if `copy-out` names one. Called once the state is loaded.
  void Resume();
  void Stop(bool now) override;
  /// Closes the connection at shutdown. The option keeps the address.
  void Disconnect() { copier_.reset(); }

  /// Sends the pending changes. Called in each iteration. Returns whether more work is ready.
  [[nodiscard]] bool Step();
  [[nodiscard]] CopyStatus status() const override;
  void Warn(std::vector<ServerWarning>& warnings) const;

  /// Reads the recorded target of this node's shard. Called when the topology has changed.
  void Learn(const Topology& topology, NodeId self);
  /// Records the target, or its removal, in `next`. Returns whether `next` has changed.
  [[nodiscard]] bool Change(Topology& next, NodeId self) const;

 private:
  struct Mode {
    bool replace;
    bool resumes;  // continues the copy of an earlier process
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
  uint64_t jobs_ = 0;                      // the number of jobs started
  std::unique_ptr<CopierLink> copier_;     // of the newest job, even after it has ended
  std::string recorded_;                   // the target; empty: none
  std::optional<std::string> unrecorded_;  // a change that the topology does not have yet
  bool is_shared_ = false;                 // the record is in the topology
  bool is_primary_ = true;                 // a recorded copy should run on this node
  bool stops_ = false;                     // COPYOUT STOP was called for the newest job
};

}  // namespace cloakroom
