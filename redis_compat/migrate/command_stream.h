#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/migrate/aof_parser.h"
#include "redis_compat/migrate/migration_target.h"
#include "redis_compat/resp/request_parser.h"
#include "store/base/result.h"

namespace cloakroom {

/// Buffers copies of a transaction's commands until it is complete.
class CommandQueue {
 public:
  void Add(const StreamCommand& command);
  void Clear();
  [[nodiscard]] bool empty() const { return kept_.empty(); }
  /// The added commands in order. They are valid until the next call of Add or Clear.
  [[nodiscard]] std::span<const StreamCommand> Commands();

 private:
  struct Kept {
    uint32_t db;
    size_t arg_count;
  };
  std::string bytes_;
  std::vector<size_t> sizes_;  // sizes of all arguments
  std::vector<Kept> kept_;
  std::vector<std::string_view> views_;
  std::vector<StreamCommand> commands_;
};

/// Executes the commands that follow a dump in a Redis replication stream or append-only file.
/// Tracks the exact offset of the executed bytes.
class CommandStream {
 public:
  enum class Source : uint8_t {
    kPrimary,  // a connection
    kFile,     // an append-only file: see AofParser
  };
  /// `acknowledge` is called when the primary asks for the replica's offset. It reads applied().
  CommandStream(MigrationTarget& target, std::function<void()> acknowledge,
                Source source = Source::kPrimary)
      : target_(target), acknowledge_(std::move(acknowledge)), source_(source) {}
  CommandStream(const CommandStream&) = delete;
  CommandStream& operator=(const CommandStream&) = delete;

  static constexpr size_t kGroup = 32;

  /// Starts after a full sync: the next byte follows `offset`, and database `db` is selected.
  void Begin(uint64_t offset, uint32_t db);
  /// Resumes at `applied()` on a new connection. The primary resends an unfinished transaction.
  void Resume();

  /// Executes up to kGroup commands from the front of `input`.
  ///   returns  how many bytes were consumed; the rest must be passed again
  ///   starved  set to whether more input is needed before the next call
  ///   errors   kInvalid      the input at position() is malformed, so a full sync is needed
  ///            kUnavailable  the command at position() cannot be executed here
  [[nodiscard]] Result<size_t> Feed(std::string_view input, bool& starved);

  /// The offset of the executed bytes. During a transaction, it stays at the transaction's start.
  [[nodiscard]] uint64_t applied() const { return applied_; }
  /// The offset of the next command, or after an error, of the failed command.
  [[nodiscard]] uint64_t position() const { return taken_; }
  /// The minimum input that the current command needs, in bytes. 0: unknown.
  [[nodiscard]] size_t BytesNeeded() const {
    return source_ == Source::kFile ? file_parser_.BytesNeeded() : parser_.BytesNeeded();
  }
  [[nodiscard]] uint64_t commands() const { return commands_; }

 private:
  /// A parsed command that is not executed yet.
  struct Parsed {
    size_t first_arg;
    size_t arg_count;  // 0 for an annotation
    size_t bytes;      // length of the command in the input
    StreamCommand command;
  };
  /// The input after the parsed commands.
  struct Rest {
    size_t done = 0;  // bytes that can be discarded
    bool starved = false;
    std::optional<Error> error;
  };

  [[nodiscard]] Rest ParseAhead(std::string_view input);
  [[nodiscard]] RequestParser::Step ParseNext(std::string_view input, std::optional<Error>& error);
  [[nodiscard]] Result<void> Take(const StreamCommand& command);
  void Advance(size_t bytes);
  void Publish(Args args);
  [[nodiscard]] Result<void> Select(Args args);
  [[nodiscard]] Result<void> BeginTransaction();
  [[nodiscard]] Result<void> EndTransaction();

  MigrationTarget& target_;
  const std::function<void()> acknowledge_;
  const Source source_;
  RequestParser parser_;
  AofParser file_parser_;
  RequestArgs args_;
  std::vector<Parsed> parsed_;
  uint64_t taken_ = 0;    // bytes of the stream that were removed from the input
  uint64_t applied_ = 0;  // see applied()
  uint32_t db_ = 0;
  bool in_transaction_ = false;
  uint32_t db_before_ = 0;  // database that was selected before the transaction
  CommandQueue queue_;
  std::vector<StreamCommand> changes_;  // the write commands of the current transaction
  uint64_t commands_ = 0;
};

}  // namespace cloakroom
