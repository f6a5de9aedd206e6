#pragma once

#include <initializer_list>
#include <string>
#include <string_view>

#include "redis_compat/command/reply.h"

namespace cloakroom {

/// The HELP entry of one subcommand.
struct HelpLine {
  std::string_view usage;    // "ENCODING <key>"
  std::string_view meaning;  // one line
};

/// Writes the reply to `<family> HELP`: a syntax line, then two lines per subcommand, with HELP
/// itself last. `family` is in upper case.
inline Result<void> ReplyHelp(Reply& reply, std::string_view family,
                              std::initializer_list<HelpLine> lines) {
  TRY_VOID(reply.Array(1 + 2 * (lines.size() + 1)));
  TRY_VOID(reply.Simple(std::string(family) +
                        " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"));
  for (const HelpLine& line : lines) {
    TRY_VOID(reply.Simple(line.usage));
    TRY_VOID(reply.Simple("    " + std::string(line.meaning)));
  }
  TRY_VOID(reply.Simple("HELP"));
  return reply.Simple("    Prints this help.");
}

/// Redis's error for a subcommand with unknown or too many arguments.
inline tl::unexpected<Error> SubcommandSyntaxError(std::string_view family, std::string_view arg) {
  constexpr size_t kQuotedBytesMax = 128;
  return Fail(Code::kInvalid,
              "unknown subcommand or wrong number of arguments for '{}'. Try {} HELP.",
              arg.substr(0, kQuotedBytesMax), family);
}

}  // namespace cloakroom
