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
  kSlide,     // the primary has to record the use, or to cut the lifetimes
  kToken,     // it is not the newest token of a live session
  kDeadline,  // the session may have expired by the primary's clock
  kOtherShard,
  kCommand,   // it is not SESSION.GET
  kPipeline,  // it would have to wait for forwarded requests of its connection
};
/// The fields of INFO, by ReplicaRead.
inline constexpr std::array<std::string_view, 8> kReplicaReadFields = {
    "session_reads_local",
    "session_reads_forwarded_no_lease",
    "session_reads_forwarded_slide",
    "session_reads_forwarded_token",
    "session_reads_forwarded_deadline",
    "session_reads_forwarded_other_shard",
    "session_reads_forwarded_command",
    "session_reads_forwarded_pipeline"};

/// Decides about a session read that has arrived at a replica. It stays local only if the primary
/// would give the same reply and change nothing. Has no effects, and reads the clock.
[[nodiscard]] ReplicaRead ProbeReplicaRead(const CommandSpec& spec, Args args, const Shard& shard,
                                           const ClusterControl& cluster);

}  // namespace cloakroom
