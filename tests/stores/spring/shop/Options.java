package shop;

import cloakroom.spring.CloakroomSessionRepository;
import cloakroom.spring.config.ImpersonatorId;
import cloakroom.spring.config.PassiveRequests;
import cloakroom.spring.config.SessionLabel;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpSession;
import java.io.IOException;
import java.security.Principal;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.security.core.userdetails.UserDetails;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;
import org.springframework.session.web.http.SessionRepositoryFilter;
import org.springframework.util.Assert;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.ModelAttribute;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.servlet.ModelAndView;
import org.springframework.web.servlet.mvc.support.RedirectAttributes;

/** {@link Shop}, with passive requests and labels, and the pages that test them. */
@Configuration(proxyBeanMethods = false)
@Import(Shop.class)
class Options {
  @Bean
  PassiveRequests passiveRequests() {
    return request ->
        request.getParameter("passive") != null || request.getRequestURI().equals("/ends");
  }

  @Bean
  @ConditionalOnProperty("STORE_LABEL")
  SessionLabel label() {
    return (user, principal) -> {
      Assert.state(!user.startsWith("unlabelled"), "the database is down");
      return (principal instanceof UserDetails found ? found.getUsername() : user) + "@Example.org";
    };
  }

  /** Reads a list with the employee's name. The names in {@link Tokens#EXPIRED} fail. */
  @Bean
  @ConditionalOnProperty("shop.tokens")
  ImpersonatorId impersonatorId() {
    return value -> {
      String name = (String) ((List<?>) value).stream().findFirst().orElse(null);
      Assert.state(name == null || !Tokens.EXPIRED.contains(name), "the token has expired");
      return name;
    };
  }

  /** Impersonates as a library does: it logs in first, and then stores a token. */
  @RestController
  static class Tokens {
    static final Set<String> EXPIRED = ConcurrentHashMap.newKeySet();

    @ModelAttribute
    void gate(HttpServletRequest request, Integer gate) throws IOException {
      Pages.waitAt(request, gate);
    }

    @GetMapping("/login-as")
    Object enter(HttpServletRequest request, Principal employee, String user) {
      Pages.logIn(request, user);
      request.getSession().setAttribute(Pages.IMPERSONATOR, List.of(employee.getName()));
      return Map.of();
    }

    @GetMapping("/login-as-self")
    Object leave(HttpServletRequest request) {
      HttpSession session = request.getSession(false);
      if (session != null && session.getAttribute(Pages.IMPERSONATOR) instanceof List<?> token) {
        Pages.logIn(request, (String) token.getFirst());
        session.removeAttribute(Pages.IMPERSONATOR);
      }
      return Map.of();
    }

    @GetMapping("/expire-token")
    Object expire(String user) {
      EXPIRED.add(user);
      return Map.of();
    }
  }

  @RestController
  record Devices(ObjectProvider<CloakroomSessionRepository> sessions) {
    @ModelAttribute
    void gate(HttpServletRequest request, Integer gate) throws IOException {
      Pages.waitAt(request, gate);
    }

    @GetMapping("/devices")
    Object devices(Principal user) {
      return sessions.getObject().devices(user.getName()).stream().map(device -> {
        Map<String, Object> shown = new HashMap<>();
        shown.put("handle", device.handle());
        shown.put("current", device.current());
        shown.put("agent", device.agent());
        shown.put("ip", device.ip());
        shown.put("acting_as", device.actingAs());
        return shown;
      }).toList();
    }

    @GetMapping("/listed")
    Object listed(Principal user) {
      return sessions.getObject().devices(user.getName());
    }

    @GetMapping("/ended")
    Object ended(Principal user) {
      return sessions.getObject().endedDevices(user.getName());
    }

    @GetMapping("/end")
    Object end(Principal user, String handle, String reason) {
      return Map.of("ended", sessions.getObject().endDevice(user.getName(), handle, reason));
    }

    @GetMapping(path = "/renew", params = "others=before")
    Object endOthersAndRenew(HttpServletRequest request, Principal user) {
      sessions.getObject().endOtherDevices(user.getName());
      request.changeSessionId();
      return Map.of();
    }

    @GetMapping("/end-others")
    Object endOthers(HttpServletRequest request, Principal user, String reason) {
      Pages.renewIfAsked(request);
      // Without Spring Security's login, the attribute stands for a login of the site's own.
      String name =
          user == null ? (String) request.getSession().getAttribute("role") : user.getName();
      return Map.of("ended", sessions.getObject().endOtherDevices(name, reason));
    }

    @GetMapping("/end-all")
    Object endAll(HttpServletRequest request, Principal user, String reason, String then) {
      Pages.renewIfAsked(request);
      long count = sessions.getObject().endAllDevices(user.getName(), reason);
      if ("set-user".equals(then)) {
        Pages.setUser(request, user.getName());
      } else if ("logout".equals(then)) {
        request.getSession().invalidate();
      }
      return Map.of("ended", count);
    }

    @GetMapping("/why")
    Object why(HttpServletRequest request) {
      Map<String, Object> why = new HashMap<>(Collections.singletonMap("reason", null));
      sessions.getObject().whyEnded(request.getRequestedSessionId()).ifPresent(ended -> {
        why.put("reason", ended.reason());
        why.computeIfAbsent("detail", name -> ended.detail());
      });
      return why;
    }

    @GetMapping("/ends")
    Object ends(HttpServletRequest request) {
      OptionalLong seconds = sessions.getObject().endsIn(request.getRequestedSessionId());
      return Collections.singletonMap("seconds", seconds.isPresent() ? seconds.getAsLong() : null);
    }
  }

  /** Has no order, like most filters of an application. */
  @Bean
  Filter banner() {
    return (request, response, chain) -> {
      if (request.getParameter("banner") != null) {
        ((HttpServletRequest) request).getSession().getAttribute("impersonator");
      }
      chain.doFilter(request, response);
    };
  }

  /** Answers polls in the ways that extend no session in Spring's repositories. */
  @Bean
  FilterRegistrationBean<Filter> polls(
      ObjectProvider<SessionRepository<? extends Session>> sessions) {
    var polls = new FilterRegistrationBean<Filter>((plain, response, chain) -> {
      var request = (HttpServletRequest) plain;
      Object cart;
      if (request.getRequestURI().equals("/poll-by-id")) {
        cart = sessions.getObject().findById(request.getRequestedSessionId()).getAttribute("cart");
      } else {
        cart = request.getSession().getAttribute("cart");
        request.removeAttribute(SessionRepository.class.getName() + ".CURRENT_SESSION");
      }
      if (request.getParameter("gate") != null) {
        Pages.waitAt(Integer.parseInt(request.getParameter("gate")));
      }
      response.getWriter().print("{\"cart\": \"" + cart + "\"}");
    });
    polls.addUrlPatterns("/poll-by-id", "/poll-without-save");
    polls.setOrder(SessionRepositoryFilter.DEFAULT_ORDER + 1);
    return polls;
  }

  @RestController
  static class Flashes {
    @GetMapping("/flash")
    ModelAndView flash(RedirectAttributes next) {
      next.addFlashAttribute("note", "saved");
      return new ModelAndView("redirect:/note");
    }

    @GetMapping("/note")
    Object note(@ModelAttribute("note") String note) {
      return Map.of("note", note);
    }
  }
}
