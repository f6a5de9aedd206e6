#pragma once

#include <string>
#include <string_view>

#include "store/base/time.h"

namespace cloakroom {

/// An answer. Its body is text.
struct HttpResponse {
  int status = 200;
  std::string_view content_type = "text/plain; charset=utf-8";
  std::string_view allow = {};  // the methods that the path has, if the request's is none of them
  std::string body;
  std::string fields{};  // further lines of the head, each with its CR LF
};

/// The response as it is sent.
///   wall_ms     the wall clock, for the field Date
///   keep_alive  whether the connection stays open
///   with_body   false for HEAD: the fields are those of GET
[[nodiscard]] std::string FormatHttpResponse(const HttpResponse& response, TimeMs wall_ms,
                                             bool keep_alive, bool with_body);

}  // namespace cloakroom
