#include "client/cli/copy_in/peer.h"

#include <fmt/format.h>

#include <charconv>

#include "client/cli/connection/retry.h"
#include "redis_compat/resp/command_text.h"
#include "store/base/hash.h"
#include "store/base/text/shown_text.h"

namespace cloakroom::copy_in {
namespace {

uint64_t LeadingNumber(std::string_view text) {
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

/// READONLY counts too, because Target::Greet rejects a replica. A later one means a failover.
bool IsTransient(const redisReply& reply) {
  const std::string_view text = TextIn(reply);
  return reply.type == REDIS_REPLY_ERROR &&
         (IsTransientReply(text) || text.substr(0, text.find(' ')) == "READONLY");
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

Result<ReplyPtr> Peer::SelectNow(uint32_t db) {
  Add({"SELECT", std::to_string(db)});
  TRY(ReplyPtr reply, Next());
  if (IsTransient(*reply)) return Refusal(*reply);
  if (reply->type != REDIS_REPLY_ERROR) db_ = db;
  return reply;
}

Result<void> Peer::Flush() {
  if (queued_.empty()) return {};
  if (!link_) {
    Result<Link> opened = OpenForPipelining(endpoint_);
    if (!opened) {
      Reset();
      failed_ = true;
      return tl::unexpected(opened.error());
    }
    link_ = *std::move(opened);
    verified_name_ = link_->verified_name();
    if (options_.no_touch) {  // servers before Redis 7.2 reply with an error, which does no harm
      const auto told = link_->Call(std::vector<std::string>{"CLIENT", "NO-TOUCH", "ON"});
      if (!told) return Lose(told.error());
    }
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

Result<ReplyPtr> Peer::CallIfAllowed(const ArgList& args) {
  Add(args);
  TRY(ReplyPtr reply, Next());
  if (IsTransient(*reply)) return Refusal(*reply);
  if (reply->type == REDIS_REPLY_ERROR) reply.reset();
  return reply;
}

Result<std::string> Peer::Info(std::string_view section) {
  TRY(const ReplyPtr reply,
      CallIfAllowed(section.empty() ? ArgList{"INFO"} : ArgList{"INFO", section}));
  return std::string(reply == nullptr ? "" : TextIn(*reply));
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
  const bool forbidden = text.starts_with("NOPERM") || text.starts_with("ERR unknown command");
  const Code code = forbidden ? Code::kNoAuth : Code::kVerbatim;
  return Fail(IsTransient(reply) ? Code::kUnavailable : code, "{}: {}", name(),
              RedactedReply(text));
}

Result<std::optional<TimeMs>> Peer::Time() {
  TRY(const ReplyPtr reply, CallIfAllowed({"TIME"}));
  if (reply == nullptr) return std::nullopt;
  const auto parts = PartsOf(*reply);
  if (parts.size() != 2) return Fail(Code::kInvalid, "{} sent an invalid reply to TIME", name());
  return static_cast<TimeMs>(LeadingNumber(TextIn(*parts[0])) * 1000 +
                             LeadingNumber(TextIn(*parts[1])) / 1000);
}

uint64_t InfoNumber(std::string_view info, std::string_view name) {
  return LeadingNumber(InfoField(info, name));
}

std::optional<uint64_t> InfoCount(std::string_view info, std::string_view name) {
  const std::string_view text = InfoField(info, name);
  return text.empty() ? std::nullopt : std::optional(LeadingNumber(text));
}

std::optional<uint64_t> KeyspaceCount(std::string_view line, std::string_view name) {
  const size_t at = line.find(fmt::format("{}=", name));
  if (at == line.npos) return std::nullopt;
  return LeadingNumber(line.substr(at + name.size() + 1));
}

WriteCount WriteCount::Of(std::string_view info) {
  return {InfoCount(info, "rdb_changes_since_last_save"), InfoCount(info, "rdb_last_save_time")};
}

std::optional<uint64_t> WriteCount::Since(const WriteCount& earlier) const {
  if (!earlier.changes || changes < earlier.changes || saved_at != earlier.saved_at)
    return std::nullopt;
  return *changes - *earlier.changes;
}

bool IsAnswer(const redisReply& reply) {
  return reply.type != REDIS_REPLY_ERROR || TextIn(reply).starts_with("WRONGTYPE") ||
         TextIn(reply) == "ERR no such key";
}

std::vector<std::string> SlotTags() {
  std::vector<std::string> tags(kSlotCount);
  for (uint32_t number = 0, found = 0; found < kSlotCount; ++number) {
    std::string tag = std::to_string(number);
    std::string& place = tags[SlotOf(tag)];
    if (!place.empty()) continue;
    place = std::move(tag);
    ++found;
  }
  return tags;
}

}  // namespace cloakroom::copy_in
