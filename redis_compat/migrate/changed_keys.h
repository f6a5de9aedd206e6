#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "redis_compat/command/registry.h"
#include "redis_compat/migrate/migration_target.h"
#include "store/base/hash.h"

namespace cloakroom {

/// Records the names of the keys that Redis primaries change, but no values. The owner fetches
/// these keys afterwards, so false positives are harmless. Several links may share one instance.
class ChangedKeys final : public MigrationTarget {
 public:
  struct Options {
    bool refuse_unsupported = true;  // false: unsupported types are skipped
    uint64_t hash_seed = 0;
    size_t bytes_max = size_t{64} << 20;  // for names; beyond it, all keys count as changed
  };
  /// What has changed since the last Take.
  struct Changes {
    std::map<uint32_t, std::vector<std::string>> keys;  // by database, each once
    bool any_deleted = false;                           // unlisted keys may have been deleted
    bool any_written = false;                           // unlisted keys may have been written
  };

  /// `registry` locates the keys of known commands. In other commands, every argument counts.
  ChangedKeys(const Registry& registry, const Options& options);

  void Add(uint32_t db, std::string_view key);
  [[nodiscard]] Changes Take();

  /// Refuses a key of an unsupported type, or logs that it is skipped.
  ///   errors  kInvalid  such types are refused; the message names the key
  [[nodiscard]] Result<void> Unsupported(uint32_t db, std::string_view key, std::string_view type);

  // MigrationTarget
  void SetPrimaryTime(TimeMs /*wall*/) override {}
  [[nodiscard]] TimeMs wall_offset_ms() const override { return 0; }
  [[nodiscard]] bool Ready() const override { return true; }
  [[nodiscard]] const Keyspace& keys() const override { return no_keys_; }
  void BeginFullSync() override {}
  void Commit(WriteBatch& batch) override { batch.Clear(); }
  void EndFullSync(const RdbImport::Report& report) override;
  void AbortFullSync(bool /*retries*/) override {}
  [[nodiscard]] Result<void> Execute(const StreamCommand& command) override;
  [[nodiscard]] Result<void> ExecuteTransaction(std::span<const StreamCommand> commands) override;
  void Publish(std::string_view /*channel*/, std::string_view /*message*/,
               bool /*sharded*/) override {}

 private:
  void AddKeysOf(const StreamCommand& command, const CommandSpec& spec);
  [[nodiscard]] Result<void> TakeUnknown(const StreamCommand& command);

  const Registry& registry_;
  const Options options_;
  const Keyspace no_keys_;
  std::map<uint32_t, std::unordered_set<std::string, KeyedHash, std::equal_to<>>> names_;
  size_t bytes_ = 0;
  bool any_deleted_ = false;
  bool any_written_ = false;
  std::set<std::string> named_;  // the keys that were logged as skipped
  std::vector<size_t> indexes_;  // of the keys of the current command
};

}  // namespace cloakroom
