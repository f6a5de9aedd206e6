#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// Which members of a cluster use which password for an unshared default account. A topology
/// setting holds one line for each password: its hash, and the ids of those members. A line without
/// members is a retired password.
class MemberPasswords {
 public:
  static constexpr std::string_view kSetting = "member-passwords";
  static constexpr size_t kRetiredMax = 16;

  /// Reads the setting, and leaves out `self` and the nodes that are no longer members.
  MemberPasswords(const Topology& topology, NodeId self);

  /// Whether another member uses this password.
  [[nodiscard]] bool IsUsed(std::string_view hash) const;
  /// Whether this password is listed, although no member uses it, not even `self`.
  [[nodiscard]] bool IsRetired(std::string_view hash) const;
  /// The password of most other members, and of several the newest. Empty if there is none.
  [[nodiscard]] std::string MostUsed() const;
  /// Whether most other members use a password that is newer than that of `self`.
  [[nodiscard]] bool IsOwnOutdated() const;
  /// The password under which `self` is listed, or an empty string.
  [[nodiscard]] const std::string& own() const { return own_; }
  /// The setting with `self` listed under `hash`, or nowhere if that is empty.
  [[nodiscard]] std::string With(const std::string& hash) const;

 private:
  struct Line {
    std::string hash;
    std::vector<std::string> others{};
  };

  [[nodiscard]] const Line* Find(std::string_view hash) const;

  const std::string self_;
  std::string own_;
  std::vector<Line> lines_;  // the oldest first
};

}  // namespace cloakroom
