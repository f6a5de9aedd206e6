#pragma once

#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"

namespace cloakroom {

/// Removes the conditions from the commands of a primary. A primary sends a command only if its
/// condition was true. Here it may be false: the key may be left out, or a field may wait for the
/// primary to end it.
///
///   SET k v XX GET, SET k v IFEQ old  -> SET k v
///   MSETEX 1 k v NX PXAT 5            -> MSETEX 1 k v PXAT 5
///   PEXPIREAT k 5 GT                  -> PEXPIREAT k 5
///   HSETEX k FNX FIELDS 1 f v         -> HSETEX k FIELDS 1 f v
///   HSETNX k f v                      -> HSET k f v
///   RESTORE-ASKING k 0 payload        -> RESTORE k 0 payload
///
/// HPEXPIREAT keeps its condition, because Valkey also names the fields for which it was false.
class DecidedConditions {
 public:
  /// Returns `args` without conditions, or `args` themselves if they have none. The words are valid
  /// until the next call.
  [[nodiscard]] Args Rewrite(Args args);

  /// The name that Rewrite gives to the command `name`.
  [[nodiscard]] static std::string_view PlainName(std::string_view name);

 private:
  [[nodiscard]] Args Options(Args args, size_t from);

  std::vector<std::string_view> words_;
};

}  // namespace cloakroom
