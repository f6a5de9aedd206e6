#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "store/base/log.h"

namespace cloakroom {

/// Keeps what is logged while it exists.
class LogLines {
 public:
  LogLines() {
    Kept().clear();
    SetLogSink([](LogLevel /*level*/, std::string_view line) { Kept().emplace_back(line); });
  }
  ~LogLines() { SetLogSink(nullptr); }
  LogLines(const LogLines&) = delete;
  LogLines& operator=(const LogLines&) = delete;

  [[nodiscard]] const std::vector<std::string>& all() const { return Kept(); }

 private:
  static std::vector<std::string>& Kept() {
    static std::vector<std::string> lines;
    return lines;
  }
};

}  // namespace cloakroom
