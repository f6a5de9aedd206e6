#pragma once

#include <cstdint>
#include <string>

#include "store/cluster/failover/attendance.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Pauses slot migration while a tool fetches the shards' dump files one by one. A slot that moved
/// in between would be in two files, or in none.
///
/// Before a node starts its file, it writes a new value to its own topology setting. No slot
/// changes its owner while such a setting exists. The tool does not report when it is done, so the
/// node removes its setting once the tool has had time to ask the next node.
class MigrationPause {
 public:
  /// The pause outlasts a file by its write time plus this margin, during which the tool syncs it.
  static constexpr TimeMs kGraceMs = 10'000;

  explicit MigrationPause(Clock& clock) : clock_(clock) {}

  [[nodiscard]] static std::string SettingOf(NodeId node);
  [[nodiscard]] static bool IsOn(const Topology& topology);

  /// Removes this node's setting if it has expired, and those of unreachable nodes. Called
  /// several times a second.
  ///   captures  whether this node is writing a dump file, or something that the file waits for
  ///   returns   whether `next` has changed
  [[nodiscard]] bool End(Topology& next, NodeId self, bool captures, SinceContact since_contact_ms);

 private:
  [[nodiscard]] bool IsOver(const std::string& value, bool captures);

  Clock& clock_;
  std::string value_;  // the value of this node's setting, which the fields below describe
  TimeMs began_ms_ = 0;
  TimeMs captured_ms_ = 0;     // when the file was last seen in progress
  bool file_is_done_ = false;  // later captures belong to other files
};

}  // namespace cloakroom
