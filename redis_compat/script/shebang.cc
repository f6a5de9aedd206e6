#include "redis_compat/script/shebang.h"

#include <algorithm>
#include <span>
#include <utility>

#include "redis_compat/resp/inline_args.h"

namespace cloakroom {
namespace {

constexpr std::pair<std::string_view, Shebang::Flag> kFlags[] = {
    {"no-writes", Shebang::kNoWrites},
    {"allow-oom", Shebang::kAllowOom},
    {"allow-stale", Shebang::kAllowStale},
    {"no-cluster", Shebang::kNotInCluster},
    {"allow-cross-slot-keys", Shebang::kAllowCrossSlotKeys},
};
Result<void> ReadFlags(std::string_view names, Shebang& shebang) {
  for (bool more = !names.empty(); more;) {
    const size_t comma = names.find(',');
    const std::string_view name = names.substr(0, comma);
    more = comma != names.npos;
    if (more) names.remove_prefix(comma + 1);
    const auto* const flag = std::find_if(std::begin(kFlags), std::end(kFlags),
                                          [name](const auto& each) { return each.first == name; });
    if (flag == std::end(kFlags))
      return Fail(Code::kInvalid, "Unexpected flag in script shebang: {}", name);
    shebang.flags |= flag->second;
  }
  return {};
}

}  // namespace

Result<Shebang> ReadShebang(std::string_view script) {
  Shebang shebang;
  if (!script.starts_with("#!")) return shebang;
  shebang.given = true;
  shebang.bytes = script.find('\n');
  if (shebang.bytes == script.npos) return Fail(Code::kInvalid, "Invalid script shebang");
  RequestArgs args;
  if (!SplitInline(script.substr(0, shebang.bytes), args))
    return Fail(Code::kInvalid, "Invalid engine in script shebang");
  if (args.views[0] != "#!lua")
    return Fail(Code::kInvalid, "Unexpected engine in script shebang: {}", args.views[0]);
  for (const std::string_view option : std::span(args.views).subspan(1)) {
    constexpr std::string_view kOption = "flags=";
    if (!option.starts_with(kOption))
      return Fail(Code::kInvalid, "Unknown lua shebang option: {}", option);
    TRY_VOID(ReadFlags(option.substr(kOption.size()), shebang));
  }
  return shebang;
}

}  // namespace cloakroom
