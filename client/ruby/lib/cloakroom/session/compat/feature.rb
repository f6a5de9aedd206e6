# frozen_string_literal: true

module Cloakroom
  module Session
    module Compat
      # An option that older servers reject. After a rejection it is left out for a while, and then tried again, because
      # the server may have been upgraded.
      class Feature
        PAUSE_SECONDS = 60
        private_constant :PAUSE_SECONDS

        # +rejection+ matches the error of a server that lacks the option.
        def initialize(rejection)
          @rejection = rejection
        end

        def missing? = !@rejected_at.nil? && now < @rejected_at + PAUSE_SECONDS

        # Yields whether to send the option. If the server rejects it, yields again with false.
        def use
          return yield false if missing?

          begin
            yield true
          rescue Redis::CommandError => e
            raise unless learn_from(e)

            yield false
          end
        end

        # Returns whether +error+ is the rejection of the option, and remembers that.
        def learn_from(error)
          is_rejection = @rejection.match?(error.message.b)
          @rejected_at = now if is_rejection
          is_rejection
        end

        private

        def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
      end
    end
  end
end
