#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>
#include <vector>

namespace cloakroom {

/// Installs a simplified help format on `app` and its existing subcommands. Option values
/// appear as NUMBER or VALUE, unless the option has choices or a `type_name`.
void UsePlainHelp(CLI::App& app);

/// Makes the removed option `name` a usage error that names its `successor`. The help omits it.
void RefuseOption(CLI::App& app, const std::string& name, const std::string& successor);

/// Prints each option of the parsed `app` that has taken another option as its value, as after an
/// empty shell variable. A value may begin with dashes, so call this only after a failure.
void ReportMissingValues(const CLI::App& app);

/// Throws a usage error if an option of the parsed `app` has taken --dry-run as its value, so that
/// the command would really run, or an option with a password, which a later message could show.
void ThrowIfDangerous(const CLI::App& app);

/// Prints the help text or usage error that `error` stands for. Returns the exit code, 0 or 2.
[[nodiscard]] int ReportParseError(const CLI::App& app, const CLI::ParseError& error);

/// Parses `args`, skipping the command name at index 0. Prints any help text or usage error.
///   returns  nullopt if the command should run, or else the exit code: 0 after --help, or 2
[[nodiscard]] std::optional<int> ParseArguments(CLI::App& app,
                                                const std::vector<std::string>& args);

}  // namespace cloakroom
