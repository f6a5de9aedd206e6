#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "store/base/function_ref.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Whether the settings of a topology say that `ns` may have the policy `on-reuse revoke`. Empty:
/// whether any namespace may. Nodes that have no policies route by this.
[[nodiscard]] bool MayRevokeOnReuse(const std::map<std::string, std::string>& settings,
                                    std::string_view ns);

/// Keeps the settings of the topology that name scattered namespaces, for the primary of one shard.
/// README.md has the rules.
class ScatteredNamespaces {
 public:
  /// How long a shard does not say that it has no strays after it was asked to admit one.
  static constexpr int64_t kWantedUs = 1'000'000;
  /// How long a stray waits for a silent primary. Nodes exchange news about once a second.
  static constexpr int64_t kSpreadUs = 1'500'000;

  ScatteredNamespaces(Clock& clock, const Shard& shard) : clock_(clock), shard_(shard) {}

  /// Whether this shard may get a session of `ns` that is not in the slot of its user. If not,
  /// Change sees to it, and the caller asks again.
  ///   all_know  whether all primaries know a version of the topology
  [[nodiscard]] bool Admit(const Topology& newest, ShardId self, std::string_view ns,
                           FunctionRef<bool(uint64_t version)> all_know);
  /// Called when this node ceases to serve. Another primary may then remove settings.
  void Stop() { standing_.clear(); }
  /// Adds to `next` what the other nodes must know. Returns whether `next` is to be proposed.
  [[nodiscard]] bool Change(Topology& next, ShardId self);

 private:
  struct Since {
    uint64_t version;
    int64_t us;
  };

  [[nodiscard]] bool ChangeReuse(Topology& next, ShardId self);

  Clock& clock_;
  const Shard& shard_;
  int64_t next_reuse_check_us_ = 0;
  // All by the name of the setting.
  std::map<std::string, Since> standing_;     // when Admit first found it without this shard's mark
  std::map<std::string, int64_t> wanted_us_;  // when Admit was called last
  // The version from which this shard has proposed that it has no strays. Until there is a later
  // one, that proposal may still be accepted.
  std::map<std::string, uint64_t> proposed_;
};

}  // namespace cloakroom
