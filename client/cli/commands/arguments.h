#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>
#include <vector>

namespace cloakroom {

/// Has `app` and the subcommands that it has by now print their help in plain words. An option's
/// value is called NUMBER or VALUE there, unless it has choices or a `type_name`.
void UsePlainHelp(CLI::App& app);

/// Parses all `words` but the first, which names the command. Prints the help or the mistake.
///   returns  nothing if the command is to run, else the exit code: 0 after --help, or 2
[[nodiscard]] std::optional<int> ParseArguments(CLI::App& app,
                                                const std::vector<std::string>& words);

}  // namespace cloakroom
