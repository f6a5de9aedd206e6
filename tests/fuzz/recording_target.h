#pragma once

#include <span>
#include <string>
#include <string_view>

#include "redis_compat/migrate/decided_conditions.h"
#include "redis_compat/migrate/migration_target.h"
#include "redis_compat/migrate/unsupported_commands.h"

namespace cloakroom {

/// Writes down what it is asked for, and what the parsers of a copy make of each command.
class RecordingTarget final : public MigrationTarget {
 public:
  void SetPrimaryTime(TimeMs wall) override { text += "time " + std::to_string(wall) + "\n"; }
  [[nodiscard]] TimeMs wall_offset_ms() const override { return 0; }
  [[nodiscard]] bool Ready() const override { return true; }
  [[nodiscard]] const Keyspace& keys() const override { return keys_; }
  void BeginFullSync() override { text += "begin\n"; }
  void Commit(WriteBatch& batch) override {
    text.append("commit ").append(batch.bytes()).append("\n");
    batch.Clear();
  }
  void EndFullSync(const RdbImport::Report& report) override {
    text += "end " + std::to_string(report.keys) + "\n";
  }
  void AbortFullSync(bool retries) override { text += retries ? "abort\n" : "give up\n"; }
  Result<void> Execute(const StreamCommand& command) override {
    text += std::to_string(command.db);
    for (const std::string_view word : decided_.Rewrite(command.args).all())
      text.append(" ").append(word);
    text += WrittenKey(FindUnsupportedCommand(command.args), command.args).value_or("");
    if (const auto slots = EmptiedSlots(command.args)) text += std::to_string(slots->count());
    text += "\n";
    return command.args.Is(0, "LPUSH") ? Fail(Code::kUnavailable, "a list") : Result<void>();
  }
  Result<void> ExecuteTransaction(std::span<const StreamCommand> commands) override {
    text += "multi\n";
    Result<void> done;
    for (const StreamCommand& command : commands)
      if (done) done = Execute(command);
    text += "exec\n";
    return done;
  }
  void Publish(std::string_view channel, std::string_view message, bool sharded) override {
    text.append(sharded ? "spublish " : "publish ")
        .append(channel)
        .append(" ")
        .append(message)
        .append("\n");
  }

  std::string text;

 private:
  Keyspace keys_{4, 1};
  DecidedConditions decided_;
};

}  // namespace cloakroom
