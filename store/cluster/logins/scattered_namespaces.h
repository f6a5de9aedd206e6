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

/// Whether, by the topology's settings, `ns` may have the policy `on-reuse revoke`. An empty `ns`
/// matches any namespace. Nodes that store no policies use this for routing.
[[nodiscard]] bool MayRevokeOnReuse(const std::map<std::string, std::string>& settings,
                                    std::string_view ns);

/// Maintains, on a primary, the topology settings that list scattered namespaces: those with
/// sessions outside their user's slot. It does the same for namespaces with blocks. See README.md
/// for the rules.
class ScatteredNamespaces {
 public:
  /// For this long after Admit, the shard does not declare itself free of scattered sessions.
  static constexpr int64_t kWantedUs = 1'000'000;
  /// How long Admit waits for an unreachable primary. Nodes exchange state about once a second.
  static constexpr int64_t kSpreadUs = 1'500'000;

  ScatteredNamespaces(Clock& clock, const Shard& shard) : clock_(clock), shard_(shard) {}

  /// Whether all primaries know the setting `name`, so that this shard may store a scattered
  /// session or a block. If not, Change proposes the setting, and the caller retries.
  ///   all_know  whether all primaries know a version of the topology
  [[nodiscard]] bool Admit(const Topology& newest, ShardId self, const std::string& name,
                           FunctionRef<bool(uint64_t version)> all_know);
  /// Called when this node stops serving. Another primary may then remove settings.
  void Stop() { standing_.clear(); }
  /// Applies the pending setting changes to `next`. Returns whether `next` should be proposed.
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
  // All three maps are keyed by the setting's name.
  // When Admit first saw the setting without this shard's mark.
  std::map<std::string, Since> standing_;
  std::map<std::string, int64_t> wanted_us_;  // the last call of Admit
  // The topology version on which this shard proposed its mark ("no scattered sessions"). The
  // proposal may still be accepted until a later version exists.
  std::map<std::string, uint64_t> proposed_;
};

}  // namespace cloakroom
