#include "tests/sim/cluster/resp_client.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "redis_compat/migrate/command_text.h"

namespace cloakroom {
namespace {

using Kind = RespValue::Kind;

/// Reads the reply at the beginning of `bytes`, and removes it from there.
RespValue Parse(std::string_view& bytes) {
  const char type = bytes.front();
  const size_t end = bytes.find("\r\n");
  RespValue value{type == '-' ? Kind::kError : Kind::kText, std::string(bytes.substr(1, end - 1))};
  bytes.remove_prefix(end + 2);
  if (type != '$' && type != '*') return value;
  const int64_t size = value.number();
  if (size < 0) return {Kind::kNull};
  if (type == '$') {
    value.text = bytes.substr(0, static_cast<size_t>(size));
    bytes.remove_prefix(value.text.size() + 2);
    return value;
  }
  value.kind = Kind::kArray;
  for (int64_t i = 0; i < size; ++i) value.elements.push_back(Parse(bytes));
  return value;
}

/// Whether the manual tells of this outcome, if so much goes wrong.
bool IsExcused(const RespValue& reply, World::Weather weather) {
  // Replicas may be catching up, and logins may be under way.
  if (reply.text.find("NOREPLICAS") != std::string::npos || reply.Says("TRYAGAIN")) return true;
  if (reply.kind == Kind::kLost) return true;  // the node may have been stopped
  if (weather == World::Weather::kCalm) return false;
  if (reply.Says("UNCERTAIN") || reply.Says("LOADING")) return true;
  return weather == World::Weather::kFaults &&
         (reply.Says("CLUSTERDOWN") || reply.Says("PARTIAL") || reply.Says("MISCONF") ||
          reply.Says("MOVED"));
}

}  // namespace

int64_t RespValue::number() const { return kind == Kind::kText ? std::atoll(text.c_str()) : 0; }

void RespClient::GoTo(const Host& host) {
  stream_.reset();
  next_node_ = host.address;
}

bool RespClient::Connect() {
  std::vector<Host*> hosts = world_.Hosts([](Host& host) { return host.use != Host::Use::kNone; });
  node_ = next_node_.empty() ? world_.Any(hosts)->address : std::exchange(next_node_, "");
  bool has_ended = false;
  const ConnectingPtr connecting = world_.outside().Connect(
      {node_, is_aware_ ? Host::kAwarePort : Host::kPort}, [&](Result<StreamPtr> made) {
        if (made) stream_ = *std::move(made);
        has_ended = true;
        Wake();
      });
  while (world_.good() && !has_ended) world_.Sleep(1000);
  if (stream_ == nullptr) return false;
  ++connections_;
  stream_->SetEvents(this);
  stream_->StartReading();
  return db_ == 0 || (Exchange({"SELECT", std::to_string(db_)}).ok() && stream_ != nullptr);
}

RespValue RespClient::Exchange(const Words& words) {
  std::string request;
  AppendCommand(request, std::vector<std::string_view>(words.begin(), words.end()));
  scanner_ = {};
  received_.clear();
  is_complete_ = false;
  stream_->Send(request);
  world_.Sleep(patience_ms);
  if (!is_complete_) {
    if (stream_ != nullptr && world_.weather != World::Weather::kFaults && words[0] != "CLUSTER")
      world_.Problem("{} does not answer {}", node_, words[0]);
    stream_.reset();
    return {};
  }
  std::string_view bytes = received_;
  return Parse(bytes);
}

void RespClient::SendAndLeave(const Words& words, int64_t span_ms) {
  if (stream_ == nullptr) return;
  std::string request;
  AppendCommand(request, std::vector<std::string_view>(words.begin(), words.end()));
  stream_->StopReading();
  stream_->Send(request);
  world_.Sleep(span_ms);
  stream_.reset();
}

void RespClient::Received(size_t size_bytes) {
  const std::string_view bytes(space_.data(), size_bytes);
  const ReplyScanner::Step step = scanner_.Next(bytes);
  if (is_complete_ || step.consumed != size_bytes)
    return world_.Problem("{} has sent more than a reply: {}", node_, bytes);
  received_ += bytes;
  is_complete_ = step.status == ReplyScanner::Status::kEnd;
  if (is_complete_) Wake();
}

void RespClient::Broken() {
  stream_.reset();
  if (!is_complete_) Wake();
}

RespValue RespClient::Ask(const Words& words) {
  constexpr int kRedirectionsMax = 20;
  actor_ = &world_.actor();
  RespValue reply;
  for (int asked = 0; asked < kRedirectionsMax && world_.good(); ++asked) {
    if (stream_ == nullptr && !Connect()) {
      stream_.reset();
      world_.Sleep(asked * 5);
      continue;
    }
    reply = Exchange(words);
    world_.Trace("{}: {:.150} -> {:.80}", node_, fmt::format("{}", fmt::join(words, " ")),
                 reply.kind == Kind::kLost   ? "(lost)"
                 : reply.elements.size() > 1 ? reply.elements[1].text
                                             : reply.text);
    if (!reply.Says("MOVED") || !is_aware_) break;
    world_.Count("MOVED");
    const size_t host = reply.text.rfind(' ') + 1;
    next_node_ = reply.text.substr(host, reply.text.rfind(':') - host);
    stream_.reset();
    world_.Sleep(asked * 5);
  }
  return reply;
}

RespValue RespClient::Use(const Words& words, std::string_view expected) {
  world_.SleepUpTo(pause_ms);
  if (world_.Chance(4)) stream_.reset();
  RespValue reply = Ask(words);
  world_.Count(reply.ok() ? "replies" : "errors");
  if (reply.ok() || reply.Says(expected)) return reply;
  if (!IsExcused(reply, world_.weather))
    world_.Problem("{} answers {} with {}", node_, words[0], reply.text);
  if (world_.Chance(50)) stream_.reset();
  return reply;
}

RespValue RespClient::Insist(const Words& words) {
  RespValue reply;
  if (!world_.Await(20'000, [&] { return (reply = Ask(words)).ok(); }))
    world_.Problem("{} does not succeed at {}: {}", words[0], node_, reply.text);
  return reply;
}

}  // namespace cloakroom
