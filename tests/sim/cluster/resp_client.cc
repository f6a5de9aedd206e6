#include "tests/sim/cluster/resp_client.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "redis_compat/resp/command_text.h"
#include "redis_compat/resp/reply_reader.h"

namespace cloakroom {
namespace {

using Kind = RespValue::Kind;

/// Reads the reply at the beginning of `bytes`, and removes it from there.
RespValue Parse(std::string_view& bytes) {
  const ReplyToken token = TakeReplyToken(bytes);
  if (token.kind == ReplyKind::kNil) return {Kind::kNull};
  if (!IsAggregate(token.kind))
    return {token.is_error() ? Kind::kError : Kind::kText, std::string(token.text)};
  RespValue value{Kind::kArray};
  for (int64_t i = 0; i < token.number; ++i) value.elements.push_back(Parse(bytes));
  return value;
}

/// Whether the manual tells of this outcome, if so much goes wrong.
bool IsExcused(const RespValue& reply, const World& world) {
  const World::Weather weather = world.weather;
  // Replicas may be catching up, and logins may be under way.
  if (reply.text.find("NOREPLICAS") != std::string::npos || reply.Says("TRYAGAIN")) return true;
  if (reply.kind == Kind::kLost) return true;  // the node may have been stopped
  // An update that was resent after a planned failover cannot tell whose change it conflicts with.
  if (reply.text.ends_with("may not have been updated") && world.primary_changes() > 0) return true;
  if (weather == World::Weather::kCalm) return false;
  if (reply.SaysAny({"UNCERTAIN", "LOADING"}) || reply.IsPartialFor("UNCERTAIN")) return true;
  return weather == World::Weather::kFaults &&
         (reply.Says("CLUSTERDOWN") || reply.Says("PARTIAL") || reply.Says("MISCONF") ||
          reply.Says("MOVED"));
}

/// Whether the command only removes data, and so must work at maxmemory.
bool OnlyDeletes(const Words& words) {
  const Words deletes = {"SESSION.DESTROY",
                         "SESSION.REVOKE",
                         "SESSION.REVOKEALL",
                         "SESSION.REVOKEMATCH",
                         "SESSION.BLOCK",
                         "SESSION.UNBLOCK",
                         "USER.DELETE",
                         "FRIEND.REMOVE",
                         "FRIEND.CLEAR",
                         "DEL",
                         "FLUSHDB"};
  return std::ranges::count(deletes, words[0]) > 0 || words.back() == "LOGOUT";
}

/// An EVAL that runs session commands. Its key is the token or user of the first one.
Words AsScript(const std::vector<Words>& commands, bool is_slow) {
  const Words with_namespace = {"SESSION.CREATE", "SESSION.PUT",   "SESSION.SAVE", "SESSION.LIST",
                                "SESSION.REVOKE", "SESSION.ENDED", "USER.DELETE"};
  const Words& first = commands.front();
  const size_t key = std::ranges::count(with_namespace, first[0]) > 0 ? 2 : 1;
  Words words = {"EVAL",
                 "local replies, at = {}, 1 while ARGV[at] do local last = at + ARGV[at] "
                 "replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, last)) at = last + 1 "
                 "end return replies",
                 "1", first[std::min(key, first.size() - 1)]};
  if (is_slow) words[1].insert(0, "for i = 1, 6000 do redis.call('PING') end ");
  for (const Words& command : commands) {
    words.push_back(std::to_string(command.size()));
    words.insert(words.end(), command.begin(), command.end());
  }
  return words;
}

}  // namespace

std::string_view NameOf(Form form) {
  if (form == Form::kPlain) return "in a pipeline";
  return form == Form::kMulti ? "in MULTI" : "in a script";
}

bool IsRefusal(const RespValue& reply, Form form) {
  return reply.Says("MOVED") ||
         (form != Form::kPlain && reply.SaysAny({"CROSSSLOT", "EXECABORT", "TRYAGAIN", "ERR"}));
}

bool RespValue::SaysAny(std::initializer_list<std::string_view> words) const {
  return std::ranges::any_of(words, [this](std::string_view word) { return Says(word); });
}

const RespValue& RespValue::At(size_t index) const {
  static const RespValue null{Kind::kNull};
  return index < elements.size() ? elements[index] : null;
}

const RespValue& RespValue::operator[](std::string_view name) const {
  size_t index = 0;
  while (index < elements.size() && elements[index].text != name) index += 2;
  return At(index + 1);
}

std::string RespValue::Shown() const {
  if (kind == Kind::kLost) return "(lost)";
  if (kind != Kind::kArray) return is_null() ? "nil" : text;
  std::string shown;
  for (const RespValue& element : elements) shown += (shown.empty() ? "" : " ") + element.Shown();
  return fmt::format("[{}]", shown);
}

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
  return db_ == 0 ||
         (Exchange({Words{"SELECT", std::to_string(db_)}})[0].ok() && stream_ != nullptr);
}

void RespClient::Send(const std::vector<Words>& commands) {
  std::string request;
  for (const Words& words : commands)
    AppendCommand(request, std::vector<std::string_view>(words.begin(), words.end()));
  scanner_ = {};
  received_.clear();
  awaited_ = commands.size();
  stream_->Send(request);
}

std::vector<RespValue> RespClient::Exchange(const std::vector<Words>& commands) {
  Send(commands);
  world_.Sleep(patience_ms);
  const size_t answered = commands.size() - std::exchange(awaited_, 0);
  if (answered < commands.size()) {
    const std::string& name = commands[answered][0];
    if (stream_ != nullptr && world_.weather != World::Weather::kFaults && name != "CLUSTER")
      world_.Problem("{} does not answer {}", node_, name);
    stream_.reset();
  }
  std::vector<RespValue> replies(commands.size());
  std::string_view bytes = received_;
  for (size_t i = 0; i < answered; ++i) replies[i] = Parse(bytes);
  return replies;
}

std::optional<std::string> RespClient::Listen(const Words& words, int64_t span_ms) {
  actor_ = &world_.actor();
  if (stream_ == nullptr && !Connect()) return std::nullopt;
  world_.Trace("{}: {}", node_, fmt::join(words, " "));
  std::string request;
  AppendCommand(request, std::vector<std::string_view>(words.begin(), words.end()));
  received_.clear();
  listens_ = true;
  stream_->Send(request);
  world_.Sleep(span_ms);
  listens_ = false;
  return std::exchange(stream_, nullptr) ? std::optional(received_) : std::nullopt;
}

std::vector<RespValue> RespClient::AskAndStall(const std::vector<Words>& commands, int64_t span_ms,
                                               size_t count) {
  actor_ = &world_.actor();
  if (stream_ == nullptr && !Connect()) return {};
  stream_->StopReading();
  Send(commands);
  world_.Sleep(span_ms);
  if (stream_ != nullptr) stream_->StartReading();
  const auto has_ended = [&] { return stream_ == nullptr || commands.size() - awaited_ >= count; };
  if (!world_.Await(patience_ms, has_ended) && world_.weather != World::Weather::kFaults)
    world_.Problem("{} does not resume its replies", node_);
  stream_.reset();
  std::vector<RespValue> replies(std::min(count, commands.size() - std::exchange(awaited_, 0)));
  std::string_view bytes = received_;
  for (RespValue& reply : replies) reply = Parse(bytes);
  return replies;
}

void RespClient::Received(size_t size_bytes) {
  std::string_view bytes(space_.data(), size_bytes);
  received_ += bytes;
  while (!listens_ && !bytes.empty()) {
    const ReplyScanner::Step step = scanner_.Next(bytes);
    if (awaited_ == 0 || step.status == ReplyScanner::Status::kError)
      return world_.Problem("{} has sent more than its replies: {}", node_, bytes);
    bytes.remove_prefix(step.consumed);
    if (step.status == ReplyScanner::Status::kEnd && --awaited_ == 0) Wake();
  }
}

void RespClient::Broken() {
  stream_.reset();
  if (awaited_ > 0) Wake();
}

std::vector<RespValue> RespClient::AskAll(const std::vector<Words>& commands, Form form) {
  constexpr int kConnectsMax = 20;
  actor_ = &world_.actor();
  for (int tried = 0; !world_.good() || (stream_ == nullptr && !Connect()); ++tried) {
    stream_.reset();
    if (tried == kConnectsMax) return std::vector<RespValue>(commands.size());
    world_.Sleep(tried * 5);
  }
  std::vector<Words> sent = commands;
  if (form >= Form::kScript) sent = {AsScript(commands, form == Form::kSlowScript)};
  if (form == Form::kMulti) {
    sent.insert(sent.begin(), Words{"MULTI"});
    sent.push_back({"EXEC"});
  }
  const int64_t sent_ms = world_.now_ms();
  std::vector<RespValue> replies = Exchange(sent);
  if (form == Form::kMulti && !replies.front().ok()) replies.back() = {};  // they have run alone
  if (form != Form::kPlain) {
    const RespValue whole = std::move(replies.back());
    replies = whole.elements;
    if (whole.kind == Kind::kArray && replies.size() != commands.size())
      world_.Problem("{} commands {} get {}", commands.size(), NameOf(form), whole.Shown());
    replies.resize(commands.size(), whole);
  }
  for (size_t i = 0; world_.traces() && i < commands.size(); ++i)
    world_.Trace("{}{}, sent at {}{}{}: {:.150} -> {:.120}", node_, is_aware_ ? " (aware)" : "",
                 sent_ms, sent == commands ? "" : " ", sent == commands ? "" : NameOf(form),
                 fmt::format("{}", fmt::join(commands[i], " ")), replies[i].Shown());
  return replies;
}

RespValue RespClient::Ask(const Words& words) {
  constexpr int kRedirectionsMax = 20;
  RespValue reply;
  for (int asked = 0; asked < kRedirectionsMax && world_.good(); ++asked) {
    reply = std::move(AskAll({words}).front());
    if (!reply.Says("MOVED") || !is_aware_) break;
    world_.Count("MOVED");
    const size_t host = reply.text.rfind(' ') + 1;
    next_node_ = reply.text.substr(host, reply.text.rfind(':') - host);
    stream_.reset();
    world_.Sleep(asked * 5);
  }
  return reply;
}

void RespClient::CheckError(const Words& words, const RespValue& reply) {
  const bool is_for_memory = reply.text.find("OOM") != std::string::npos ||
                             (reply.text.find("memory") != std::string::npos &&
                              reply.text.find("LOADING") == std::string::npos);
  if (is_for_memory ? world_.memory == World::Memory::kAmple || OnlyDeletes(words)
                    : !IsExcused(reply, world_))
    world_.Problem("{} answers {} with {}", node_, words[0], reply.text);
}

RespValue RespClient::Use(const Words& words, std::string_view expected) {
  world_.SleepUpTo(pause_ms);
  if (world_.Chance(4)) stream_.reset();
  RespValue reply = Ask(words);
  world_.Count(reply.ok() ? "replies" : "errors");
  if (reply.ok() || reply.Says(expected)) return reply;
  CheckError(words, reply);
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
