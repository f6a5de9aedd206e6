#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "redis_compat/command/args.h"
#include "redis_compat/command/context.h"
#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom {

/// The unit of an expiry option: seconds or milliseconds, relative or as Unix time.
enum class ExpiryUnit : uint8_t { kNone, kSeconds, kMillis, kUnixSeconds, kUnixMillis };

/// A condition on the value of a string: IFEQ, IFNE, IFDEQ or IFDNE with its operand.
struct ValueCondition {
  bool equal = true;       // IFEQ, IFDEQ
  bool by_digest = false;  // IFDEQ, IFDNE
  std::string_view operand;

  /// Parses the condition named by args[i], if it is one. Precondition: an argument follows.
  [[nodiscard]] static std::optional<ValueCondition> Parse(Args args, size_t i);
  ///   errors  kInvalid  `operand` does not have the length of a digest
  [[nodiscard]] Result<bool> HoldsFor(std::string_view value) const;
};

/// The reply to DIGEST: the 64-bit XXH3 hash of `value`, as 16 hexadecimal digits.
[[nodiscard]] std::string ValueDigest(std::string_view value);

/// The options of SET, GETEX and MSETEX.
struct SetOptions {
  bool only_absent = false;    // NX
  bool only_present = false;   // XX
  bool get = false;            // GET
  bool keep_deadline = false;  // KEEPTTL
  bool persist = false;        // PERSIST
  ExpiryUnit unit = ExpiryUnit::kNone;
  size_t expiry_arg = 0;  // index of the number after EX, PX, EXAT or PXAT
  std::optional<ValueCondition> condition;
};

enum class SetOptionsOf : uint8_t { kSet, kGetEx, kMSetEx };

/// Parses the options from args[from] on. Conflicting or unsupported ones are a "syntax error".
[[nodiscard]] Result<SetOptions> ParseSetOptions(Args args, size_t from, SetOptionsOf command);

/// Parses `args[arg_index]` as an expiry time. Unlike in EXPIRE, the number must be positive.
///   errors  kInvalid     not an integer
///           kOutOfRange  0, negative, or beyond 64 bits of milliseconds
[[nodiscard]] Result<TimeMs> ParseDeadline(const CommandContext& ctx, Args args, size_t arg_index,
                                           ExpiryUnit unit);

/// "invalid expire time in '<command>' command"
[[nodiscard]] tl::unexpected<Error> InvalidExpireTime(const CommandContext& ctx);

}  // namespace cloakroom
