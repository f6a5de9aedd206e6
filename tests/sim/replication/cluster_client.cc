#include "tests/sim/replication/cluster_client.h"

#include <utility>

#include "redis_compat/resp/reply_scanner.h"
#include "store/base/format.h"

namespace cloakroom {
namespace {

constexpr size_t kUnansweredMax = 12;
constexpr int64_t kPatienceUs = 4'000'000;

}  // namespace

ClusterClient::ClusterClient(SimCluster::Machine& machine, const PeerAddress& node,
                             SeededRandom& random, uint32_t databases, uint64_t keys,
                             Answered answered)
    : machine_(machine),
      node_(node),
      commands_(random, databases, keys),
      answered_(std::move(answered)) {}

void ClusterClient::Work(uint64_t commands, uint64_t now) {
  const int64_t now_us = machine_.clock.MonotonicUs();
  const bool waits = connecting_ != nullptr || !asked_.empty();
  if (lost_ || (waits && now_us - heard_us_ > kPatienceUs)) GiveUp();
  if (stream_ == nullptr) return Connect();
  if (stream_->Unwritten() > 0) return;
  if (asked_.empty()) heard_us_ = now_us;
  std::string out;
  while (commands_.in_burst() || (commands > 0 && asked_.size() < kUnansweredMax)) {
    if (commands > 0) --commands;
    asked_.push_back({commands_.Next(), now});
    const Words& words = asked_.back().words;
    AppendFormat(out, "*{}\r\n", words.size());
    for (const std::string& word : words) AppendFormat(out, "${}\r\n{}\r\n", word.size(), word);
  }
  stream_->Send(out);
}

void ClusterClient::Connect() {
  if (connecting_ != nullptr) return;
  heard_us_ = machine_.clock.MonotonicUs();
  connecting_ = machine_.Connect(node_, [this](Result<StreamPtr> made) {
    connecting_.reset();
    if (!made) return;
    stream_ = *std::move(made);
    stream_->SetEvents(this);
    stream_->StartReading();
  });
}

void ClusterClient::GiveUp() {
  connecting_.reset();
  stream_.reset();
  asked_.clear();
  received_.clear();
  commands_.Reconnect();
  lost_ = false;
}

void ClusterClient::Received(size_t size_bytes) {
  heard_us_ = machine_.clock.MonotonicUs();
  received_.append(space_.data(), size_bytes);
  size_t done = 0;
  while (!asked_.empty()) {
    const std::string_view rest = std::string_view(received_).substr(done);
    const auto [status, bytes] = ReplyScanner().Next(rest);
    if (status != ReplyScanner::Status::kEnd) break;
    const Asked asked = std::move(asked_.front());
    asked_.pop_front();
    commands_.Learn(asked.words, rest.substr(0, bytes));
    answered_(asked.words, asked.at, rest.substr(0, bytes));
    done += bytes;
  }
  received_.erase(0, done);
}

}  // namespace cloakroom
