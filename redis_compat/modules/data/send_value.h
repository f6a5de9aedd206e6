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
  kHere,     // no other shard is concerned: the handler executes the command itself
  kDone,     // the other shard has the value
  kNotDone,  // the destination exists, or the source lacks the member
};

/// Sends the value of the key args[1] to the key args[2], if that belongs to another shard.
///   offer   says the way, the database, and whether it replaces a value. A member is args[3]
///   errors  kVerbatim  CROSSSLOT for a value that is too large; what the other shard answers
[[nodiscard]] Result<Sent> SendValue(CommandContext& ctx, Args args, ValueOffer offer);

}  // namespace cloakroom
