#include "redis_compat/http/metrics_text.h"

#include <fmt/format.h>

#include <algorithm>

#include "store/base/format.h"
#include "store/base/text/utf8.h"

namespace cloakroom {
namespace {

std::string_view NameOf(MetricsText::Type type) {
  switch (type) {
    case MetricsText::Type::kCounter:
      return "counter";
    case MetricsText::Type::kGauge:
      return "gauge";
    case MetricsText::Type::kHistogram:
      return "histogram";
  }
  return "untyped";
}

/// Whether a byte can appear unescaped in a label value.
bool IsPlain(char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\' && c != '%'; }

}  // namespace

void AppendLabelValue(std::string& out, std::string_view value) {
  if (std::all_of(value.begin(), value.end(), IsPlain)) {
    out += value;
    return;
  }
  const char* const end = value.data() + value.size();
  for (const char* at = value.data(); at != end;) {
    const size_t bytes = CharacterBytes({at, end});
    if (bytes == 0 || *at == '%') {
      AppendFormat(out, "%{:02X}", static_cast<unsigned char>(*at++));
      continue;
    }
    if (*at == '\n') {
      out += "\\n";
    } else {
      if (*at == '\\' || *at == '"') out += '\\';
      out.append(at, bytes);
    }
    at += bytes;
  }
}

void MetricsText::Begin(Type type, std::string_view name, std::string_view help) {
  name_ = name;
  AppendFormat(text_, "# HELP cloakroom_{} {}\n# TYPE cloakroom_{} {}\n", name, help, name,
               NameOf(type));
}

void MetricsText::BeginSample(std::string_view suffix, std::initializer_list<Label> labels) {
  text_.append("cloakroom_").append(name_).append(suffix);
  char before = '{';
  for (const Label& label : labels) {
    text_ += before;
    text_.append(label.name).append("=\"");
    AppendLabelValue(text_, label.value);
    text_ += '"';
    before = ',';
  }
  if (labels.size() > 0) text_ += '}';
  text_ += ' ';
}

void MetricsText::EndSample(uint64_t value) {
  const fmt::format_int digits(value);
  text_.append(digits.data(), digits.size()) += '\n';
}

void MetricsText::EndSample(double value) { AppendFormat(text_, "{}\n", value); }

void MetricsText::Histogram(std::string_view name, std::string_view help,
                            std::span<const int64_t> bounds_us, std::span<const uint64_t> counts,
                            int64_t sum_us) {
  Begin(Type::kHistogram, name, help);
  uint64_t count = 0;
  for (size_t i = 0; i < counts.size(); ++i) {
    count += counts[i];
    const bool last = i == bounds_us.size();
    BeginSample("_bucket", {{"le", last ? "+Inf" : fmt::format("{}", SecondsOfUs(bounds_us[i]))}});
    EndSample(count);
  }
  BeginSample("_sum", {});
  EndSample(SecondsOfUs(sum_us));
  BeginSample("_count", {});
  EndSample(count);
}

}  // namespace cloakroom
