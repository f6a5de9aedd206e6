#include "client/cli/table/scans.h"

#include <vector>

#include "client/cli/table/key_groups.h"

namespace cloakroom::tables {
namespace {

using TakeItem = FunctionRef<Result<void>(const Job& job, const redisReply& item)>;

/// Builds the request for the first page of a scan. Its last argument is the cursor.
Job FirstPage(ArgList args, int step = 0) {
  args.insert(args.end(), {"COUNT", "1000", "CURSOR", "0"});
  return {Request(args), step};
}

/// Returns a pipeline whose jobs fetch all pages of a scan. `take` must outlive it.
Pipeline PageReader(const Target& target, const TakeItem& take) {
  return {target, 1, [&take](Job& job, const redisReply& reply) -> Result<Pipeline::Then> {
            if (reply.elements != 2) return ServerRefuses(reply);
            for (const redisReply* const item : PartsOf(*reply.element[1]))
              TRY_VOID(take(job, *item));
            const std::string_view cursor = TextIn(*reply.element[0]);
            if (cursor == "0") return Pipeline::Then::kDone;
            ArgList args = ArgsOf(job.request);
            args.back() = cursor;
            job.request = Request(args);
            return Pipeline::Then::kSendAgain;
          }};
}

Result<void> ReadAllPages(const Target& target, const ArgList& args, const TakeItem& take) {
  Pipeline pages = PageReader(target, take);
  TRY_VOID(pages.Add("", FirstPage(args)));
  return pages.Finish();
}

}  // namespace

Result<void> ScanUsers(
    const Target& target, bool with_fields,
    FunctionRef<Result<void>(std::string_view id, std::span<const Field> fields)> take) {
  ArgList args = {"USER.SCAN", target.ns};
  if (!with_fields) args.insert(args.end(), {"FIELDS", "0"});
  std::vector<Field> fields;
  return ReadAllPages(target, args, [&](const Job&, const redisReply& user) -> Result<void> {
    if (user.elements < 6) return ServerRefuses(user);
    const auto flat = PartsOf(*user.element[5]);
    fields.clear();
    for (size_t i = 0; i + 1 < flat.size(); i += 2)
      fields.emplace_back(TextIn(*flat[i]), TextIn(*flat[i + 1]));
    return take(TextIn(*user.element[1]), fields);
  });
}

Result<void> ScanFriendOwners(const Target& target,
                              FunctionRef<Result<void>(std::string_view user)> take) {
  return ReadAllPages(target, {"FRIEND.SCAN", target.ns},
                      [&](const Job&, const redisReply& user) { return take(TextIn(user)); });
}

Result<void> ScanFriendRows(const Target& target,
                            FunctionRef<Result<void>(const ListedRow& row)> take) {
  KeyGroups owners;
  TRY_VOID(ScanFriendOwners(target, [&](std::string_view user) { return owners.Add(user); }));
  const auto take_pair = [&](const Job& job, const redisReply& pair) -> Result<void> {
    if (pair.elements != 2) return ServerRefuses(pair);
    return take({job.text, TextIn(*pair.element[0]), static_cast<State>(job.step),
                 pair.element[1]->integer});
  };
  const TakeItem take_item = take_pair;
  Pipeline lists = PageReader(target, take_item);
  const auto list_all = [&](std::span<const KeyGroups::Item> group) -> Result<void> {
    const std::string& user = group.front().key;
    for (const State state : {State::kFriends, State::kSent, State::kReceived}) {
      Job job = FirstPage({"FRIEND.LIST", target.ns, user, "STATE", NameOf(state)},
                          static_cast<int>(state));
      job.text = user;
      TRY_VOID(lists.Add(user, std::move(job)));
    }
    return {};
  };
  TRY_VOID(owners.ForEach(list_all));
  return lists.Finish();
}

}  // namespace cloakroom::tables
