package cloakroom.spring;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.function.Supplier;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.context.ApplicationContext;
import org.springframework.core.ResolvableType;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.core.RedisTemplate;
import org.springframework.session.FlushMode;
import org.springframework.session.IndexResolver;
import org.springframework.session.SaveMode;
import org.springframework.session.SessionIdGenerator;
import org.springframework.session.SessionRepository;
import org.springframework.session.config.SessionRepositoryCustomizer;
import org.springframework.session.data.redis.RedisIndexedSessionRepository;
import org.springframework.session.data.redis.RedisSessionRepository;
import org.springframework.util.ClassUtils;

/**
 * Applies the application's {@code SessionRepositoryCustomizer}s. They configure a Spring Redis
 * repository that is never started. It has no getters, so its settings are read by reflection.
 */
record Customizers(ApplicationContext context, RedisConnectionFactory factory) {
  private static final Log LOG = LogFactory.getLog(Customizers.class);

  /**
   * Returns the settings after applying the customizers. If {@code repository-type} is not set, the
   * repository type is inferred from the customizers.
   */
  Settings applyTo(Settings settings, String repositoryType) {
    var unused = new TreeSet<>(
        List.of(context.getBeanNamesForType(SessionRepositoryCustomizer.class, true, false)));
    if (!unused.isEmpty() && ClassUtils.isPresent(
        "org.springframework.session.data.redis.RedisSessionRepository",
        context.getClassLoader())) {
      boolean isIndexed = repositoryType.isEmpty()
          ? context.getBeanNamesForType(typeOf(false)).length == 0
          : repositoryType.equalsIgnoreCase("indexed");
      try {
        settings = customize(settings, isIndexed);
        unused.removeAll(List.of(context.getBeanNamesForType(typeOf(isIndexed))));
      } catch (RuntimeException error) {
        LOG.warn("A SessionRepositoryCustomizer has failed", error);
      }
    }
    unused.forEach(name -> LOG.warn("Cloakroom ignores the SessionRepositoryCustomizer " + name));
    return settings;
  }

  private static ResolvableType typeOf(boolean isIndexed) {
    return ResolvableType.forClassWithGenerics(SessionRepositoryCustomizer.class,
        isIndexed ? RedisIndexedSessionRepository.class : RedisSessionRepository.class);
  }

  @SuppressWarnings({"unchecked", "rawtypes"})
  private Settings customize(Settings given, boolean isIndexed) {
    var redis = new RedisTemplate<String, Object>();
    redis.setConnectionFactory(factory);
    redis.afterPropertiesSet();
    Object repository = isIndexed
        ? (Object) new RedisIndexedSessionRepository(redis) : new RedisSessionRepository(redis);
    var fields = new DirectFieldAccessor(repository);
    String prefix = isIndexed ? "namespace" : "keyNamespace";
    fields.setPropertyValues(Map.of("defaultMaxInactiveInterval", given.timeout(),
        "flushMode", given.flushMode(), "saveMode", given.saveMode(), prefix, given.keyPrefix(),
        "sessionIdGenerator", given.ids()));
    if (isIndexed) {
      fields.setPropertyValue("indexResolver", given.indexes());
    }
    Supplier<Map<String, Object>> unsupported = () -> Map.of(
        "setRedisSessionMapper", fields.getPropertyValue("redisSessionMapper"),
        "setExpirationStore", isIndexed ? fields.getPropertyValue("expirationStore") : "",
        "setDefaultSerializer", isIndexed ? fields.getPropertyValue("defaultSerializer") : "",
        "setCleanupCron", isIndexed ? fields.getPropertyValue("cleanupCron") : "",
        "setDatabase", isIndexed ? fields.getPropertyValue("database") : "",
        "setApplicationEventPublisher", isIndexed ? fields.getPropertyValue("eventPublisher") : "",
        "setHashValueSerializer", redis.getHashValueSerializer());
    Map<String, Object> before = unsupported.get();
    context.<SessionRepositoryCustomizer>getBeanProvider(typeOf(isIndexed)).orderedStream()
        .forEach(customizer -> customizer.customize((SessionRepository) repository));
    unsupported.get().forEach((call, value) -> {
      if (!value.equals(before.get(call))) {
        LOG.warn("Cloakroom ignores " + call + " in a SessionRepositoryCustomizer");
      }
    });
    return new Settings((Duration) fields.getPropertyValue("defaultMaxInactiveInterval"),
        (FlushMode) fields.getPropertyValue("flushMode"),
        (SaveMode) fields.getPropertyValue("saveMode"), (String) fields.getPropertyValue(prefix),
        (SessionIdGenerator) fields.getPropertyValue("sessionIdGenerator"),
        isIndexed ? (IndexResolver) fields.getPropertyValue("indexResolver") : given.indexes());
  }
}
