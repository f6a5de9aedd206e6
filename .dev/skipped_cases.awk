# Reads ctest's LastTest.log, and lists the programs that have passed with skipped cases.
/^[0-9]+\/[0-9]+ Test: / { name = $3; cases = skipped = 0 }

/^Ran [0-9]+ tests? in/ { cases += $2 }  # unittest
/^OK \(skipped=/ { skipped += substr($2, 10) }
/^\[=+\] [0-9]+ tests? from .* ran/ { cases += $2 }  # GoogleTest
/^\[  SKIPPED \] [0-9]+ tests?,/ { skipped += $4 }
/^(#|ℹ) tests [0-9]+$/ { cases += $3 }  # node --test
/^(#|ℹ) skipped [0-9]+$/ { skipped += $3 }
/^[0-9]+ runs, .* skips$/ { cases += $1; skipped += $(NF - 1) }  # minitest

/^Test Passed\.$/ && skipped { print "skipped", skipped, "of", cases, "cases in", name }
