#include "redis_compat/http/http_response.h"

#include <array>
#include <ctime>

#include "store/base/format.h"

namespace cloakroom {
namespace {

std::string_view ReasonOf(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 429:
      return "Too Many Requests";
    case 503:
      return "Service Unavailable";
    default:
      return "";
  }
}

/// Formats a time as an HTTP date, such as "Sun, 06 Nov 1994 08:49:37 GMT".
std::string HttpDate(TimeMs wall_ms) {
  const auto seconds = static_cast<time_t>(wall_ms / 1000);
  tm parts{};
  gmtime_r(&seconds, &parts);
  std::array<char, 64> text{};
  return {text.data(), strftime(text.data(), text.size(), "%a, %d %b %Y %H:%M:%S GMT", &parts)};
}

}  // namespace

std::string FormatHttpResponse(const HttpResponse& response, TimeMs wall_ms, bool keep_alive,
                               bool with_body) {
  constexpr size_t kHeadBytesUsual = 300;
  std::string out;
  out.reserve(kHeadBytesUsual + response.body.size());
  AppendFormat(out, "HTTP/1.1 {} {}\r\n", response.status, ReasonOf(response.status));
  AppendFormat(out, "Date: {}\r\n", HttpDate(wall_ms));
  AppendFormat(out, "Content-Type: {}\r\n", response.content_type);
  AppendFormat(out, "Content-Length: {}\r\n", response.body.size());
  if (!response.allow.empty()) AppendFormat(out, "Allow: {}\r\n", response.allow);
  out += response.fields;
  out += "Cache-Control: no-store\r\n";
  if (!keep_alive) out += "Connection: close\r\n";
  out += "\r\n";
  if (with_body) out += response.body;
  return out;
}

}  // namespace cloakroom
