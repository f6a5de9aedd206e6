#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/config/config_reader.h"
#include "redis_compat/config/config_rewrite.h"
#include "tests/support/idle_commands.h"

namespace cloakroom {

using testing::HasSubstr;
using testing::Not;

/// Reads texts as the file a.conf of a server with a few commands.
class ConfigFixture : public testing::Test {
 protected:
  /// Begins with the defaults. Returns the error, or an empty text.
  std::string Apply(std::string_view text) {
    config = Config();
    registry = MakeIdleCommands();
    logged.clear();
    ConfigReader reader(config, *registry,
                        [this](const Include& include) -> Result<std::vector<ConfigFile>> {
                          const auto it = files.find(include.pattern);
                          if (it == files.end())
                            return Fail(Code::kUnavailable, "no file '{}'", include.pattern);
                          return std::vector<ConfigFile>{{it->first, it->second}};
                        });
    if (const Result<void> read = reader.Read({"a.conf", std::string(text)}); !read)
      return read.error().message;
    const Result<std::vector<ConfigReader::Remark>> remarks = reader.Finish();
    if (!remarks) return remarks.error().message;
    for (const ConfigReader::Remark& remark : *remarks) logged += remark.text + "\n";
    return "";
  }

  /// The passwords of the default user of a server that starts with `config`.
  [[nodiscard]] Passwords Required() const { return config.FirstUsers().at("default")->passwords; }

  [[nodiscard]] std::string Rewritten(std::string_view text) const {
    return Rewritten(text, config.FirstUsers());
  }
  [[nodiscard]] std::string Rewritten(std::string_view text, const AclUsers& users) const {
    const Result<std::string> rewritten = RewriteConfigText(text, config, users);
    return rewritten ? *rewritten : "error: " + rewritten.error().message;
  }

  std::map<std::string, std::string> files;
  Config config;
  std::unique_ptr<Registry> registry;
  std::string logged;
};

}  // namespace cloakroom
