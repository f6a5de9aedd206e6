AllCops:
  TargetRubyVersion: 3.0
  NewCops: enable
  SuggestExtensions: false

Style/StringLiterals:
  EnforcedStyle: double_quotes

Style/StringLiteralsInInterpolation:
  EnforcedStyle: double_quotes

Metrics/AbcSize:
  Max: 23

# The limits on length leave space for one statement per effect. The limits on branches are the strict ones.
Metrics/ClassLength:
  Max: 220

Metrics/ModuleLength:
  Max: 160

Metrics/MethodLength:
  Max: 16

Metrics/CyclomaticComplexity:
  Max: 10

Metrics/PerceivedComplexity:
  Max: 10
