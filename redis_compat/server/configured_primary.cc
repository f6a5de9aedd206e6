#include "redis_compat/server/configured_primary.h"

#include <utility>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/config/config.h"
#include "redis_compat/config/config_file.h"
#include "redis_compat/config/config_text.h"
#include "store/base/text/text_lines.h"

namespace cloakroom {
namespace {

/// Applies only the `replicaof` lines of `file` and its includes, so that a mistake in another line
/// hides none of them.
Result<void> ApplyReplicaOf(const ConfigFile& file, int depth, Config& config) {
  constexpr int kNestedIncludesMax = 16;
  if (depth > kNestedIncludesMax)
    return Fail(Code::kInvalid, "{}: includes are nested too deep", file.path);
  for (std::string_view rest = file.text; !rest.empty();) {
    const std::optional<std::vector<std::string>> args = SplitArgs(Trimmed(NextLine(rest)));
    if (!args || args->size() < 2) continue;
    if (FindOption(args->front()) == FindOption("replicaof")) TRY_VOID(config.Direct(*args));
    if (!EqualsIgnoreCase(args->front(), "include")) continue;
    TRY(const std::vector<ConfigFile> included, ReadIncludedFiles({(*args)[1], "", file.path}));
    for (const ConfigFile& each : included) TRY_VOID(ApplyReplicaOf(each, depth + 1, config));
  }
  return {};
}

}  // namespace

Result<std::optional<PeerAddress>> ReadConfiguredPrimary(const std::string& path) {
  TRY(std::string text, ReadConfigFile(path));
  Config config;
  TRY_VOID(ApplyReplicaOf({path, std::move(text)}, 0, config));
  return config.settings().replica_of;
}

}  // namespace cloakroom
