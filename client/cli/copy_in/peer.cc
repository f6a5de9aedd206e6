#include "client/cli/copy_in/peer.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "redis_compat/resp/command_text.h"
#include "store/base/text/shown_text.h"

namespace cloakroom::copy_in {
namespace {

constexpr std::array<std::string_view, 9> kPassingErrors = {
    "CLUSTERDOWN", "TRYAGAIN", "UNCERTAIN", "PARTIAL",   "LOADING",
    "MASTERDOWN",  "BUSY",     "READONLY",  "NOREPLICAS"};

uint64_t LeadingNumber(std::string_view text) {
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

}  // namespace

void Peer::Add(const ArgList& args) {
  AppendCommand(queued_, args);
  owed_.push_back(false);
  ++unsent_;
}

void Peer::AddQuiet(const ArgList& args) {
  Add(args);
  owed_.back() = true;
}

void Peer::Select(uint32_t db) {
  if (std::exchange(db_, db) != db) AddQuiet({"SELECT", std::to_string(db)});
}

Result<void> Peer::Flush() {
  if (queued_.empty()) return {};
  if (!link_) {
    auto opened = tables::OpenForPipelining(endpoint_);
    if (!opened) {
      Reset();
      failed_ = true;
      return tl::unexpected(opened.error());
    }
    link_ = *std::move(opened);
  }
  unsent_ = 0;
  const Result<void> sent = link_->Pipeline(std::exchange(queued_, {}));
  return sent ? sent : Lose(sent.error());
}

Result<ReplyPtr> Peer::Read() {
  Result<ReplyPtr> reply = link_->Next();
  if (!reply) return Lose(reply.error());
  owed_.pop_front();
  return reply;
}

Result<ReplyPtr> Peer::Next() {
  TRY_VOID(Flush());
  while (owed_.front()) {
    TRY(const ReplyPtr reply, Read());
    if (reply->type == REDIS_REPLY_ERROR) return Refusal(*reply);
  }
  return Read();
}

Result<ReplyPtr> Peer::Take() {
  TRY(ReplyPtr reply, Next());
  if (reply->type == REDIS_REPLY_ERROR) return Refusal(*reply);
  return reply;
}

Result<ReplyPtr> Peer::Call(const ArgList& args) {
  Add(args);
  return Take();
}

Result<std::string> Peer::Text(const ArgList& args) {
  TRY(const ReplyPtr reply, Call(args));
  return std::string(TextIn(*reply));
}

Result<void> Peer::Drain() {
  TRY_VOID(Flush());
  while (!owed_.empty()) {
    TRY(const ReplyPtr reply, Read());
    if (reply->type == REDIS_REPLY_ERROR) return Refusal(*reply);
  }
  return {};
}

void Peer::Close() {
  while (owed_.size() > unsent_) static_cast<void>(Read());
  Reset();
}

void Peer::Reset() {
  link_.reset();
  queued_.clear();
  owed_.clear();
  unsent_ = 0;
  db_ = 0;
}

tl::unexpected<Error> Peer::Lose(const Error& error) {
  const Code code = link_->has_protocol_error() ? Code::kInvalid : error.code;
  Reset();
  failed_ = broken_ = true;
  return Fail(code, "{}: {}", name(), error.message);
}

tl::unexpected<Error> Peer::Refusal(const redisReply& reply) {
  failed_ = true;
  const std::string_view text = TextIn(reply);
  const bool passes = std::ranges::count(kPassingErrors, text.substr(0, text.find(' '))) > 0;
  return Fail(passes ? Code::kUnavailable : Code::kVerbatim, "{}: {}", name(), RedactedReply(text));
}

Result<TimeMs> Peer::Time() {
  TRY(const ReplyPtr reply, Call({"TIME"}));
  const auto parts = PartsOf(*reply);
  if (parts.size() != 2) return Fail(Code::kInvalid, "{} sent an invalid reply to TIME", name());
  return static_cast<TimeMs>(LeadingNumber(TextIn(*parts[0])) * 1000 +
                             LeadingNumber(TextIn(*parts[1])) / 1000);
}

uint64_t InfoNumber(std::string_view info, std::string_view name) {
  return LeadingNumber(InfoField(info, name));
}

}  // namespace cloakroom::copy_in
