#pragma once

#include <cstddef>
#include <string>

namespace cloakroom {

/// The cgroup memory limit of this process, as set by Docker or Kubernetes: the smallest memory.max
/// (v2) or memory.limit_in_bytes (v1) of its group and all ancestors. 0 if unlimited.
///   root  the directory that contains proc/ and sys/; "/" except in tests
[[nodiscard]] size_t CgroupMemoryLimit(const std::string& root);

}  // namespace cloakroom
