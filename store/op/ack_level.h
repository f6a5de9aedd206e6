#pragma once

#include <cstdint>

namespace cloakroom {

/// How far a record must have come before the reply that depends on it may leave.
enum class AckLevel : uint8_t {
  kMemory,    // applied on this node
  kOs,        // handed to the kernel, and so survives the end of the process
  kDisk,      // synced, and so survives a power cut
  kReplicas,  // on all copies in step, in a cluster
  kSafe,      // on all copies in step, and synced here if there is a log on disk
  kReaders,   // visible at all replicas with a read lease. kReplicas and kSafe include this
};

/// What waits for a sync. A sync for background work delays no write.
enum class SyncFor : uint8_t { kReply, kBackground };

}  // namespace cloakroom
