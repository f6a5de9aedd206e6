package shop;

import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Configuration;
import org.springframework.session.Session;
import org.springframework.session.web.socket.config.annotation.AbstractSessionWebSocketMessageBrokerConfigurer;
import org.springframework.web.socket.config.annotation.EnableWebSocketMessageBroker;
import org.springframework.web.socket.config.annotation.StompEndpointRegistry;

/** STOMP over WebSockets, set up as Spring Session asks. */
@Configuration
@ConditionalOnProperty("shop.sockets")
@EnableWebSocketMessageBroker
class Sockets extends AbstractSessionWebSocketMessageBrokerConfigurer<Session> {
  @Override
  protected void configureStompEndpoints(StompEndpointRegistry registry) {
    registry.addEndpoint("/socket");
  }
}
