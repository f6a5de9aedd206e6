# frozen_string_literal: true

# Lets Devise 4.8, the last in Debian, load on Rails 7.2, which wants a deprecator for each deprecated constant.
if Rails.gem_version >= Gem::Version.new("7.2")
  ActiveSupport::Deprecation::DeprecatedConstantAccessor.define_singleton_method(:included) do |base|
    base.define_singleton_method(:deprecate_constant) { |*| nil }
  end
end
