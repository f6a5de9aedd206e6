package cloakroom.spring;

import cloakroom.spring.CloakroomSessionProperties.TakeOver;
import java.util.List;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.ApplicationContext;
import org.springframework.util.ClassUtils;

/** Warns of the properties and beans of Spring's Redis repositories that have no effect. */
record IgnoredSettings(ApplicationContext context, Binder binder) {
  private static final Log LOG = LogFactory.getLog(IgnoredSettings.class);
  private static final String EXPIRY = "the server expires sessions";
  private static final String EVENTS = "the store needs no keyspace events";
  private static final String NAMESPACE = "only cloakroom.session.namespace separates sessions";

  void warn(TakeOver stage) {
    for (String prefix : List.of("spring.session.data.redis.", "spring.session.redis.")) {
      checkProperty(prefix + "cleanup-cron", "-", EXPIRY);
      checkProperty(prefix + "configure-action", "none", EVENTS);
      checkProperty(prefix + "repository-type", "indexed", "sessions are always indexed");
      if (stage == TakeOver.OFF) {
        checkProperty(prefix + "namespace", "", NAMESPACE);
      }
    }
    checkBeans("RedisSessionExpirationStore", EXPIRY);
    checkBeans("config.ConfigureRedisAction", EVENTS);
    for (String name :
        List.of("springSessionRedisTaskExecutor", "springSessionRedisSubscriptionExecutor")) {
      if (context.containsBean(name)) {
        LOG.warn("Cloakroom ignores the bean " + name);
      }
    }
  }

  /** Warns that a property is ignored, unless its value matches what the store does anyway. */
  private void checkProperty(String name, String matching, String reason) {
    if (!binder.bind(name, String.class).orElse(matching).equalsIgnoreCase(matching)) {
      LOG.warn("Cloakroom ignores " + name + ": " + reason);
    }
  }

  private void checkBeans(String typeName, String reason) {
    String name = "org.springframework.session.data.redis." + typeName;
    if (ClassUtils.isPresent(name, context.getClassLoader())) {
      Class<?> type = ClassUtils.resolveClassName(name, context.getClassLoader());
      if (context.getBeanNamesForType(type).length > 0) {
        LOG.warn("Cloakroom ignores the " + type.getSimpleName() + ": " + reason);
      }
    }
  }
}
