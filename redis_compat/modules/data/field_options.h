#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "redis_compat/command/args.h"
#include "redis_compat/command/context.h"
#include "redis_compat/modules/data/set_options.h"
#include "store/base/result.h"
#include "store/operations/data/key.h"

namespace cloakroom {

/// The arguments after the key of a hash field expiry command.
/// Redis 8.0 requires the options before FIELDS. Later versions also accept and replicate them
/// after the fields, so both orders are parsed. The errors are those of Redis 8.0.
struct FieldOptions {
  std::span<const std::string_view> fields;  // for HSETEX: field, value, field, value, ...
  std::optional<TimeMs> deadline;            // store time, at least 1
  DeadlineRule rule;                         // NX, XX, GT, LT
  bool persist = false;                      // PERSIST
  bool keep_deadlines = false;               // KEEPTTL
  bool only_new_fields = false;              // FNX
  bool only_old_fields = false;              // FXX
  bool only_new_key = false;                 // NX of HSETEX, a Valkey extension
  bool only_old_key = false;                 // XX of HSETEX
};

/// key FIELDS count field ..., as in HTTL, HPERSIST and HGETDEL.
[[nodiscard]] Result<std::span<const std::string_view>> ParseFields(Args args);
/// key time [NX | XX | GT | LT] FIELDS count field ...
[[nodiscard]] Result<FieldOptions> ParseHExpire(const CommandContext& ctx, Args args,
                                                ExpiryUnit unit);
/// key [EX | PX | EXAT | PXAT time | PERSIST] FIELDS count field ...
[[nodiscard]] Result<FieldOptions> ParseHGetEx(const CommandContext& ctx, Args args);
/// key [NX | XX] [FNX | FXX] [EX | PX | EXAT | PXAT time | KEEPTTL] FIELDS count field value ...
[[nodiscard]] Result<FieldOptions> ParseHSetEx(const CommandContext& ctx, Args args);

}  // namespace cloakroom
