# frozen_string_literal: true

# What Bundler loads for the gem.
require "rack/session/cloakroom"
require "action_dispatch/session/cloakroom_store" if defined?(ActionDispatch)
