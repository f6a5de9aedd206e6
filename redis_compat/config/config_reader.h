#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/command/registry.h"
#include "redis_compat/config/config.h"
#include "redis_compat/config/config_file.h"
#include "store/base/log.h"
#include "store/base/result.h"

namespace cloakroom {

/// Applies configuration files and command-line options to a Config. Errors identify the line:
///   Reading the configuration file, at line 3 of /etc/redis.conf
///   >>> 'prot (redacted)'
///   Bad directive or wrong number of arguments
///   Did you mean 'port'?
class ConfigReader {
 public:
  /// Reads the files that an `include` names. See ReadIncludedFiles.
  using ReadInclude = std::function<Result<std::vector<ConfigFile>>(const Include& include)>;

  /// A deferred log message. The log is not open yet while the configuration is being read.
  struct Remark {
    LogLevel level;
    std::string text;
  };

  /// `registry` holds all commands, and is modified by rename-command.
  ConfigReader(Config& config, Registry& registry, ReadInclude read_include)
      : config_(config), registry_(registry), read_include_(std::move(read_include)) {}

  /// Applies each line of `file`. An empty path denotes the command line.
  [[nodiscard]] Result<void> Read(const ConfigFile& file) { return ReadFile(file, 0); }

  /// Runs the checks that depend on the whole configuration. Call after the last file.
  ///   returns  a remark for each option that is not applied as written
  ///   errors   kUnavailable  a line requests a security feature that this server lacks
  [[nodiscard]] Result<std::vector<Remark>> Finish();

 private:
  struct Line {
    std::string path;
    int number = 0;
    std::string shown;  // the line's text with secrets redacted
  };
  struct UserLine {
    Line line;
    std::vector<std::string> rules;
    int part = 0;  // the value of part_ at this line
  };
  /// An option that an included file has set.
  struct Included {
    Line line;
    std::string text;                 // the option's value after `line`
    std::optional<Line> overrider{};  // a later line in the main file
  };
  using ArgList = std::span<const std::string>;

  [[nodiscard]] Result<void> ReadFile(const ConfigFile& file, int depth);
  [[nodiscard]] Result<void> TakeLine(std::string_view text, int depth,
                                      std::vector<ConfigFile>& included);
  [[nodiscard]] Result<void> TakeOption(const Option& option, ArgList args);
  [[nodiscard]] Result<void> TakeUser(ArgList args, int depth);
  [[nodiscard]] Result<void> TakeRename(ArgList args);
  [[nodiscard]] Result<void> TakeOther(ArgList args);
  void RecordSource(const Option& option, int depth);
  void ReportOverride(const Line& line, std::string_view what, const Line& included);
  [[nodiscard]] Result<void> ReadUsers();
  [[nodiscard]] Result<AclUser> ReadUser(const std::string& name, const UserLine& declared);
  void Report(const Line& line, LogLevel level, const std::string& text);
  [[nodiscard]] static Error At(const Line& line, const Error& error);

  Config& config_;
  Registry& registry_;
  ReadInclude read_include_;
  Line line_;  // the line being applied
  std::vector<Remark> remarks_;
  std::set<std::string> remarked_;  // the texts of `remarks_`, without locations

  // State that Finish checks after the last file.
  std::optional<Error> needs_module_;  // the error for the first option that needs a module
  bool loads_module_ = false;
  std::map<std::string, UserLine> user_lines_;  // each account's last line
  int part_ = 0;                                // incremented whenever a file starts or resumes
  std::optional<Line> replicate_renamed_;
  std::map<const Option*, Included> included_;
};

}  // namespace cloakroom
