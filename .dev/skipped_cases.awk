# usage: awk -f skipped_cases.awk CTEST_OUTPUT LastTest.log
# Lists the programs of ctest's last run that have skipped cases, with the reasons that they print.
# A program that skips itself entirely gives its reason in its last line.
function add(reason) {
  if (!index(reasons "; ", "; " reason "; ")) reasons = reasons "; " reason
}
function report(what, why) {
  print "skipped", what, "cases in", name ":", why ? why : "no reason given"
}

FILENAME == ARGV[1] {
  if (/^Test project /) split("", did_not_run)
  if (/^\t *[0-9]+ - .* \(Skipped\)/) did_not_run[$3]
  next
}
/^[0-9]+\/[0-9]+ Test: / { name = $3; cases = skipped = 0; reasons = "" }

# unittest -v
/^Ran [0-9]+ tests? in/ { cases += $2 }
/^OK \(skipped=/ { skipped += substr($2, 10) }
match($0, /skipped ['"].*['"]$/) { add(substr($0, RSTART + 9, RLENGTH - 10)) }

# GoogleTest
/^\[=+\] [0-9]+ tests? from .* ran/ { cases += $2 }
/^\[  SKIPPED \] [0-9]+ tests?,/ { skipped += $4 }
previous ~ /:[0-9]+: Skipped$/ && /^[^[]/ { add($0) }

# node --test
/^(#|ℹ) tests [0-9]+$/ { cases += $3 }
/^(#|ℹ) skipped [0-9]+$/ { skipped += $3 }
match($0, /^ *(ok .* # SKIP|﹣ .*\) #) /) { add(substr($0, RLENGTH + 1)) }

# minitest -v
/^[0-9]+ runs, .* skips$/ { cases += $1; skipped += $(NF - 1) }
previous ~ /^[^ ]+#.* \[.*\]:$/ { add($0) }

/^<end of output>$/ && name in did_not_run { report("all", previous ~ /^-+$/ ? "" : previous) }
/^Test Passed\.$/ && skipped { report(skipped " of " cases, substr(reasons, 3)) }
NF { previous = $0 }
