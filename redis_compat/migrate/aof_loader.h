#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/migrate/command_stream.h"
#include "redis_compat/migrate/shard_target.h"
#include "redis_compat/migrate/sync_payload.h"
#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/shard/shard.h"
#include "store/snapshot/state_import.h"

namespace cloakroom {

/// Imports a Redis append-only file. Each part is a dump, commands, or a dump followed by commands.
/// The commands run like a replication stream: each sees the state that it saw in Redis, and keys
/// expire only when the file says so. Afterwards, time resumes and expired keys are freed.
///
/// If Redis was killed, the last part may be torn. Its incomplete command, or MULTI without EXEC,
/// is then skipped. Anything else that is malformed stops the import. The files are not modified.
class AofLoader final : public StateImport {
 public:
  struct Options {
    std::string path;  // see ListAof
    // If false, unsupported types are errors.
    bool skip_other_types = false;
    bool refuse_torn_end = false;  // whether a torn end is an error
  };
  AofLoader(Disk& disk, Shard& shard, Dispatcher& dispatcher, Options options);
  ~AofLoader() override;
  AofLoader(const AofLoader&) = delete;
  AofLoader& operator=(const AofLoader&) = delete;

  // StateImport
  ///   errors  those of ListAof, and of the disk
  [[nodiscard]] Result<void> Open() override;
  ///   errors  kInvalid      a part is damaged: "path: offset 17: ..."
  ///           kUnavailable  a part holds an unsupported type: "path: offset 17: ..."
  [[nodiscard]] Result<bool> Step(uint64_t bytes) override;
  [[nodiscard]] Progress progress() const override { return progress_; }

 private:
  struct Part {
    std::string path;
    DiskFilePtr file;
    uint64_t size_bytes = 0;
  };

  [[nodiscard]] Result<void> Read(uint64_t bytes);
  [[nodiscard]] Result<void> Feed();
  [[nodiscard]] Result<void> FeedDump(std::string_view& input);
  [[nodiscard]] bool AtEnd() const;
  [[nodiscard]] Result<void> EndPart();
  [[nodiscard]] Result<void> JudgeTail();
  [[nodiscard]] bool SweepExpired();
  [[nodiscard]] bool TouchKeys();

  Disk& disk_;
  Shard& shard_;
  Dispatcher& dispatcher_;
  const Options options_;
  std::vector<Part> parts_;
  size_t at_ = 0;  // index of the current part
  Progress progress_;
  std::unique_ptr<ShardTarget> target_;  // nullptr once everything is read
  // See TouchKeys.
  uint32_t touched_db_ = 0;
  uint64_t touched_cursor_ = 0;

  // The current part.
  uint64_t read_ = 0;
  std::string input_;                      // read, but not parsed
  std::unique_ptr<SyncPayload> dump_;      // until the dump ends
  std::unique_ptr<CommandStream> stream_;  // the commands after it
};

}  // namespace cloakroom
