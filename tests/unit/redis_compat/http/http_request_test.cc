#include "redis_compat/http/http_request.h"

#include <gtest/gtest.h>

#include <string>

namespace cloakroom {
namespace {

using Status = HttpInput::Status;

TEST(HttpRequest, IsReadWhenItsHeadIsComplete) {
  const std::string text = "GET /metrics?format=text HTTP/1.1\r\nHost: a\r\n\r\n";
  for (size_t bytes = 0; bytes < text.size(); ++bytes)
    ASSERT_EQ(ReadHttpRequest(text.substr(0, bytes)).status, Status::kIncomplete) << bytes;
  const HttpInput input = ReadHttpRequest(text + "GET /next");
  ASSERT_EQ(input.status, Status::kRequest);
  EXPECT_EQ(input.size_bytes, text.size());
  EXPECT_EQ(input.request.method, "GET");
  EXPECT_EQ(input.request.path, "/metrics");
  EXPECT_TRUE(input.request.keep_alive);
  EXPECT_FALSE(input.request.has_body);
}

TEST(HttpRequest, OnlyHttp11KeepsTheConnection) {
  const auto keeps = [](std::string_view text) {
    const HttpInput input = ReadHttpRequest(text);
    EXPECT_EQ(input.status, Status::kRequest) << text;
    return input.request.keep_alive;
  };
  EXPECT_TRUE(keeps("GET / HTTP/1.1\r\nHost: a\r\n\r\n"));
  EXPECT_FALSE(keeps("GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"));
  EXPECT_FALSE(keeps("GET / HTTP/1.0\r\n\r\n"));
  EXPECT_FALSE(keeps("GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"));
}

TEST(HttpRequest, TellsOfABodyWithoutReadingIt) {
  const auto has_body = [](const std::string& field) {
    const HttpInput input =
        ReadHttpRequest("POST / HTTP/1.1\r\nHost: a\r\n" + field + "\r\n\r\nab");
    EXPECT_EQ(input.status, Status::kRequest) << field;
    return input.request.has_body;
  };
  EXPECT_TRUE(has_body("Content-Length: 2"));
  EXPECT_TRUE(has_body("Transfer-Encoding: chunked"));
  EXPECT_FALSE(has_body("Content-Length: 0"));
  EXPECT_FALSE(has_body("Accept: */*"));
}

TEST(HttpRequest, InvalidRequestsAreRefusedAtOnce) {
  for (const std::string_view text :
       {"PING\r\n", "*1\r\n$4\r\nPING\r\n", "GET /\r\n", "GET / HTTP/2.0\r\n", "\x16\x03\x01",
        "GET / HTTP/1.1\r\n\r\n", "GET / HTTP/1.1\r\nHost: a\r\nContent-Length: x\r\n\r\n"}) {
    const HttpInput input = ReadHttpRequest(text);
    EXPECT_EQ(input.status, Status::kWrong) << text;
    EXPECT_NE(input.fault, "") << text;
  }
}

TEST(HttpRequest, AHeadHasALimit) {
  const std::string begin = "GET / HTTP/1.1\r\nHost: a\r\nX: ";
  const std::string fits(kHttpHeadBytesMax - begin.size() - 4, 'x');
  EXPECT_EQ(ReadHttpRequest(begin + fits + "\r\n\r\n").status, Status::kRequest);
  EXPECT_EQ(ReadHttpRequest(begin + fits + "x\r\n\r\n").status, Status::kWrong);
  EXPECT_EQ(ReadHttpRequest(begin + fits + "xxxxx").status, Status::kWrong);
}

}  // namespace
}  // namespace cloakroom
