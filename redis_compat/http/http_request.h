#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace cloakroom {

struct HttpRequest {
  std::string method;
  std::string path;         // the target without its query
  bool keep_alive = false;  // the connection may be reused; never for HTTP/1.0
  bool has_body = false;    // an unread body follows
  std::string body{};
  std::string query{};  // the raw text after "?"
  std::string peer{};   // as in Stream::Info
  // Header fields by lower-case name. The values of a repeated field are joined with commas.
  std::map<std::string, std::string, std::less<>> fields{};

  /// Returns the value of a header field, or an empty string if it is missing.
  [[nodiscard]] std::string_view Field(std::string_view name) const {
    const auto found = fields.find(name);
    return found == fields.end() ? std::string_view() : found->second;
  }
};

/// The result of parsing the start of a connection's input.
struct HttpInput {
  enum class Status : uint8_t { kIncomplete, kRequest, kWrong };
  Status status = Status::kIncomplete;
  HttpRequest request;    // kRequest
  size_t size_bytes = 0;  // kRequest: the bytes consumed
  std::string fault;      // kWrong: the error message for the peer
};

inline constexpr size_t kHttpHeadBytesMax = 8192;

struct HttpLimits {
  size_t head_bytes_max = kHttpHeadBytesMax;  // a longer header is rejected; at most 64 KiB
  size_t body_bytes_max = 0;                  // a longer or chunked body is not read
};

/// Parses the HTTP/1.0 or HTTP/1.1 request at the start of `input`.
[[nodiscard]] HttpInput ReadHttpRequest(std::string_view input, const HttpLimits& limits = {});

}  // namespace cloakroom
