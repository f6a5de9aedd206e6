# frozen_string_literal: true

Gem::Specification.new do |spec|
  spec.name = "cloakroom-session"
  spec.version = "0.8.0"
  spec.summary = "Sessions of Rack and Rails in Cloakroom"
  spec.description = "A session store with logouts that last, no lost changes, and a list of each user's devices."
  spec.authors = ["The Cloakroom authors"]
  spec.license = "BSD-3-Clause"
  spec.files = Dir.glob(%w[lib/**/*.rb sig/*.rbs README.md LICENSE], base: __dir__)
  spec.required_ruby_version = ">= 3.0"
  spec.metadata["rubygems_mfa_required"] = "true"

  spec.add_dependency "rack", ">= 2.0.8"
  spec.add_dependency "redis", ">= 4.0"
end
