package cloakroom.spring;

import static cloakroom.spring.CloakroomSessionAutoConfiguration.beanNamesOf;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.BeanWrapperImpl;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.context.ApplicationContext;
import org.springframework.core.ResolvableType;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.core.RedisTemplate;
import org.springframework.session.FlushMode;
import org.springframework.session.IndexResolver;
import org.springframework.session.SaveMode;
import org.springframework.session.Session;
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

  /** Spring's two Redis repositories. A customizer is written for one of them. */
  private enum RepositoryType { DEFAULT, INDEXED }

  /** Returns the settings after applying the customizers, and warns of those that do not apply. */
  Settings applyTo(Settings given, String repositoryTypeProperty) {
    var unused = new TreeSet<>(List.of(beanNamesOf(context, SessionRepositoryCustomizer.class)));
    Settings settings = given;
    if (!unused.isEmpty() && hasRedisRepositories()) {
      RepositoryType type = repositoryType(repositoryTypeProperty);
      try {
        settings = customize(given, type);
        unused.removeAll(List.of(context.getBeanNamesForType(customizerOf(type))));
      } catch (RuntimeException error) {
        LOG.warn("A SessionRepositoryCustomizer has failed", error);
      }
    }
    unused.forEach(name -> LOG.warn("Cloakroom ignores the SessionRepositoryCustomizer " + name));
    return settings;
  }

  private boolean hasRedisRepositories() {
    return ClassUtils.isPresent(
        "org.springframework.session.data.redis.RedisSessionRepository", context.getClassLoader());
  }

  /** If {@code repository-type} is not set, the type is inferred from the customizers. */
  private RepositoryType repositoryType(String property) {
    if (!property.isEmpty()) {
      return property.equalsIgnoreCase("indexed") ? RepositoryType.INDEXED : RepositoryType.DEFAULT;
    }
    String[] forDefault = context.getBeanNamesForType(customizerOf(RepositoryType.DEFAULT));
    return forDefault.length > 0 ? RepositoryType.DEFAULT : RepositoryType.INDEXED;
  }

  private static ResolvableType customizerOf(RepositoryType type) {
    Class<?> repository = type == RepositoryType.INDEXED
        ? RedisIndexedSessionRepository.class : RedisSessionRepository.class;
    return ResolvableType.forClassWithGenerics(SessionRepositoryCustomizer.class, repository);
  }

  @SuppressWarnings({"unchecked", "rawtypes"})
  private Settings customize(Settings given, RepositoryType type) {
    var redis = new RedisTemplate<String, Object>();
    redis.setConnectionFactory(factory);
    redis.afterPropertiesSet();
    Object repository = newRepository(type, redis);
    var fields = new DirectFieldAccessor(repository);
    writeSettings(repository, given);
    Map<String, Object> before = ignoredSettings(fields, type, redis);
    context.<SessionRepositoryCustomizer>getBeanProvider(customizerOf(type)).orderedStream()
        .forEach(customizer -> customizer.customize((SessionRepository) repository));
    ignoredSettings(fields, type, redis).forEach((setter, value) -> {
      if (!value.equals(before.get(setter))) {
        LOG.warn("Cloakroom ignores " + setter + " in a SessionRepositoryCustomizer");
      }
    });
    return readSettings(fields, type, given);
  }

  /** Returns an Object, so that this class loads even if Spring's repositories are missing. */
  private static Object newRepository(RepositoryType type, RedisTemplate<String, Object> redis) {
    if (type == RepositoryType.INDEXED) {
      return new RedisIndexedSessionRepository(redis);
    }
    return new RedisSessionRepository(redis);
  }

  /** The two repositories have the same setters, but no interface for them. */
  private static void writeSettings(Object repository, Settings settings) {
    var setters = new BeanWrapperImpl(repository);
    setters.setPropertyValue("defaultMaxInactiveInterval", settings.timeout());
    setters.setPropertyValue("flushMode", settings.flushMode());
    setters.setPropertyValue("saveMode", settings.saveMode());
    setters.setPropertyValue("sessionIdGenerator", settings.ids());
    String namespace = settings.keyPrefix().replaceFirst(":$", "");
    if (!namespace.isEmpty()) {
      setters.setPropertyValue("redisKeyNamespace", namespace);
    }
    if (repository instanceof RedisIndexedSessionRepository indexed) {
      indexed.setIndexResolver(settings.indexes());
    }
  }

  @SuppressWarnings("unchecked")
  private static Settings readSettings(
      DirectFieldAccessor fields, RepositoryType type, Settings given) {
    IndexResolver<Session> indexes = given.indexes();
    if (type == RepositoryType.INDEXED) {
      indexes = (IndexResolver<Session>) fields.getPropertyValue("indexResolver");
    }
    return new Settings((Duration) fields.getPropertyValue("defaultMaxInactiveInterval"),
        (FlushMode) fields.getPropertyValue("flushMode"),
        (SaveMode) fields.getPropertyValue("saveMode"),
        (String) fields.getPropertyValue(keyPrefixField(type)),
        (SessionIdGenerator) fields.getPropertyValue("sessionIdGenerator"), indexes);
  }

  private static String keyPrefixField(RepositoryType type) {
    return type == RepositoryType.INDEXED ? "namespace" : "keyNamespace";
  }

  /** Returns the values that have no effect on the store, each under the name of its setter. */
  private static Map<String, Object> ignoredSettings(
      DirectFieldAccessor fields, RepositoryType type, RedisTemplate<String, Object> redis) {
    Map<String, Object> values = new HashMap<>(Map.of(
        "setRedisSessionMapper", fields.getPropertyValue("redisSessionMapper"),
        "setHashValueSerializer", redis.getHashValueSerializer()));
    if (type == RepositoryType.INDEXED) {
      values.putAll(Map.of(
          "setExpirationStore", fields.getPropertyValue("expirationStore"),
          "setDefaultSerializer", fields.getPropertyValue("defaultSerializer"),
          "setCleanupCron", fields.getPropertyValue("cleanupCron"),
          "setDatabase", fields.getPropertyValue("database"),
          "setApplicationEventPublisher", fields.getPropertyValue("eventPublisher")));
    }
    return values;
  }
}
