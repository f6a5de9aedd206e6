// Any text is either applied or refused with a message; what was applied, rewritten and read again
// gives the same options and users.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/config/config_reader.h"
#include "redis_compat/config/config_rewrite.h"
#include "store/base/check.h"
#include "tests/support/idle_commands.h"

namespace cloakroom {
namespace {

Result<void> Apply(const std::string& text, Config& config) {
  const std::unique_ptr<Registry> registry = MakeIdleCommands();
  ConfigReader reader(config, *registry,
                      [](const Include& /*include*/) { return std::vector<ConfigFile>(); });
  TRY_VOID(reader.Read({"a.conf", text}));
  TRY_VOID(reader.Finish());
  return {};
}

}  // namespace
}  // namespace cloakroom

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  const std::string text(reinterpret_cast<const char*>(data), size);
  Config config;
  const Result<void> applied = Apply(text, config);
  if (!applied) {
    CHECK(!applied.error().message.empty());
    return 0;
  }
  const Result<std::string> rewritten = RewriteConfigText(text, config, config.FirstUsers());
  CHECK(rewritten.has_value());
  Config again;
  CHECK(Apply(*rewritten, again).has_value());
  config.ForEach(
      [&](std::string_view name, const std::string& value) { CHECK(again.Get(name) == value); });
  const AclUsers users = again.FirstUsers();
  CHECK(users.size() == config.FirstUsers().size());
  for (const auto& [name, user] : config.FirstUsers())
    CHECK(users.contains(name) && users.find(name)->second->Rules() == user->Rules());
  return 0;
}
