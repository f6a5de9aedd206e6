#include "redis_compat/migrate/command_stream.h"

#include <limits>
#include <utility>

#include "redis_compat/resp/limits.h"
#include "store/base/clear_buffer.h"
#include "store/base/number.h"

namespace cloakroom {
namespace {

// A buffer that has grown above this size during a huge transaction is freed afterwards.
constexpr size_t kKeepBytesMax = size_t{1} << 20;

enum class StreamKind : uint8_t { kChange, kSelect, kPing, kReplconf, kMulti, kExec, kPublish };

/// Classifies a command by its name. Most commands are data changes, which the length of the name
/// is enough to recognize.
StreamKind KindOf(std::string_view name) {
  const auto is = [name](std::string_view arg) { return EqualsIgnoreCase(name, arg); };
  switch (name.size()) {
    case 4:
      return is("PING") ? StreamKind::kPing : is("EXEC") ? StreamKind::kExec : StreamKind::kChange;
    case 5:
      return is("MULTI") ? StreamKind::kMulti : StreamKind::kChange;
    case 6:
      return is("SELECT") ? StreamKind::kSelect : StreamKind::kChange;
    case 7:
      return is("PUBLISH") ? StreamKind::kPublish : StreamKind::kChange;
    case 8:
      return is("REPLCONF")   ? StreamKind::kReplconf
             : is("SPUBLISH") ? StreamKind::kPublish
                              : StreamKind::kChange;
    default:
      return StreamKind::kChange;
  }
}

}  // namespace

void CommandQueue::Add(const StreamCommand& command) {
  for (const std::string_view arg : command.args.all()) {
    bytes_.append(arg);
    sizes_.push_back(arg.size());
  }
  kept_.push_back({command.db, command.args.size()});
}

void CommandQueue::Clear() {
  ClearBuffer(bytes_, kKeepBytesMax);
  sizes_.clear();
  kept_.clear();
}

std::span<const StreamCommand> CommandQueue::Commands() {
  views_.clear();
  commands_.clear();
  std::string_view rest = bytes_;
  for (const size_t size : sizes_) {
    views_.push_back(rest.substr(0, size));
    rest.remove_prefix(size);
  }
  std::span<const std::string_view> args = views_;
  for (const Kept& kept : kept_) {
    commands_.push_back({kept.db, Args(args.first(kept.arg_count)), {}});
    args = args.subspan(kept.arg_count);
  }
  return commands_;
}

void CommandStream::Begin(uint64_t offset, uint32_t db) {
  applied_ = offset;
  db_ = db;
  in_transaction_ = false;
  Resume();
}

void CommandStream::Resume() {
  taken_ = applied_;
  if (std::exchange(in_transaction_, false)) db_ = db_before_;
  queue_.Clear();
  parser_.Reset();
  file_parser_ = {};
}

Result<size_t> CommandStream::Feed(std::string_view input, bool& starved) {
  const Rest rest = ParseAhead(input);
  starved = rest.starved;
  size_t used = 0;
  for (Parsed& each : parsed_) {
    each.command.db = db_;
    if (each.arg_count > 0) {
      TRY_VOID(Take(each.command));
      ++commands_;
    }
    Advance(each.bytes);
    used += each.bytes;
  }
  Advance(rest.done);
  if (rest.error) return tl::unexpected(*rest.error);
  return used + rest.done;
}

/// Parses a group of commands before executing any, so that their memory is prefetched.
CommandStream::Rest CommandStream::ParseAhead(std::string_view input) {
  args_.Clear();
  parsed_.clear();
  Rest rest;
  for (size_t at = 0; parsed_.size() < kGroup;) {
    const size_t first = args_.views.size();
    const RequestParser::Step step = ParseNext(input.substr(at), rest.error);
    if (step.status != RequestParser::Status::kRequest) {
      rest.done = step.consumed;
      rest.starved = true;
      break;
    }
    parsed_.push_back({first, args_.views.size() - first, step.consumed, {}});
    at += step.consumed;
  }
  // The arguments have their final addresses only after the whole group is parsed.
  for (Parsed& each : parsed_) {
    if (each.arg_count == 0) continue;
    args_.views[each.first_arg] = target_.OriginalName(args_.views[each.first_arg]);
    each.command = {db_, Args(std::span(args_.views).subspan(each.first_arg, each.arg_count)), {}};
    target_.Expect(each.command);
  }
  return rest;
}

/// Parses the front of `input` with the source's parser, and appends any arguments to `args_`. Sets
/// `error` if the input is malformed.
RequestParser::Step CommandStream::ParseNext(std::string_view input, std::optional<Error>& error) {
  using Status = RequestParser::Status;
  if (source_ == Source::kFile) {
    const Result<size_t> bytes = file_parser_.Next(input, args_.views);
    if (bytes) return {*bytes > 0 ? Status::kRequest : Status::kNeedMore, *bytes};
    error = bytes.error();
    return {Status::kError, 0};
  }
  constexpr RequestLimits kLimits{.arg_bytes_max = std::numeric_limits<uint32_t>::max()};
  const RequestParser::Step step = parser_.Next(input, kLimits, args_);
  if (step.status == Status::kError) error = Error{Code::kInvalid, parser_.error()};
  return step;
}

void CommandStream::Advance(size_t bytes) {
  taken_ += bytes;
  if (!in_transaction_) applied_ = taken_;
}

Result<void> CommandStream::Take(const StreamCommand& command) {
  const Args args = command.args;
  switch (KindOf(args[0])) {
    case StreamKind::kSelect:
      return Select(args);
    case StreamKind::kPing:
      return {};
    case StreamKind::kReplconf:
      if (args.size() > 1 && args.Is(1, "GETACK")) acknowledge_();
      return {};
    case StreamKind::kMulti:
      return BeginTransaction();
    case StreamKind::kExec:
      return EndTransaction();
    case StreamKind::kPublish:
      if (args.size() != 3) return Fail(Code::kInvalid, "PUBLISH of {} words", args.size());
      if (in_transaction_) break;
      Publish(args);
      return {};
    case StreamKind::kChange:
      if (!in_transaction_) return target_.Execute(command);
      TRY_VOID(target_.Admit(command));
      break;
  }
  queue_.Add(command);
  return {};
}

void CommandStream::Publish(Args args) {
  target_.Publish(args[1], args[2], args.Is(0, "SPUBLISH"));
}

Result<void> CommandStream::Select(Args args) {
  int64_t db = 0;
  if (args.size() != 2 || !ParseInteger(args[1], db) || db < 0 ||
      db > std::numeric_limits<int32_t>::max())
    return Fail(Code::kInvalid, "SELECT with an invalid database");
  db_ = static_cast<uint32_t>(db);
  return {};
}

Result<void> CommandStream::BeginTransaction() {
  if (in_transaction_) return Fail(Code::kInvalid, "MULTI within MULTI");
  in_transaction_ = true;
  db_before_ = db_;
  return {};
}

Result<void> CommandStream::EndTransaction() {
  if (!in_transaction_) return Fail(Code::kInvalid, "EXEC without MULTI");
  const std::span<const StreamCommand> all = queue_.Commands();
  changes_.clear();
  for (const StreamCommand& command : all)
    if (KindOf(command.args[0]) == StreamKind::kChange) changes_.push_back(command);
  TRY_VOID(target_.ExecuteTransaction(changes_));
  in_transaction_ = false;
  for (const StreamCommand& command : all)
    if (KindOf(command.args[0]) == StreamKind::kPublish) Publish(command.args);
  queue_.Clear();
  return {};
}

}  // namespace cloakroom
