#pragma once

#include <string>
#include <string_view>

#include "store/base/time.h"

namespace cloakroom {

struct HttpResponse {
  int status = 200;
  std::string_view content_type = "text/plain; charset=utf-8";
  std::string_view allow = {};  // the Allow header, if the request's method is unsupported
  std::string body;
  std::string fields{};  // extra header lines, each ending in CRLF
};

/// Serializes a response. `wall_ms` supplies the Date header. `with_body` is false for HEAD,
/// which gets the same headers as GET.
[[nodiscard]] std::string FormatHttpResponse(const HttpResponse& response, TimeMs wall_ms,
                                             bool keep_alive, bool with_body);

}  // namespace cloakroom
