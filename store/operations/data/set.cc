#include "store/operations/data/set.h"

#include <algorithm>
#include <vector>

#include "store/operations/data/distinct.h"
#include "store/operations/data/sampling.h"

namespace cloakroom {
namespace {

/// Removes `members`, which must be distinct and present in the set.
void RemovePresent(const LocatedKey& at, std::span<const std::string_view> members,
                   WriteBatch& batch) {
  if (members.size() == SetSize(*at.entry)) {
    batch.Delete(at.db, at.key);
  } else {
    batch.SetRemove(at.db, at.key, members);
  }
}

}  // namespace

size_t AddMembers(const LocatedKey& at, std::span<const std::string_view> members,
                  WriteBatch& batch) {
  if (members.size() == 1) {  // The common case of a single member needs no allocation.
    if (at.entry != nullptr && SetContains(*at.entry, members[0])) return 0;
    batch.SetAdd(at.db, at.key, members);
    return 1;
  }
  std::vector<std::string_view> added;
  added.reserve(members.size());
  FirstOccurrences occurrences(members, 1, at.key.position.hash);
  for (size_t i = 0; i < members.size(); ++i) {
    if (!occurrences.IsFirst(i)) continue;
    if (at.entry == nullptr || !SetContains(*at.entry, members[i])) added.push_back(members[i]);
  }
  batch.SetAdd(at.db, at.key, added);
  return added.size();
}

size_t RemoveMembers(const LocatedKey& at, std::span<const std::string_view> members,
                     WriteBatch& batch) {
  if (at.entry == nullptr) return 0;
  if (members.size() == 1) {
    if (!SetContains(*at.entry, members[0])) return 0;
    RemovePresent(at, members, batch);
    return 1;
  }
  std::vector<std::string_view> removed;
  removed.reserve(members.size());
  FirstOccurrences occurrences(members, 1, at.key.position.hash);
  for (size_t i = 0; i < members.size(); ++i) {
    if (occurrences.IsFirst(i) && SetContains(*at.entry, members[i])) removed.push_back(members[i]);
  }
  RemovePresent(at, removed, batch);
  return removed.size();
}

bool MoveMember(const LocatedKey& from, const LocatedKey& to, std::string_view member,
                WriteBatch& batch) {
  if (from.entry == nullptr || !SetContains(*from.entry, member)) return false;
  if (from.entry == to.entry) return true;
  const std::string_view members[] = {member};
  RemovePresent(from, members, batch);
  if (to.entry == nullptr || !SetContains(*to.entry, member)) batch.SetAdd(to.db, to.key, members);
  return true;
}

MemberList SampleMembers(const LocatedKey& at, size_t count, RandomBits random) {
  MemberList sample;
  if (at.entry == nullptr) return sample;
  const Entry& entry = *at.entry;
  const size_t size = SetSize(entry);
  sample.Reserve(std::min(count, size));

  if (IsSmallPart(count, size)) {
    Distinct seen(at.key.position.hash);
    const bool done = PickDistinct(count, [&] {
      bool added = false;
      SetPick(entry, random, [&](std::string_view member) {
        if (seen.Contains(member)) return;
        sample.Add(entry, member);
        added = seen.Insert(sample.views().back());
      });
      return added;
    });
    if (done) return sample;
    sample.Clear();
  }
  SelectionSampler sampler(count, size);
  SetForEach(entry, [&](std::string_view member) {
    if (sampler.Take(random)) sample.Add(entry, member);
  });
  return sample;
}

MemberList PopMembers(const LocatedKey& at, size_t count, RandomBits random, WriteBatch& batch) {
  MemberList popped = SampleMembers(at, count, random);
  if (!popped.empty()) RemovePresent(at, popped.views(), batch);
  return popped;
}

void StoreMembers(const LocatedKey& at, std::span<const std::string_view> members,
                  WriteBatch& batch) {
  if (at.entry != nullptr) batch.Delete(at.db, at.key);
  batch.SetAdd(at.db, at.key, members);
}

}  // namespace cloakroom
