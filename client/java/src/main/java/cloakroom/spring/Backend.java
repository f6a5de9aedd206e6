package cloakroom.spring;

import java.util.stream.Stream;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.util.ClassUtils;

/** The components and settings that all sessions of an application share. */
record Backend(
    Records records, OldKeys oldKeys, SessionWatcher events, ExpiredSessions expired,
    RememberedDevices rememberedDevices, RedisSerializer<Object> serializer, Users users,
    PassiveWarning passiveWarning) {
  static final boolean HAS_SECURITY =
      Stream.of("jakarta.servlet.Filter", "org.springframework.security.web.SecurityFilterChain")
          .allMatch(name -> ClassUtils.isPresent(name, Backend.class.getClassLoader()));

  Settings settings() {
    return users.settings();
  }

  Logouts logouts() {
    return new Logouts(this);
  }

  LoginMarkers loginMarkers() {
    return new LoginMarkers(records.commands());
  }
}
