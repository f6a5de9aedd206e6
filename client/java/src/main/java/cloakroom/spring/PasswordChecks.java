package cloakroom.spring;

import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.security.authentication.ProviderManager;
import org.springframework.security.authentication.dao.AbstractUserDetailsAuthenticationProvider;
import org.springframework.security.core.userdetails.UserDetails;
import org.springframework.security.core.userdetails.cache.NullUserCache;

/**
 * Begins a login when Spring Security reads a password's hash. A provider asks its user cache just
 * before that, and fills it once the password has matched. A provider with a real cache is left
 * alone, because its hashes may be older than the request.
 */
final class PasswordChecks implements BeanPostProcessor {
  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (bean instanceof ProviderManager manager) {
      manager.getProviders().forEach(PasswordChecks::observe);
    }
    observe(bean);
    return bean;
  }

  private static void observe(Object bean) {
    if (bean instanceof AbstractUserDetailsAuthenticationProvider provider
        && provider.getUserCache().getClass() == NullUserCache.class) {
      provider.setUserCache(new Observer());
    }
  }

  private static final class Observer extends NullUserCache {
    @Override
    public UserDetails getUserFromCache(String username) {
      RequestState.current().beginPasswordCheck();
      return null;
    }

    @Override
    public void putUserInCache(UserDetails user) {
      RequestState.current().passPasswordCheck(user.getUsername());
    }
  }
}
