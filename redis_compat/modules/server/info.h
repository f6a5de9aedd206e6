#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "redis_compat/command/context.h"
#include "store/base/format.h"

namespace cloakroom {

/// Builds the text of INFO, which has sections of name:value lines.
class InfoText {
 public:
  /// Begins a section: "# Clients", after an empty line if it is not the first.
  void Section(std::string_view title) {
    if (!text_.empty()) text_ += "\r\n";
    text_.append("# ").append(title).append("\r\n");
  }
  template <typename Value>
  void Field(std::string_view name, const Value& value) {
    AppendFormat(text_, "{}:{}\r\n", name, value);
  }
  /// Writes a number with two decimals.
  void Decimal(std::string_view name, double value) {
    AppendFormat(text_, "{}:{:.2f}\r\n", name, value);
  }
  void Microseconds(std::string_view name, double seconds) {
    AppendFormat(text_, "{}:{:.6f}\r\n", name, seconds);
  }
  /// Writes two lines: the bytes, and name_human in K, M or G.
  void Bytes(std::string_view name, uint64_t bytes);

  [[nodiscard]] const std::string& text() const { return text_; }

 private:
  std::string text_;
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
