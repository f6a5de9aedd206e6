# usage: awk -v conditions='always ...' -f check_skips.awk expected_skips SKIPS
# SKIPS has lines "step/test cases", where cases may be "all". Prints each with the reason why it is
# expected, or as UNEXPECTED. The limits of all rules that apply add up.
function number(cases) { return cases == "all" ? 1e6 : cases + 0 }

NR == FNR {
  if (/^#/ || !index(" " conditions " ", " " $3 " ")) next
  pattern[++rules] = "^([a-z]+/)?(" $1 ")$"
  limit[rules] = number($2)
  sub(/^[^ ]+ +[^ ]+ +[^ ]+ +/, "")
  reason[rules] = $0
  next
}
{
  allowed = 0
  test = $1
  sub(/_slow$/, "", test)
  script = test
  sub(/^[a-z]+\/e2e_/, "e2e_", script)
  total[script] += number($2)  # the quick and the slow part of a script share its limit
  for (i = 1; i <= rules; i++)
    if (test ~ pattern[i]) { allowed += limit[i]; why = reason[i] }
  print "skipped", $2, "in", $1 ":", (($2 == "all" ? number($2) : total[script]) <= allowed ? why : "UNEXPECTED")
}
