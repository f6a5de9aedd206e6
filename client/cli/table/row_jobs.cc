#include "client/cli/table/row_jobs.h"

#include <algorithm>
#include <map>
#include <utility>

namespace cloakroom::tables {
namespace {

using What = Verdict::What;

// The step that the import of one row has reached. Before kReading, Job::memo lists the fields that
// the row leaves empty. From kReading on, it also holds the original USER.CREATE request.
enum ImportStep : int { kCreating, kReading, kUpdating, kAdding, kChecking };

// Argument positions in "USER.CREATE ns id FIELDS n name value ...".
constexpr size_t kIdArg = 2;
constexpr size_t kFirstNameArg = 5;
// The position of ASK in "FRIEND.ADD ns a b NX [ASK] [SINCE ms]".
constexpr size_t kAskArg = 5;

/// Restarts the job with USER.CREATE, because the user was deleted in the meantime.
Verdict CreateAgain(Job& job) {
  const std::string memo = std::move(job.memo);
  const ArgList kept = ArgsOf(memo);
  job.memo = kept[0];
  job.request = kept[1];
  job.step = kCreating;
  return {};
}

}  // namespace

Job RowJobs::Begin(const Row& row) {
  Job job{{}, kind_ == Kind::kUsers ? kCreating : kAdding, row.line, std::string(row.text)};
  std::string number;
  if (kind_ == Kind::kUsers) {
    number = std::to_string(row.fields.size());
    args_ = {"USER.CREATE", ns_, row.id, "FIELDS", number};
    for (const auto& [name, value] : row.fields) {
      args_.push_back(name);
      args_.push_back(value);
    }
    if (updates_) job.memo = Request(row.absent);
  } else {
    // A file may list a friend request in two rows. NX keeps the second row from accepting it.
    args_ = {"FRIEND.ADD", ns_, row.id, row.other, "NX"};
    if (row.state == State::kReceived) std::swap(args_[kIdArg], args_[kIdArg + 1]);
    if (row.state != State::kFriends) args_.emplace_back("ASK");
    if (row.since) {
      number = std::to_string(*row.since);
      args_.emplace_back("SINCE");
      args_.emplace_back(number);
    }
  }
  job.request = Request(args_);
  return job;
}

Result<Verdict> RowJobs::Continue(Job& job, const redisReply& reply) const {
  if (reply.type == REDIS_REPLY_ERROR) return TakeError(job, reply);
  if (job.step == kCreating) return Verdict{What::kWritten};
  if (job.step == kUpdating) return Verdict{What::kUpdated};
  if (job.step == kReading) {
    if (reply.type == REDIS_REPLY_NIL) return CreateAgain(job);
    if (reply.elements < 6) return ServerRefuses(reply);
    return CompareUser(job, reply);
  }
  if (job.step == kAdding && reply.type != REDIS_REPLY_NIL) return Verdict{What::kWritten};
  const ArgList args = ArgsOf(job.request);
  if (job.step == kAdding) {
    const bool asks = args.size() > kAskArg && args[kAskArg] == "ASK";
    job.memo = NameOf(asks ? State::kSent : State::kFriends);
    job.request = Request({"FRIEND.CHECK", ns_, args[kIdArg], args[kIdArg + 1]});
    job.step = kChecking;
    return Verdict();
  }
  if (reply.elements != 1) return ServerRefuses(reply);
  const std::string_view state = TextIn(*reply.element[0]);
  if (state == job.memo) return Verdict{What::kWasThere};
  const size_t column = layout_.columns.state;
  return Refuse(job,
                layout_.is_json || column == Columns::kNone ? "" : layout_.columns.names[column],
                fmt::format("the state of {} to {} is {} already, not {}", Quoted(args[kIdArg]),
                            Quoted(args[kIdArg + 1]), state, job.memo));
}

Result<Verdict> RowJobs::TakeError(Job& job, const redisReply& reply) const {
  const std::string_view text = TextIn(reply);
  if (text.starts_with("EXISTS") && job.step == kCreating) {
    job.memo = Request({job.memo, job.request});
    job.request = Request({"USER.GET", ns_, ArgsOf(job.request)[kIdArg]});
    job.step = kReading;
    return Verdict();
  }
  if (text.starts_with("NOUSER") && job.step == kUpdating) return CreateAgain(job);
  if (constexpr std::string_view kTaken = "TAKEN "; text.starts_with(kTaken)) {
    const std::string_view rest = text.substr(kTaken.size());
    return Refuse(job, rest.substr(0, rest.find(' ')),
                  fmt::format("another user has this value: {}", text));
  }
  if (text.starts_with("TOOBIG") || (text.starts_with("ERR ") && !IsUnknownToNode(text)))
    return Refuse(job, "", text);
  return ServerRefuses(reply);
}

Verdict RowJobs::CompareUser(Job& job, const redisReply& reply) const {
  std::map<std::string_view, std::string_view> stored;
  const auto fields = PartsOf(*reply.element[5]);
  for (size_t i = 0; i + 1 < fields.size(); i += 2)
    stored.emplace(TextIn(*fields[i]), TextIn(*fields[i + 1]));
  const ArgList kept = ArgsOf(job.memo);
  const ArgList created = ArgsOf(kept[1]);
  ArgList changed;
  for (size_t i = kFirstNameArg; i + 1 < created.size(); i += 2)
    if (const auto old = stored.find(created[i]);
        old == stored.end() || old->second != created[i + 1])
      changed.insert(changed.end(), {created[i], created[i + 1]});
  if (!updates_) {
    if (changed.empty() && 2 * stored.size() == created.size() - kFirstNameArg)
      return {What::kWasThere};
    return Refuse(job, "id",
                  fmt::format("EXISTS user {} has other fields, from the table or an earlier line",
                              Quoted(created[kIdArg])));
  }
  ArgList deleted = ArgsOf(kept[0]);
  std::erase_if(deleted, [&](std::string_view name) { return !stored.contains(name); });
  if (changed.empty() && deleted.empty()) return {What::kWasThere};
  const std::string deleted_count = std::to_string(deleted.size());
  const std::string changed_count = std::to_string(changed.size() / 2);
  ArgList args = {"USER.SET", ns_, created[kIdArg], "DEL", deleted_count};
  args.insert(args.end(), deleted.begin(), deleted.end());
  args.insert(args.end(), {"FIELDS", changed_count});
  args.insert(args.end(), changed.begin(), changed.end());
  job.request = Request(args);
  job.step = kUpdating;
  return {};
}

Verdict RowJobs::Refuse(const Job& job, std::string_view name, std::string_view why) const {
  const std::vector<std::string>& names = layout_.columns.names;
  const auto column = static_cast<size_t>(std::ranges::find(names, name) - names.begin());
  // Errors for JSON input name no column, because `layout_` describes only the last line read.
  if (layout_.is_json || name.empty() || column == names.size())
    return {What::kRefused, fmt::format("line {}: {}", job.line, why)};
  return {What::kRefused,
          fmt::format("line {}, {}: {}", job.line, layout_.columns.Describe(column), why)};
}

}  // namespace cloakroom::tables
