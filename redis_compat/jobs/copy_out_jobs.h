#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "redis_compat/clients/server_env.h"
#include "redis_compat/clients/waiters.h"
#include "redis_compat/command/copy_status.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/config/config.h"
#include "redis_compat/migrate/copy_out/copier_link.h"
#include "store/base/result.h"
#include "store/replication/replication.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// COPYOUT: copies a primary's state out to a Redis or a cluster, one job at a time. Option
/// copy-out holds the address meanwhile, so that a restarted server goes on with the job.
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
  void Resume() {
    resumes_ = true;
    ResumeIfKnown();
  }
  void Stop(bool now) override;
  /// Closes the connection, because the server stops. The option keeps the address.
  void Disconnect() { copier_.reset(); }

  /// Sends what has changed. Called each turn.
  ///   returns  whether there is more to do at once
  [[nodiscard]] bool Step();
  [[nodiscard]] CopyStatus status() const override;

 private:
  struct Mode {
    bool replace;
    bool resumes;  // with what an earlier process has copied
  };
  void ResumeIfKnown();
  [[nodiscard]] Result<uint64_t> BeginJob(std::string_view url, Mode mode);

  ServerEnv env_;
  Shard& shard_;
  const Replication* const replication_;
  Config& config_;
  const std::string run_id_;
  Waiters& waiters_;
  const std::function<Source()> source_;
  bool resumes_ = false;                // Resume waits for the primary
  bool has_all_ = false;                // there was no other shard when the job began
  uint64_t jobs_ = 0;                   // how many were begun
  std::unique_ptr<CopierLink> copier_;  // of the newest job, also when that has ended
};

}  // namespace cloakroom
