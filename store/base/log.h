#pragma once

#include <fmt/core.h>

#include <cstdint>
#include <string_view>
#include <utility>

namespace cloakroom {

/// From most verbose to most urgent. The names match the values of the `loglevel` option.
/// kNothing is only a threshold, which drops all lines.
enum class LogLevel : uint8_t { kDebug, kVerbose, kNotice, kWarning, kNothing };

/// Receives one log line, without the line break.
using LogSink = void (*)(LogLevel level, std::string_view line);

/// Sets the destination of log lines. With nullptr, the default, they are dropped.
void SetLogSink(LogSink sink);

/// Drops lines below `least`. The default is kNotice.
void SetLogLevel(LogLevel least);

[[nodiscard]] bool LogEnabled(LogLevel level);
void LogLine(LogLevel level, std::string_view line);

/// Logs one line. Never pass passwords, tokens or stored values.
template <typename... Args>
void Log(LogLevel level, fmt::format_string<Args...> format, Args&&... args) {
  if (LogEnabled(level)) LogLine(level, fmt::format(format, std::forward<Args>(args)...));
}

}  // namespace cloakroom
