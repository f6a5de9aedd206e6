#pragma once

#include <cstdint>

#include "redis_compat/command/args.h"
#include "redis_compat/command/context.h"
#include "store/base/result.h"
#include "store/cluster/renames/value_offer.h"

namespace cloakroom {

/// The routing of a command that calls SendValue.
inline constexpr Routing kSendsValue{
    .scope = Routing::Scope::kFirstKey,
    .lost_job_error =
        "UNCERTAIN The primary was lost: the command may or may not have been executed"};

enum class Sent : uint8_t {
  kHere,     // no other shard is involved: the handler executes the command locally
  kDone,     // the other shard has the value
  kNotDone,  // the destination exists, or the source lacks the member
};

/// Sends the value of key args[1] to key args[2] if that key belongs to another shard, and
/// suspends the command until the outcome is known.
///   offer   the kind of transfer, the database, and whether to overwrite. SMOVE sends args[3]
///   errors  kVerbatim  CROSSSLOT if the value is too large, or the other shard's error
[[nodiscard]] Result<Sent> SendValue(CommandContext& ctx, Args args, ValueOffer offer);

}  // namespace cloakroom
