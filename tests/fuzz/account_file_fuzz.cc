// Any text is either read as users or refused with a message. The line of each user that was read
// makes the same user again.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/acl/account_file.h"
#include "store/base/check.h"
#include "tests/support/idle_commands.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  static const std::unique_ptr<Registry> kRegistry = MakeIdleCommands();
  const RuleContext context{*kRegistry, size % 2 == 0};
  std::vector<std::string_view> lines;
  for (std::string_view rest(reinterpret_cast<const char*>(data), size); !rest.empty();) {
    lines.push_back(rest.substr(0, rest.find('\n')));
    rest.remove_prefix(std::min(lines.back().size() + 1, rest.size()));
  }
  const Result<AclUsers> users = ReadUserLines(lines, "users.acl", context);
  if (!users) {
    CHECK(users.error().message.starts_with("users.acl:"));
    return 0;
  }
  for (const auto& [name, user] : *users) {
    const std::string line = UserLine(name, *user);
    const std::string_view one[] = {line};
    const Result<AclUsers> again = ReadUserLines(one, "users.acl", context);
    CHECK(again.has_value() && again->contains(name));
    const AclUser& read = *again->find(name)->second;
    CHECK(read.Rules() == user->Rules() && read.selectors.size() == user->selectors.size());
    for (size_t i = 0; i < read.selectors.size(); ++i)
      for (const auto& command : kRegistry->commands())
        CHECK(read.selectors[i].AllowsCommand(*command, "a") ==
              user->selectors[i].AllowsCommand(*command, "a"));
  }
  return 0;
}
