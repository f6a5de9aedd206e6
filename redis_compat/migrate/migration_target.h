#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "redis_compat/command/args.h"
#include "store/base/position.h"
#include "store/base/result.h"
#include "store/base/time.h"
#include "store/keyspace/keyspace.h"
#include "store/op/write_batch.h"
#include "store/rdb/rdb_import.h"

namespace cloakroom {

/// A replicated command and its database. The arguments are valid only during the call.
struct StreamCommand {
  uint32_t db = 0;
  Args args;
  KeyRef first_key;  // with its hash, if Expect has set it
};

/// Receives the data of a followed Redis. All functions are called within an iteration.
class MigrationTarget {
 public:
  virtual ~MigrationTarget() = default;

  /// Sets the primary's wall clock, to which the times in its commands refer.
  virtual void SetPrimaryTime(TimeMs wall) = 0;
  /// The primary's wall clock minus the store time of records.
  [[nodiscard]] virtual TimeMs wall_offset_ms() const = 0;
  /// The earliest expiry time that keeps a key or field alive until the primary deletes it.
  [[nodiscard]] virtual TimeMs deadline_min() const { return 1; }

  /// Whether the target accepts commands. If not, it is polled again in a later iteration.
  [[nodiscard]] virtual bool Ready() const = 0;

  /// Asks whether all keys may be deleted for a full sync from a primary with a different history.
  /// The current state may have to be saved first.
  ///   returns  false while it is being saved; ask again as soon as Ready() is true
  ///   errors   the state cannot be saved
  [[nodiscard]] virtual Result<bool> Release() { return true; }

  // A full sync calls BeginFullSync, then Commit several times, then EndFullSync or AbortFullSync.
  /// The keyspace to which the batches apply. RdbImport reads it.
  [[nodiscard]] virtual const Keyspace& keys() const = 0;
  /// Deletes all keys. Until EndFullSync the state is incomplete, and clients must not see it.
  virtual void BeginFullSync() = 0;
  /// Commits the batch as one record, and clears it.
  virtual void Commit(WriteBatch& batch) = 0;
  /// Reports a key in the dump whose type is unsupported. Its expiry is in store time.
  virtual void LeftOut(const RdbKey& key) { static_cast<void>(key); }
  /// Ends a successful full sync. `report` lists what was skipped.
  virtual void EndFullSync(const RdbImport::Report& report) = 0;
  /// Deletes all keys after an incomplete full sync. If `retries` is set, another full sync
  /// follows, and clients must not see the empty state.
  virtual void AbortFullSync(bool retries) = 0;

  // The commands after a full sync.
  /// The original name of a command. A Redis with `rename-command` replicates some commands under
  /// their new names, and others under their original names.
  [[nodiscard]] virtual std::string_view OriginalName(std::string_view name) const { return name; }
  /// Prepares for a command that will soon be executed, for example by prefetching. The database
  /// may still change.
  virtual void Expect(StreamCommand& command) { static_cast<void>(command); }
  /// Checks whether a command can be executed. Called for each command of a transaction before any
  /// of them is executed.
  ///   errors  those of Execute
  [[nodiscard]] virtual Result<void> Admit(const StreamCommand& command) const {
    static_cast<void>(command);
    return {};
  }
  /// Executes a write command.
  ///   errors  the command cannot be executed here. Nothing changed, and continuing would lose data
  [[nodiscard]] virtual Result<void> Execute(const StreamCommand& command) = 0;
  /// Executes commands that Admit has accepted, as one record.
  ///   errors  a command has failed for a reason that Admit cannot know
  [[nodiscard]] virtual Result<void> ExecuteTransaction(
      std::span<const StreamCommand> commands) = 0;
  /// Sends a message to the subscribers of `channel`, which is a sharded one if `sharded` is set.
  virtual void Publish(std::string_view channel, std::string_view message, bool sharded) = 0;
};

}  // namespace cloakroom
