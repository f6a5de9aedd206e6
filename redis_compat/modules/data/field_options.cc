#include "redis_compat/modules/data/field_options.h"

#include <algorithm>
#include <vector>

#include "store/base/function_ref.h"
#include "store/rdb/rdb_format.h"

namespace cloakroom {
namespace {

constexpr std::string_view kCountIsNotPositive = "Number of fields must be a positive integer";

tl::unexpected<Error> WrongNumberOfArgs(const CommandContext& ctx) {
  return Fail(Code::kInvalid, "wrong number of arguments for '{}' command", ctx.command.full_name);
}

ExpiryUnit UnitOfOption(Args args, size_t arg_index) {
  if (args.Is(arg_index, "EX")) return ExpiryUnit::kSeconds;
  if (args.Is(arg_index, "PX")) return ExpiryUnit::kMillis;
  if (args.Is(arg_index, "EXAT")) return ExpiryUnit::kUnixSeconds;
  return args.Is(arg_index, "PXAT") ? ExpiryUnit::kUnixMillis : ExpiryUnit::kNone;
}

/// Parses args[arg_index] as the expiry time of a hash field. Unlike in SET, 0 is allowed.
Result<TimeMs> ParseFieldDeadline(const CommandContext& ctx, Args args, size_t arg_index,
                                  ExpiryUnit unit) {
  TRY(int64_t time, args.Integer(arg_index));
  if (time < 0) return Fail(Code::kOutOfRange, "invalid expire time, must be >= 0");
  const bool seconds = unit == ExpiryUnit::kSeconds || unit == ExpiryUnit::kUnixSeconds;
  const bool relative = unit == ExpiryUnit::kSeconds || unit == ExpiryUnit::kMillis;
  const TimeMs latest = kRedisFieldDeadlineMax - (relative ? ctx.ToWall(ctx.now) : 0);
  // Valkey has no upper limit on field expiry times, so accept any time in a replication stream.
  if (ctx.client.origin.decides_expiry && unit == ExpiryUnit::kUnixMillis)
    return StorableDeadline(ctx.FromWall(time));
  if (time > (seconds ? latest / 1000 : latest)) return InvalidExpireTime(ctx);
  if (seconds) time *= 1000;
  return std::max<TimeMs>(relative ? ctx.now + time : ctx.FromWall(time), 1);
}

/// Parses FIELDS count field ..., which begin at args[at] and end the command.
Result<std::span<const std::string_view>> ParseFieldsAt(Args args, size_t at,
                                                        std::string_view bad_count) {
  if (at + 1 >= args.size() || !args.Is(at, "FIELDS"))
    return Fail(Code::kInvalid,
                "Mandatory argument FIELDS is missing or not at the right position");
  TRY(const int64_t count, args.Integer(at + 1, bad_count));
  if (count < 1) return Fail(Code::kInvalid, "{}", bad_count);
  if (static_cast<uint64_t>(count) != args.size() - at - 2)
    return Fail(Code::kInvalid, "The `numfields` parameter must match the number of arguments");
  return args.From(at + 2);
}

/// Accepts options before or after the FIELDS list. `parse` expects the fields last. If it fails,
/// it is called again with any trailing arguments moved before FIELDS. `stride` is the number of
/// arguments per field.
Result<FieldOptions> ParseInEitherOrder(Args args, size_t stride,
                                        FunctionRef<Result<FieldOptions>(Args)> parse) {
  Result<FieldOptions> as_given = parse(args);
  if (as_given) return as_given;
  size_t at = 2;
  while (at + 1 < args.size() && !args.Is(at, "FIELDS")) ++at;
  int64_t count = 0;
  if (at + 1 >= args.size() || !ParseInteger(args[at + 1], count) || count < 1 ||
      static_cast<uint64_t>(count) > (args.size() - at - 2) / stride)
    return as_given;
  const size_t size = static_cast<size_t>(count) * stride;
  std::vector<std::string_view> argv(args.all().begin(), args.all().end());
  const auto first = argv.begin() + static_cast<std::ptrdiff_t>(at);
  std::rotate(first, first + static_cast<std::ptrdiff_t>(2 + size), argv.end());
  Result<FieldOptions> rotated = parse(Args(argv));
  if (!rotated || rotated->fields.size() != size) return as_given;
  rotated->fields = args.From(at + 2).first(size);
  return rotated;
}

/// Adds the condition in args[arg_index] to `rule`. Returns false if the argument is not a
/// condition, or conflicts with `rule`.
bool AddCondition(Args args, size_t arg_index, DeadlineRule& rule) {
  DeadlineRule with = rule;
  if (args.Is(arg_index, "NX"))
    with.only_without = true;
  else if (args.Is(arg_index, "XX"))
    with.only_with = true;
  else if (args.Is(arg_index, "GT"))
    with.only_later = true;
  else if (args.Is(arg_index, "LT"))
    with.only_earlier = true;
  else
    return false;
  if (with.only_later && with.only_earlier) return false;
  if (with.only_without && (with.only_with || with.only_later || with.only_earlier)) return false;
  rule = with;
  return true;
}

Result<FieldOptions> ParseHGetExInOrder(const CommandContext& ctx, Args args) {
  FieldOptions options;
  size_t at = 2;
  if (const ExpiryUnit unit = UnitOfOption(args, at); unit != ExpiryUnit::kNone) {
    TRY(options.deadline, ParseFieldDeadline(ctx, args, at + 1, unit));
    at += 2;
  } else if (args.Is(at, "PERSIST")) {
    options.persist = true;
    ++at;
  }
  if (at + 1 >= args.size()) return WrongNumberOfArgs(ctx);
  TRY(options.fields, ParseFieldsAt(args, at, kCountIsNotPositive));
  return options;
}

/// Parses the HSETEX option at args[at]. Returns the number of arguments consumed.
Result<size_t> ParseHSetExOption(const CommandContext& ctx, Args args, size_t at,
                                 FieldOptions& options) {
  const ExpiryUnit unit = UnitOfOption(args, at);
  if (unit != ExpiryUnit::kNone || args.Is(at, "KEEPTTL")) {
    if (options.deadline || options.keep_deadlines)
      return Fail(Code::kInvalid,
                  "Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified");
    options.keep_deadlines = unit == ExpiryUnit::kNone;
    if (options.keep_deadlines) return 1;
    if (at + 1 == args.size()) return Fail(Code::kInvalid, "missing expire time");
    TRY(options.deadline, ParseFieldDeadline(ctx, args, at + 1, unit));
    return 2;
  }
  if (args.Is(at, "FNX") || args.Is(at, "FXX")) {
    if (options.only_new_fields || options.only_old_fields)
      return Fail(Code::kInvalid, "Only one of FXX or FNX arguments can be specified");
    (args.Is(at, "FNX") ? options.only_new_fields : options.only_old_fields) = true;
    return 1;
  }
  if (!args.Is(at, "NX") && !args.Is(at, "XX"))
    return Fail(Code::kInvalid, "unknown argument: {}", args[at]);
  if (options.only_new_key || options.only_old_key)
    return Fail(Code::kInvalid, "Only one of XX or NX arguments can be specified");
  (args.Is(at, "NX") ? options.only_new_key : options.only_old_key) = true;
  return 1;
}

Result<FieldOptions> ParseHSetExInOrder(const CommandContext& ctx, Args args) {
  FieldOptions options;
  size_t at = 2;
  while (at < args.size() && !args.Is(at, "FIELDS")) {
    TRY(const size_t arg_count, ParseHSetExOption(ctx, args, at, options));
    at += arg_count;
  }
  if (at == args.size()) return Fail(Code::kInvalid, "missing FIELDS argument");
  if (at + 3 >= args.size()) return WrongNumberOfArgs(ctx);
  constexpr std::string_view kBadCount = "invalid number of fields";
  TRY(const int64_t count, args.Integer(at + 1, kBadCount));
  if (count < 1 || count > INT32_MAX) return Fail(Code::kInvalid, "{}", kBadCount);
  options.fields = args.From(at + 2);
  if (options.fields.size() != 2 * static_cast<size_t>(count)) return WrongNumberOfArgs(ctx);
  return options;
}

}  // namespace

Result<std::span<const std::string_view>> ParseFields(Args args) {
  return ParseFieldsAt(args, 2, kCountIsNotPositive);
}

Result<FieldOptions> ParseHExpire(const CommandContext& ctx, Args args, ExpiryUnit unit) {
  return ParseInEitherOrder(args, 1, [&](Args argv) -> Result<FieldOptions> {
    FieldOptions options;
    TRY(options.deadline, ParseFieldDeadline(ctx, argv, 2, unit));
    size_t at = 3;
    while (at < argv.size() && AddCondition(argv, at, options.rule)) ++at;
    TRY(options.fields, ParseFieldsAt(argv, at, "Parameter `numFields` should be greater than 0"));
    return options;
  });
}

Result<FieldOptions> ParseHGetEx(const CommandContext& ctx, Args args) {
  return ParseInEitherOrder(args, 1, [&](Args argv) { return ParseHGetExInOrder(ctx, argv); });
}

Result<FieldOptions> ParseHSetEx(const CommandContext& ctx, Args args) {
  return ParseInEitherOrder(args, 2, [&](Args argv) { return ParseHSetExInOrder(ctx, argv); });
}

}  // namespace cloakroom
