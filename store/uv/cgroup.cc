#include "store/uv/cgroup.h"

#include <algorithm>
#include <charconv>
#include <fstream>
#include <string_view>

namespace cloakroom {
namespace {

// cgroup v1 has no value for "unlimited", and reports the largest possible size instead.
constexpr size_t kNoLimit = size_t{1} << 60;

/// Reads a cgroup limit file. Returns kNoLimit if the file is missing or sets no limit.
size_t ReadLimit(const std::string& path) {
  std::ifstream file(path);
  std::string text;
  size_t bytes = kNoLimit;
  if (!(file >> text)) return kNoLimit;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), bytes);
  // cgroup v2 reports "max" if there is no limit.
  if (error != std::errc{} || end != text.data() + text.size()) return kNoLimit;
  return std::min(bytes, kNoLimit);
}

/// Returns the smallest limit of the cgroup at `path` and its ancestors. In a container, `path` may
/// be a host path that does not exist, in which case `mount` itself is the container's cgroup.
size_t SmallestLimit(const std::string& mount, std::string path, std::string_view file) {
  size_t least = ReadLimit(mount + "/" + std::string(file));
  while (path.starts_with('/') && path.size() > 1) {
    least = std::min(least, ReadLimit(mount + path + "/" + std::string(file)));
    path.resize(path.rfind('/'));
  }
  return least;
}

/// Whether a comma-separated list such as "cpu,memory" contains `wanted`.
bool ListContains(std::string_view list, std::string_view wanted) {
  while (!list.empty()) {
    const std::string_view item = list.substr(0, list.find(','));
    if (item == wanted) return true;
    list.remove_prefix(std::min(list.size(), item.size() + 1));
  }
  return false;
}

}  // namespace

size_t CgroupMemoryLimit(const std::string& root) {
  const std::string groups = root + "/sys/fs/cgroup";
  std::ifstream membership(root + "/proc/self/cgroup");
  size_t least = kNoLimit;
  // Each line has the form number:controllers:path. For cgroup v2, the controller list is empty.
  for (std::string line; std::getline(membership, line);) {
    const size_t first = line.find(':');
    const size_t second = first == std::string::npos ? first : line.find(':', first + 1);
    if (second == std::string::npos) continue;
    const std::string controllers = line.substr(first + 1, second - first - 1);
    const std::string path = line.substr(second + 1);
    if (controllers.empty())
      least = std::min(least, SmallestLimit(groups, path, "memory.max"));
    else if (ListContains(controllers, "memory"))
      least = std::min(least, SmallestLimit(groups + "/memory", path, "memory.limit_in_bytes"));
  }
  return least == kNoLimit ? 0 : least;
}

}  // namespace cloakroom
