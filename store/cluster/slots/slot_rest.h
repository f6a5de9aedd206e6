#pragma once

#include <cstdint>
#include <string>

#include "store/cluster/failover/attendance.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Keeps all slots with their owners while a tool fetches the dump files of the shards, one after
/// the other. A slot that moved in between would be in two files, or in none.
///
/// Before a node begins its file, it gives its own setting of the topology a new value. No slot
/// changes its owner while there is such a setting. The tool does not tell when it is done, so the
/// node removes its setting when the tool has had time to ask the next one.
class SlotRest {
 public:
  /// How long slots rest after a file, beyond the time that the file has taken. The tool syncs it.
  static constexpr TimeMs kGraceMs = 10'000;

  explicit SlotRest(Clock& clock) : clock_(clock) {}

  [[nodiscard]] static std::string SettingOf(NodeId node);
  [[nodiscard]] static bool IsOn(const Topology& topology);

  /// Removes this node's setting if its time is over, and those of nodes that are gone. Called
  /// several times a second.
  ///   captures  whether this node is writing a dump file, or something that the file waits for
  ///   returns   whether `next` has changed
  [[nodiscard]] bool End(Topology& next, NodeId self, bool captures, SilenceOf silent_ms);

 private:
  [[nodiscard]] bool IsOver(const std::string& value, bool captures);

  Clock& clock_;
  std::string value_;  // of this node's setting, to which the following belongs
  TimeMs began_ms_ = 0;
  TimeMs captured_ms_ = 0;     // when the file was last seen under way
  bool file_is_done_ = false;  // later captures are those of other files
};

}  // namespace cloakroom
