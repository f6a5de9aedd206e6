#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"
#include "store/base/time.h"

namespace cloakroom {

/// Rewrites a relative expiry in a command as an absolute one. Redis 7 does this itself before it
/// replicates a command, but older versions replicate what the client sent.
///
///   SET k v EX 10, SETEX k 10 v   -> SET k v PXAT ...
///   EXPIRE k 10, PEXPIRE k 10000  -> PEXPIREAT k ...
///   GETEX k EX 10                 -> GETEX k PXAT ...
///   RESTORE k 10000 payload       -> RESTORE k ... payload ABSTTL
class AbsoluteExpiry {
 public:
  /// Returns `args` with any TTL converted relative to `now`. Valid until the next call.
  [[nodiscard]] Args Rewrite(Args args, TimeMs now);

 private:
  bool Replace(Args args, size_t arg_index, int64_t unit_ms, TimeMs now);
  [[nodiscard]] Args Options(Args args, size_t from, TimeMs now);
  [[nodiscard]] Args SetWithTime(Args args, int64_t unit_ms, TimeMs now);
  [[nodiscard]] Args Expire(Args args, int64_t unit_ms, TimeMs now);
  [[nodiscard]] Args Restore(Args args, TimeMs now);

  std::vector<std::string_view> args_;
  std::string instant_;
};

}  // namespace cloakroom
