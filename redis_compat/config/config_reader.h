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

/// Applies the lines of configuration files and of the command line. An error names the line:
///   Reading the configuration file, at line 3 of /etc/redis.conf
///   >>> 'prot (redacted)'
///   Bad directive or wrong number of arguments
///   Did you mean 'port'?
class ConfigReader {
 public:
  /// Reads the files that an `include` names. See ReadIncludedFiles.
  using ReadInclude = std::function<Result<std::vector<ConfigFile>>(const Include& include)>;

  /// A line for the log, which is not open while the configuration is read.
  struct Remark {
    LogLevel level;
    std::string text;
  };

  /// `registry` has all commands, and rename-command changes it.
  ConfigReader(Config& config, Registry& registry, ReadInclude read_include)
      : config_(config), registry_(registry), read_include_(std::move(read_include)) {}

  /// Applies each line of `file`. An empty path stands for the command line.
  [[nodiscard]] Result<void> Read(const ConfigFile& file) { return ReadFile(file, 0); }

  /// Checks what a later line could have mended. Called after the last file.
  ///   returns  a remark for each option that is not followed as it is written
  ///   errors   kUnavailable  a line asks for protection that is missing
  [[nodiscard]] Result<std::vector<Remark>> Finish();

 private:
  struct Line {
    std::string path;
    int number = 0;
    std::string shown;  // without secrets
  };
  struct UserLine {
    Line line;
    std::vector<std::string> rules;
    int part = 0;  // see part_
  };
  /// An option that an included file has set.
  struct Included {
    Line line;
    std::string text;                 // the value after that line
    std::optional<Line> overrider{};  // a later line of the main file
  };
  using Words = std::span<const std::string>;

  [[nodiscard]] Result<void> ReadFile(const ConfigFile& file, int depth);
  [[nodiscard]] Result<void> TakeLine(std::string_view text, int depth,
                                      std::vector<ConfigFile>& included);
  [[nodiscard]] Result<void> TakeOption(const Option& option, Words words);
  [[nodiscard]] Result<void> TakeUser(Words words, int depth);
  [[nodiscard]] Result<void> TakeRename(Words words);
  [[nodiscard]] Result<void> TakeOther(Words words);
  void NoteSource(const Option& option, int depth);
  void NoteOverride(const Line& line, std::string_view what, const Line& included);
  [[nodiscard]] Result<void> ReadUsers();
  [[nodiscard]] Result<AclUser> ReadUser(const std::string& name, const UserLine& declared);
  void Note(const Line& line, LogLevel level, const std::string& text);
  [[nodiscard]] static Error At(const Line& line, const Error& error);

  Config& config_;
  Registry& registry_;
  ReadInclude read_include_;
  Line line_;  // the one that is being applied
  std::vector<Remark> remarks_;
  std::set<std::string> remarked_;  // the texts of `remarks_` without their places

  // What Finish checks.
  std::optional<Error> needs_module_;  // of the first option with the name of a module
  bool loads_module_ = false;
  std::map<std::string, UserLine> user_lines_;  // the last one of each user
  int part_ = 0;                                // changes wherever a file begins or goes on
  std::optional<Line> replicate_renamed_;
  std::map<const Option*, Included> included_;
};

}  // namespace cloakroom
