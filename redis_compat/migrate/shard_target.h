#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "redis_compat/command/client_state.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/migrate/absolute_expiry.h"
#include "redis_compat/migrate/decided_conditions.h"
#include "redis_compat/migrate/left_out_keys.h"
#include "redis_compat/migrate/migration_target.h"
#include "redis_compat/migrate/unsupported_commands.h"

namespace cloakroom {

/// Copies a Redis into a shard: one that is followed, or whose append-only file is read. The
/// shard's keys are those of the Redis, and its sessions stay. While a ShardTarget exists, the
/// shard's time is held, so keys expire only when the Redis says so.
class ShardTarget final : public MigrationTarget {
 public:
  struct Options {
    bool refuse_unsupported =
        true;  // whether unsupported types are errors; otherwise they are left out
    /// Saves the current state for Release, and tells whether it is still being saved. Without
    /// these functions the state is not saved.
    std::function<Result<bool>()> save_state{};
    std::function<bool()> is_saving{};
  };
  ShardTarget(Shard& shard, Dispatcher& dispatcher, const Options& options);
  ~ShardTarget() override;
  ShardTarget(const ShardTarget&) = delete;
  ShardTarget& operator=(const ShardTarget&) = delete;

  using Published =
      std::function<void(std::string_view channel, std::string_view message, bool sharded)>;
  /// Sets the function that gets published messages.
  void OnPublish(Published told) { published_ = std::move(told); }

  /// What was left out since the last full sync began.
  struct Skipped {
    uint64_t keys = 0;        // keys of the dump
    std::string description;  // the first of these keys, by type
    uint64_t commands = 0;
    // Number of commands for at most kNamesMax names.
    std::map<std::string, uint64_t, std::less<>> by_name;
  };
  [[nodiscard]] const Skipped& skipped() const { return skipped_; }

  // MigrationTarget
  void SetPrimaryTime(TimeMs wall) override;
  [[nodiscard]] TimeMs ahead_ms() const override { return ahead_ms_; }
  [[nodiscard]] TimeMs deadline_min() const override { return shard_.newest().time_ms + 1; }
  [[nodiscard]] bool Ready() const override;
  [[nodiscard]] Result<bool> Release() override;
  [[nodiscard]] const Keyspace& keys() const override;
  void BeginFullSync() override;
  void Commit(WriteBatch& batch) override;
  void LeftOut(const RdbKey& key) override;
  void EndFullSync(const RdbImport::Report& report) override;
  void AbortFullSync(bool retries) override;
  [[nodiscard]] std::string_view OriginalName(std::string_view name) const override;
  void Expect(StreamCommand& command) override;
  [[nodiscard]] Result<void> Admit(const StreamCommand& command) const override;
  [[nodiscard]] Result<void> Execute(const StreamCommand& command) override;
  [[nodiscard]] Result<void> ExecuteTransaction(std::span<const StreamCommand> commands) override;
  void Publish(std::string_view channel, std::string_view message, bool sharded) override;

 private:
  static constexpr size_t kNamesMax = 256;

  [[nodiscard]] const Command* Resolve(Args args) const;
  [[nodiscard]] Result<void> Change(const StreamCommand& command, Args args, const Command& found);
  [[nodiscard]] Result<void> TakeUnsupported(const StreamCommand& command);
  void EndAllKeys();
  void EndSlots(const SlotSet& slots);
  void CountSkipped(std::string_view name, std::optional<std::string_view> key);

  Shard& shard_;
  Dispatcher& dispatcher_;
  const Options options_;
  TimeMs ahead_ms_;  // until SetPrimaryTime, our own wall clock less store time
  const Command* const flush_all_;
  bool syncing_ = false;  // whether a full sync keeps the shard loading
  ClientState client_;
  DecidedConditions decided_;
  AbsoluteExpiry absolute_;
  LeftOutKeys left_out_;  // empty if unsupported types are refused
  WriteBatch batch_;
  Skipped skipped_;
  Published published_;
};

}  // namespace cloakroom
