package cloakroom.spring;

import cloakroom.spring.config.ImpersonatorId;
import cloakroom.spring.config.SessionLabel;
import cloakroom.spring.link.Commands;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Objects;
import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.convert.DurationStyle;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.context.support.AbstractApplicationContext;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.core.RedisTemplate;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.session.FlushMode;
import org.springframework.session.IndexResolver;
import org.springframework.session.MapSession;
import org.springframework.session.PrincipalNameIndexResolver;
import org.springframework.session.SaveMode;
import org.springframework.session.Session;
import org.springframework.session.SessionIdGenerator;
import org.springframework.session.SessionRepository;
import org.springframework.session.UuidSessionIdGenerator;
import org.springframework.session.data.redis.config.annotation.SpringSessionRedisConnectionFactory;
import org.springframework.util.Assert;

/**
 * Replaces Spring Boot's session repository if {@code cloakroom.session.namespace} is set. Boot's
 * classes are referenced by name, because Boot 4 has moved them.
 */
@AutoConfiguration(beforeName = {
    ServletConfiguration.BOOT_3_SESSIONS,
    ServletConfiguration.BOOT_4_SESSIONS,
    "org.springframework.boot.session.data.redis.autoconfigure.SessionDataRedisAutoConfiguration",
    "org.springframework.boot.session.jdbc.autoconfigure.JdbcSessionAutoConfiguration"})
@ConditionalOnProperty("cloakroom.session.namespace")
@EnableConfigurationProperties(CloakroomSessionProperties.class)
@Import(ServletConfiguration.class)
public final class CloakroomSessionAutoConfiguration {
  private static final Log LOG = LogFactory.getLog(CloakroomSessionAutoConfiguration.class);

  private final ApplicationContext context;
  private final CloakroomSessionProperties properties;
  private final Binder binder;
  private final RedisConnectionFactory factory;
  private final Records records;
  private volatile boolean hasAuthorizationServer;

  CloakroomSessionAutoConfiguration(
      ApplicationContext context, CloakroomSessionProperties properties,
      @SpringSessionRedisConnectionFactory ObjectProvider<RedisConnectionFactory> forSessions,
      ObjectProvider<RedisConnectionFactory> forAll) {
    boolean isOnlyRepository = beanNamesOf(context, SessionRepository.class).length == 1;
    Assert.state(isOnlyRepository && !context.containsBean(ServletConfiguration.SPRINGS_OWN),
        "cloakroom.session.namespace is set, but the application sets up Spring Session itself: "
        + "remove its @Enable...HttpSession annotation and its SessionRepository bean");
    this.context = context;
    this.properties = properties;
    binder = Binder.get(context.getEnvironment());
    factory = forSessions.getIfAvailable(forAll::getIfAvailable);
    Assert.state(factory != null, "cloakroom.session.namespace needs a RedisConnectionFactory: "
        + "add spring-boot-starter-data-redis");
    records = new Records(
        new Commands(factory, properties.namespace(), () -> RequestState.current().waits));
    checkServer();
  }

  /**
   * Checks the server at startup, with an option that each read needs. An outage is only logged, as
   * it may end before any request.
   */
  private void checkServer() {
    try {
      records.commands().inNamespace("LOAD", "startup-check", "WITHTTL");
      Permissions.checkListingCommands(records.commands(), LOG);
    } catch (UnsupportedOperationException error) {
      throw new IllegalStateException(factory.getClass().getName() + " cannot send Cloakroom's "
          + "commands: add a factory of Lettuce or Jedis with "
          + "@SpringSessionRedisConnectionFactory");
    } catch (DataAccessException error) {
      String reason = Commands.messageOf(error);
      if (Set.of("ERR", "NOPERM", "NOAUTH", "WRONGPASS").contains(Commands.codeOf(error))) {
        throw new IllegalStateException("cloakroom.session.namespace needs a Cloakroom server, "
            + "and an account with +@session ns:" + properties.namespace()
            + ". The check has failed with: " + reason);
      }
      LOG.warn("Cannot reach Cloakroom yet with " + factory.getClass().getName() + ": " + reason);
    }
  }

  /** Inspects filters and listeners last, because they may depend on the repository. */
  @Bean
  SmartInitializingSingleton cloakroomSessionSetUp(Backend backend) {
    return () -> {
      if (Backend.HAS_SECURITY) {
        hasAuthorizationServer = Security.hasAuthorizationServer(context);
        Security.connect(context, backend);
      }
      if (context instanceof AbstractApplicationContext own && KnownSessions.areNeededBy(own)) {
        backend.events().known().enable(backend);
      }
      new IgnoredSettings(context, binder).warn(properties.takeOver());
    };
  }

  @Bean
  @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.REACTIVE)
  Object cloakroomWebFluxCheck() {
    throw new IllegalStateException("cloakroom.session.namespace needs servlets, not WebFlux");
  }

  @Bean
  SessionWatcher cloakroomSessionWatcher() {
    return new SessionWatcher(records, context, properties.checkEvery());
  }

  @Bean
  CloakroomSessionRepository cloakroomSessionRepository(Backend backend) {
    return new CloakroomSessionRepository(backend,
        () -> Objects.requireNonNullElse(properties.stableListedIds(), hasAuthorizationServer));
  }

  @Bean
  Backend cloakroomSessionBackend(
      SessionWatcher watcher, ObjectProvider<SessionIdGenerator> ids,
      ObjectProvider<IndexResolver<Session>> indexResolvers, ObjectProvider<SessionLabel> labels,
      @Qualifier("springSessionDefaultRedisSerializer")
      ObjectProvider<RedisSerializer<Object>> serializers,
      @Qualifier("oldSessionsConnectionFactory") ObjectProvider<RedisConnectionFactory> old) {
    var serializer =
        serializers.getIfAvailable(() -> RedisSerializer.java(context.getClassLoader()));
    var given = new Settings(timeout(),
        redisProperty("flush-mode", FlushMode.class, FlushMode.ON_SAVE),
        redisProperty("save-mode", SaveMode.class, SaveMode.ON_SET_ATTRIBUTE),
        redisProperty("namespace", String.class, "spring:session").trim() + ":",
        ids.getIfAvailable(UuidSessionIdGenerator::getInstance),
        indexResolvers.getIfAvailable(PrincipalNameIndexResolver::new));
    Settings settings = new Customizers(context, factory)
        .applyTo(given, redisProperty("repository-type", String.class, ""));
    var oldRedis = templateForBytes(old.getIfAvailable(() -> factory));
    // The label's bean is looked up at a login, because it may depend on the repository.
    var users = new Users(settings, properties.impersonator(), impersonatorId(),
        labels::getIfAvailable);
    var oldKeys =
        new OldKeys(properties.takeOver(), oldRedis, settings.keyPrefix(), serializer, users);
    return new Backend(records, oldKeys, watcher, new ExpiredSessions(records, serializer),
        new RememberedDevices(records), serializer, users, new PassiveWarning());
  }

  /** Returns null without such a bean. It is looked up late, as it may depend on the repository. */
  private ImpersonatorId impersonatorId() {
    String[] names = beanNamesOf(context, ImpersonatorId.class);
    if (names.length == 0) {
      return null;
    }
    Assert.state(names.length == 1, "There must be only one ImpersonatorId bean");
    Assert.state(properties.impersonator() != null,
        "An ImpersonatorId bean needs the property cloakroom.session.impersonator");
    return value -> context.getBean(names[0], ImpersonatorId.class).of(value);
  }

  /** Returns the names of a type's beans, without creating any bean to find out its type. */
  static String[] beanNamesOf(ListableBeanFactory beans, Class<?> type) {
    boolean includeNonSingletons = true;
    boolean allowEagerInit = false;
    return beans.getBeanNamesForType(type, includeNonSingletons, allowEagerInit);
  }

  private static RedisTemplate<String, byte[]> templateForBytes(RedisConnectionFactory factory) {
    RedisTemplate<String, byte[]> template = new RedisTemplate<>();
    template.setConnectionFactory(factory);
    template.setDefaultSerializer(RedisSerializer.byteArray());
    template.setKeySerializer(RedisSerializer.string());
    template.setHashKeySerializer(RedisSerializer.string());
    template.afterPropertiesSet();
    return template;
  }

  /** Reads a property of Spring's Redis repositories, by its name in Boot 4 or in Boot 3. */
  private <T> T redisProperty(String name, Class<T> type, T otherwise) {
    return binder.bind("spring.session.data.redis." + name, type)
        .orElseGet(() -> binder.bind("spring.session.redis." + name, type).orElse(otherwise));
  }

  private Duration timeout() {
    String text = binder.bind("spring.session.timeout", String.class)
        .orElseGet(() -> binder.bind("server.servlet.session.timeout", String.class).orElse(""));
    return text.isEmpty() ? MapSession.DEFAULT_MAX_INACTIVE_INTERVAL
        : DurationStyle.detectAndParse(text, ChronoUnit.SECONDS);
  }
}
