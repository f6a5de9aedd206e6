# frozen_string_literal: true

# The gem's entry point, which Bundler loads.
require "rack/session/cloakroom"
require "action_dispatch/session/cloakroom_store" if defined?(ActionDispatch)
