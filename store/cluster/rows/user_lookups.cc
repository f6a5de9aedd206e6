#include "store/cluster/rows/user_lookups.h"

#include <string>
#include <utility>

namespace cloakroom {
namespace {

std::string LookupCallOf(uint64_t client) { return 'f' + std::to_string(client); }

}  // namespace

const RowAnswer* UserLookups::Find(uint64_t client, const RowName& name) {
  RowRequest request = RowRequest::Of(RowRequest::Operation::kLookUp, name);
  Lookup& lookup = lookups_[client];
  if (lookup.request == request) return lookup.answer ? &*lookup.answer : nullptr;
  lookup = {request};
  const auto answered = [this, client](const RowAnswer& answer) {
    lookups_.at(client).answer = answer;
    context_.woken.insert(client);
  };
  calls_.Begin(
      LookupCallOf(client),
      {.request = std::move(request), .answered = answered, .until_us = context_.DeadlineUs()});
  return nullptr;
}

void UserLookups::EndCommand(uint64_t client) {
  if (lookups_.erase(client) > 0) calls_.Cancel(LookupCallOf(client));
}

void UserLookups::OnTopologyChanged() {
  std::erase_if(lookups_, [this](const auto& each) {
    if (context_.Owns(SlotOf(each.second.request.other))) return false;
    calls_.Cancel(LookupCallOf(each.first));
    return true;
  });
}

}  // namespace cloakroom
