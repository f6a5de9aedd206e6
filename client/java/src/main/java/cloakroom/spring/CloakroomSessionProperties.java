package cloakroom.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Set;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.boot.convert.DurationUnit;
import org.springframework.util.Assert;
import org.springframework.util.StringUtils;

/**
 * The properties {@code cloakroom.session.*}.
 *
 * @param namespace the application's name on the server
 * @param takeOver the stage of the migration from Spring's Redis repositories
 * @param checkEvery how often the sessions of sockets and listeners are checked
 * @param stableListedIds whether session listings also hide the real id of the current session, or
 *     null to decide automatically
 * @param impersonator the attribute in which the application's own code keeps the employee's
 *     principal name while he acts as another user, or null. With an {@code ImpersonatorId} bean,
 *     it may hold any value
 */
@ConfigurationProperties(prefix = "cloakroom.session", ignoreUnknownFields = false)
record CloakroomSessionProperties(
    String namespace, @DefaultValue("off") TakeOver takeOver,
    @DefaultValue("10") @DurationUnit(ChronoUnit.SECONDS) Duration checkEvery,
    Boolean stableListedIds, String impersonator) {
  /** The migration mode: ignore the old Redis keys, copy them, or move them. */
  enum TakeOver { OFF, KEEP, MOVE }

  CloakroomSessionProperties {
    Assert.isTrue(StringUtils.hasText(namespace) && namespace.getBytes(UTF_8).length <= 255,
        "cloakroom.session.namespace must have 1 to 255 bytes");
    Assert.isTrue(checkEvery.toMillis() > 0, "cloakroom.session.check-every must be positive");
    boolean isOwnAttribute = StringUtils.hasText(impersonator)
        && !Attributes.namesUser(Set.of(impersonator));
    Assert.isTrue(impersonator == null || isOwnAttribute,
        "cloakroom.session.impersonator must name an attribute, and not that of the user");
  }
}
