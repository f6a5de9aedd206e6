# usage: awk -v conditions='always ...' -f check_skips.awk expected_skips SKIPS
# SKIPS has lines "step/test cases", where cases may be "all". Prints each with the reason why it is
# expected, or as UNEXPECTED. The limits of all rules that apply add up.
function number(cases) { return cases == "all" ? 1e6 : cases + 0 }

NR == FNR {
  if (/^#/ || !index(" " conditions " ", " " $3 " ")) next
  pattern[++rules] = "^([a-z]+/)?(" $1 ")(_slow)?$"
  limit[rules] = number($2)
  sub(/^[^ ]+ +[^ ]+ +[^ ]+ +/, "")
  reason[rules] = $0
  next
}
{
  allowed = 0
  for (i = 1; i <= rules; i++)
    if ($1 ~ pattern[i]) { allowed += limit[i]; why = reason[i] }
  print "skipped", $2, "in", $1 ":", (number($2) <= allowed ? why : "UNEXPECTED")
}
