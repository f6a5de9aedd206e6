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
  bool keep_alive = false;  // another request may follow on the connection; not in HTTP/1.0
  bool has_body = false;    // a body follows that was not read
  std::string body{};
  std::string query{};  // what follows the "?", as it was sent
  std::string peer{};   // as in Stream::Info
  // By names in small letters. The values of a repeated field are joined by commas.
  std::map<std::string, std::string, std::less<>> fields{};

  /// Empty: there is no such field.
  [[nodiscard]] std::string_view Field(std::string_view name) const {
    const auto found = fields.find(name);
    return found == fields.end() ? std::string_view() : found->second;
  }
};

/// What stands at the beginning of a connection's input.
struct HttpInput {
  enum class Status : uint8_t { kIncomplete, kRequest, kWrong };
  Status status = Status::kIncomplete;
  HttpRequest request;    // kRequest
  size_t size_bytes = 0;  // kRequest: how much was read
  std::string fault;      // kWrong: what is wrong, for the peer
};

inline constexpr size_t kHttpHeadBytesMax = 8192;

struct HttpLimits {
  size_t head_bytes_max = kHttpHeadBytesMax;  // a longer head is refused; at most 64 KiB
  size_t body_bytes_max = 0;                  // a longer or chunked body is not read
};

/// Reads an HTTP/1.0 or HTTP/1.1 request. `input` begins where the request begins.
[[nodiscard]] HttpInput ReadHttpRequest(std::string_view input, const HttpLimits& limits = {});

}  // namespace cloakroom
