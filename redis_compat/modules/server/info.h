#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "redis_compat/command/context.h"
#include "store/base/byte_buffer.h"
#include "store/base/format.h"

namespace cloakroom {

/// Builds the text of INFO, which has sections of name:value lines.
class InfoText {
 public:
  /// Begins a section: "# Clients", after an empty line if it is not the first.
  void Section(std::string_view title);
  template <typename Value>
  void Field(std::string_view name, const Value& value) {
    // INFO has hundreds of fields, and interpreting a format would take most of its time.
    if constexpr (std::is_convertible_v<Value, std::string_view>)
      Text(name, value);
    else if constexpr (std::is_integral_v<Value> && sizeof(Value) > 1 && std::is_signed_v<Value>)
      Integer(name, int64_t{value});
    else if constexpr (std::is_integral_v<Value> && sizeof(Value) > 1)
      Integer(name, uint64_t{value});
    else
      Text(name, fmt::format("{}", value));
  }
  /// Writes a number with two decimals.
  void Decimal(std::string_view name, double value) { Text(name, fmt::format("{:.2f}", value)); }
  void Microseconds(std::string_view name, double seconds) {
    Text(name, fmt::format("{:.6f}", seconds));
  }
  /// Writes two lines: the bytes, and name_human in K, M or G.
  void Bytes(std::string_view name, uint64_t bytes);

  [[nodiscard]] std::string_view text() const { return text_.view(); }

 private:
  void Text(std::string_view name, std::string_view value);
  void Integer(std::string_view name, int64_t value);
  void Integer(std::string_view name, uint64_t value);

  ByteBuffer text_;
};

/// A size such as "1.02M", for the *_human fields.
[[nodiscard]] std::string HumanBytes(uint64_t bytes);

/// Information about the process by field name, from ServerControl::ForEachInfoField.
using InfoFields = std::map<std::string, std::string, std::less<>>;

// Each function writes one section with its heading.
void InfoServer(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoClients(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoMemory(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoPersistence(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoStats(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoReplication(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoCpu(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoModules(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoCommandStats(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoErrorStats(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoLatencyStats(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoCluster(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoKeyspace(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoSessions(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoTables(CommandContext& ctx, const InfoFields& fields, InfoText& info);
void InfoWarnings(CommandContext& ctx, const InfoFields& fields, InfoText& info);

}  // namespace cloakroom
