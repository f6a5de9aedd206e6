# frozen_string_literal: true

module Cloakroom
  module Session
    # Asserts a state that the code relies on. A broken invariant is logged once, and never fails a request.
    module Invariant
      @reported = {}

      def self.check(condition, message)
        return if condition || @reported.key?(message)

        @reported[message] = true
        Kernel.warn("cloakroom: broken invariant: #{message}")
      end
    end
  end
end
