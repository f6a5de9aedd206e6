#include "redis_compat/http/http_request.h"

#include <absl/strings/ascii.h>

#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <cstdlib>

#include "store/base/check.h"

// Boost requires these handlers when exceptions are disabled. No Boost call in this file throws.
namespace boost {
void throw_exception(const std::exception& /*error*/) { std::abort(); }
void throw_exception(const std::exception& /*error*/, const source_location& /*where*/) {
  std::abort();
}
}  // namespace boost

namespace cloakroom {
namespace {

namespace http = boost::beast::http;

constexpr int kVersion11 = 11;

HttpInput Wrong(std::string fault) {
  HttpInput input;
  input.status = HttpInput::Status::kWrong;
  input.fault = std::move(fault);
  return input;
}

}  // namespace

HttpInput ReadHttpRequest(std::string_view input, const HttpLimits& limits) {
  DCHECK(limits.head_bytes_max <= 65536);  // Beast throws on header fields above 64 KiB
  const std::string_view start = input.substr(0, limits.head_bytes_max + 1);
  http::request_parser<http::empty_body> parser;
  parser.header_limit(static_cast<uint32_t>(limits.head_bytes_max));
  parser.skip(true);
  parser.eager(true);
  boost::beast::error_code error;
  const size_t size_bytes =
      parser.put(boost::asio::const_buffer(start.data(), start.size()), error);
  const bool incomplete = error == http::error::need_more || (!error && !parser.is_done());
  if (incomplete && input.size() <= limits.head_bytes_max) return {};
  if (incomplete || size_bytes > limits.head_bytes_max) error = http::error::header_limit;
  if (error) return Wrong(error.message());
  const auto& head = parser.get();
  if (head.version() == kVersion11 && head.count(http::field::host) == 0)
    return Wrong("HTTP/1.1 needs a Host");
  HttpInput read;
  const uint64_t body_bytes = parser.content_length().value_or(0);
  read.request.has_body = parser.chunked() || body_bytes > limits.body_bytes_max;
  if (!read.request.has_body) {
    if (input.size() - size_bytes < body_bytes) return {};
    read.request.body = input.substr(size_bytes, body_bytes);
  }
  read.status = HttpInput::Status::kRequest;
  read.size_bytes = size_bytes + read.request.body.size();
  const std::string_view method(head.method_string().data(), head.method_string().size());
  const std::string_view target(head.target().data(), head.target().size());
  read.request.method = method;
  read.request.path = target.substr(0, target.find('?'));
  if (const size_t mark = target.find('?'); mark != std::string_view::npos)
    read.request.query = target.substr(mark + 1);
  for (const auto& field : head) {
    std::string& value =
        read.request.fields[absl::AsciiStrToLower(std::string(field.name_string()))];
    value.append(value.empty() ? "" : ",").append(field.value().data(), field.value().size());
  }
  read.request.keep_alive = head.version() == kVersion11 && parser.keep_alive();
  return read;
}

}  // namespace cloakroom
