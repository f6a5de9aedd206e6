#include "redis_compat/modules/data/set_options.h"

#include <fmt/format.h>

#include <limits>
#include <string_view>

#include "store/base/hash.h"

namespace cloakroom {
namespace {

constexpr size_t kDigestBytes = 16;

struct ExpiryOption {
  std::string_view name;
  ExpiryUnit unit;
};
constexpr ExpiryOption kExpiryOptions[] = {
    {"EX", ExpiryUnit::kSeconds},
    {"PX", ExpiryUnit::kMillis},
    {"EXAT", ExpiryUnit::kUnixSeconds},
    {"PXAT", ExpiryUnit::kUnixMillis},
};

/// Parses argument `i` if it is an expiry option, with the number after it. If the same option is
/// repeated, the last one counts. A second expiry option of another kind is refused.
bool TakeExpiry(Args args, size_t i, SetOptions& options) {
  if (options.keep_deadline || options.persist || i + 1 >= args.size()) return false;
  for (const ExpiryOption& expiry : kExpiryOptions) {
    if (!args.Is(i, expiry.name)) continue;
    if (options.unit != ExpiryUnit::kNone && options.unit != expiry.unit) return false;
    options.unit = expiry.unit;
    options.expiry_arg = i + 1;
    return true;
  }
  return false;
}

/// Parses argument `i` if it is an option without a value.
bool TakeFlag(Args args, size_t i, SetOptionsOf command, SetOptions& options) {
  const bool has_expiry = options.unit != ExpiryUnit::kNone;
  if (command == SetOptionsOf::kGetEx) {
    if (!args.Is(i, "PERSIST") || has_expiry) return false;
    return options.persist = true;
  }
  if (args.Is(i, "NX")) return options.only_absent = !options.only_present;
  if (args.Is(i, "XX")) return options.only_present = !options.only_absent;
  if (args.Is(i, "GET")) return options.get = command == SetOptionsOf::kSet;
  if (args.Is(i, "KEEPTTL")) return options.keep_deadline = !has_expiry;
  return false;
}

/// Parses argument `i` if it is a condition on the value, with the argument after it. As in Redis,
/// it may not follow NX, XX or a condition of another kind.
bool TakeCondition(Args args, size_t i, SetOptions& options) {
  if (options.only_absent || options.only_present || i + 1 >= args.size()) return false;
  const std::optional<ValueCondition> before = options.condition;
  options.condition = ValueCondition::Parse(args, i);
  return options.condition && (!before || (before->equal == options.condition->equal &&
                                           before->by_digest == options.condition->by_digest));
}

}  // namespace

std::optional<ValueCondition> ValueCondition::Parse(Args args, size_t i) {
  const bool by_digest = args.Is(i, "IFDEQ") || args.Is(i, "IFDNE");
  if (!by_digest && !args.Is(i, "IFEQ") && !args.Is(i, "IFNE")) return std::nullopt;
  return ValueCondition{args.Is(i, "IFEQ") || args.Is(i, "IFDEQ"), by_digest, args[i + 1]};
}

Result<bool> ValueCondition::HoldsFor(std::string_view value) const {
  if (!by_digest) return (value == operand) == equal;
  if (operand.size() != kDigestBytes)
    return Fail(Code::kInvalid, "must be exactly {} hexadecimal characters", kDigestBytes);
  return EqualsIgnoreCase(ValueDigest(value), operand) == equal;
}

std::string ValueDigest(std::string_view value) {
  return fmt::format("{:0{}x}", HashBytes(value, 0), kDigestBytes);
}

Result<SetOptions> ParseSetOptions(Args args, size_t from, SetOptionsOf command) {
  SetOptions options;
  for (size_t i = from; i < args.size(); ++i) {
    if (TakeFlag(args, i, command, options)) continue;
    if (!TakeExpiry(args, i, options) &&
        (command != SetOptionsOf::kSet || !TakeCondition(args, i, options)))
      return Fail(Code::kInvalid, "syntax error");
    ++i;
  }
  return options;
}

Result<TimeMs> ParseDeadline(const CommandContext& ctx, Args args, size_t arg_index,
                             ExpiryUnit unit) {
  TRY(int64_t time, args.Integer(arg_index));
  if (time <= 0) return InvalidExpireTime(ctx);
  if (unit == ExpiryUnit::kSeconds || unit == ExpiryUnit::kUnixSeconds) {
    if (__builtin_mul_overflow(time, 1000, &time)) return InvalidExpireTime(ctx);
  }
  if (unit == ExpiryUnit::kSeconds || unit == ExpiryUnit::kMillis) {
    if (__builtin_add_overflow(time, ctx.now, &time)) return InvalidExpireTime(ctx);
    return time;
  }
  return ctx.FromWall(time);
}

tl::unexpected<Error> InvalidExpireTime(const CommandContext& ctx) {
  return Fail(Code::kOutOfRange, "invalid expire time in '{}' command", ctx.command.full_name);
}

}  // namespace cloakroom
