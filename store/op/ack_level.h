#pragma once

#include <cstdint>

namespace cloakroom {

/// The durability that a log record must reach before a reply that depends on it is sent.
enum class AckLevel : uint8_t {
  kMemory,    // applied on this node
  kOs,        // written to the kernel; survives a process crash
  kDisk,      // synced; survives a power loss
  kReplicas,  // on all in-sync replicas, in a cluster
  kSafe,      // on all in-sync replicas, and synced locally if the log is on disk
  kReaders,   // visible on all replicas with a read lease; implied by kReplicas and kSafe
};

/// The purpose of a sync. A sync for background work never delays a write.
enum class SyncFor : uint8_t { kReply, kBackground };

}  // namespace cloakroom
