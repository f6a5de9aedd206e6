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

/// The length of the complete comment lines at the front of `input`. They begin with #. Redis
/// writes them if aof-timestamp-enabled is set.
size_t CommentBytes(std::string_view input) {
  size_t at = 0;
  while (at < input.size() && input[at] == '#') {
    const size_t end = input.substr(at, kLineBytesMax).find('\n');
    if (end == input.npos) break;
    at += end + 1;
  }
  return at;
}

/// Whether `input`, which may be incomplete, could be the start of a RESP array.
bool MayBeginArray(std::string_view input) {
  return input.empty() ||
         (input[0] == '*' && (input.size() == 1 || (input[1] >= '1' && input[1] <= '9')));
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
}

Result<size_t> CommandStream::Feed(std::string_view input, bool& starved) {
  const Rest rest = ParseAhead(input);
  starved = rest.starved;
  size_t used = 0;
  for (Parsed& each : parsed_) {
    each.command.db = db_;
    Advance(each.comment_bytes);
    TRY_VOID(Take(each.command));
    Advance(each.bytes);
    used += each.comment_bytes + each.bytes;
  }
  commands_ += parsed_.size();
  Advance(rest.done);
  if (rest.error) return tl::unexpected(*rest.error);
  return used + rest.done;
}

/// Parses a group of commands before executing any, so that their memory is prefetched.
CommandStream::Rest CommandStream::ParseAhead(std::string_view input) {
  constexpr RequestLimits kLimits{.arg_bytes_max = std::numeric_limits<uint32_t>::max()};
  const bool file = source_ == Source::kFile;
  args_.Clear();
  parsed_.clear();
  Rest rest;
  for (size_t at = 0; parsed_.size() < kGroup;) {
    const size_t first = args_.views.size();
    const size_t comment_bytes = file ? CommentBytes(input.substr(at)) : 0;
    const std::string_view front = input.substr(at + comment_bytes);
    RequestParser::Step step{RequestParser::Status::kNeedMore, 0};
    if (!file || MayBeginArray(front))
      step = parser_.Next(front, kLimits, args_);
    else if (front[0] != '#' || front.size() >= kLineBytesMax)
      rest.error = Error{Code::kInvalid, "expected * and a number of words"};
    if (step.status == RequestParser::Status::kError)
      rest.error = Error{Code::kInvalid, parser_.error()};
    if (step.status != RequestParser::Status::kRequest) {
      rest.done = comment_bytes + step.consumed;
      rest.starved = true;
      break;
    }
    parsed_.push_back({first, args_.views.size() - first, comment_bytes, step.consumed, {}});
    at += comment_bytes + step.consumed;
  }
  // The arguments have their final addresses only after the whole group is parsed.
  for (Parsed& each : parsed_) {
    args_.views[each.first_arg] = target_.OriginalName(args_.views[each.first_arg]);
    each.command = {db_, Args(std::span(args_.views).subspan(each.first_arg, each.arg_count)), {}};
    target_.Expect(each.command);
  }
  return rest;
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
