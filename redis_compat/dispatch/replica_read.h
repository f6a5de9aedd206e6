#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"

namespace cloakroom {

class ClusterControl;
class Shard;

/// Whether a replica answers a session read itself, or why it forwards it.
enum class ReplicaRead : uint8_t {
  kLocal,
  kNoLease,
  kSlide,     // the primary must extend the session, clamp its timeouts, or record an address
  kToken,     // the token or device cookie is not the current one of a live session
  kDeadline,  // the session may have expired by the primary's clock
  kOtherShard,
  kCommand,   // the command is not SESSION.GET
  kPipeline,  // earlier forwarded requests of the connection are pending
};
/// INFO field names, indexed by ReplicaRead.
inline constexpr std::array<std::string_view, 8> kReplicaReadFields = {
    "session_reads_local",
    "session_reads_forwarded_no_lease",
    "session_reads_forwarded_slide",
    "session_reads_forwarded_token",
    "session_reads_forwarded_deadline",
    "session_reads_forwarded_other_shard",
    "session_reads_forwarded_command",
    "session_reads_forwarded_pipeline"};

/// Decides whether a replica may answer a session read, which it may only if the primary would
/// give the same reply and change nothing. Reads the clock, but has no side effects.
[[nodiscard]] ReplicaRead ProbeReplicaRead(const CommandSpec& spec, Args args, const Shard& shard,
                                           const ClusterControl& cluster);

}  // namespace cloakroom
