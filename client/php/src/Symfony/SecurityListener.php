<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Users;
use Cloakroom\SessionHandler;
use Cloakroom\StoreException;
use Psr\Container\ContainerInterface;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\HttpFoundation\Cookie;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\RequestStack;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpKernel\Event\RequestEvent;
use Symfony\Component\HttpKernel\Event\ResponseEvent;
use Symfony\Component\HttpKernel\KernelEvents;
use Symfony\Component\Routing\Exception\ExceptionInterface as RoutingException;
use Symfony\Component\Routing\Matcher\RequestMatcherInterface;
use Symfony\Component\Routing\RouterInterface;
use Symfony\Component\Security\Core\Authentication\Token\RememberMeToken;
use Symfony\Component\Security\Core\Authentication\Token\Storage\TokenStorageInterface;
use Symfony\Component\Security\Core\Event\AuthenticationSuccessEvent;
use Symfony\Component\Security\Core\Exception\AuthenticationException;
use Symfony\Component\Security\Core\User\UserProviderInterface;
use Symfony\Component\Security\Http\Authenticator\Debug\TraceableAuthenticator;
use Symfony\Component\Security\Http\Authenticator\RememberMeAuthenticator;
use Symfony\Component\Security\Http\Event\CheckPassportEvent;
use Symfony\Component\Security\Http\Event\LoginFailureEvent;
use Symfony\Component\Security\Http\Event\LoginSuccessEvent;
use Symfony\Component\Security\Http\Event\LogoutEvent;
use Symfony\Component\Security\Http\Event\TokenDeauthenticatedEvent;
use Symfony\Component\Security\Http\RememberMe\RememberMeHandlerInterface;
use Symfony\Component\Security\Http\RememberMe\ResponseListener;
use Symfony\Contracts\Service\ServiceSubscriberInterface;

/** Reports firewall logins to the handler, and links each `remember_me` cookie to its device, so both end together. */
final class SecurityListener implements EventSubscriberInterface, ServiceSubscriberInterface
{
    /** @internal The route default, or request attribute, that marks a request as passive. */
    public const PASSIVE = '_passive';
    /** The request attributes for its RememberMe and its CookieLinks. An ordinary page needs at most the latter. */
    private const REMEMBER_ME = '_cloakroom_remember_me';
    private const LINKS = '_cloakroom_cookie_links';

    private readonly Cipher $cipher;

    /**
     * @param string $secret encrypts the cookie, so that nobody can remove its link to the device
     * @param list<?string> $previousSecrets earlier values of `$secret`, whose cookies stay valid
     * @param ContainerInterface|null $services has the subscribed services. `autoconfigure` passes it.
     */
    public function __construct(
        private readonly SessionHandler $store,
        private readonly RequestStack $requests,
        private readonly TokenStorageInterface $tokens,
        #[\SensitiveParameter] string $secret,
        #[\SensitiveParameter] array $previousSecrets = [],
        private readonly ?ContainerInterface $services = null,
    ) {
        // An unset environment variable gives an empty entry.
        $previousSecrets = array_values(array_filter($previousSecrets));
        $this->cipher = new Cipher([$secret, ...$previousSecrets]);
        $store->beforeDeviceCall = $this->storeLogin(...);
        $store->onEndCookieCopies = $this->endCookieCopies(...);
        $store->hasPassiveRoute = $this->hasPassiveRoute(...);
        $store->findDevice = static function () use ($requests): array {
            $request = $requests->getMainRequest();
            return array_filter(['agent' => $request?->headers->get('User-Agent'), 'ip' => $request?->getClientIp()]);
        };
        $store->site->secret = $store->site->secret ?: $secret;
        $store->site->previousSecrets = $previousSecrets;
        $store->site->route = static function () use ($requests): string {
            $request = $requests->getMainRequest();
            return "{$request?->getMethod()} {$request?->getBaseUrl()}{$request?->getPathInfo()}";
        };
        $store->site->headers = static function () use ($requests): ?array {
            $request = $requests->getMainRequest();
            return $request === null ? null : array_map(current(...), $request->headers->all());
        };
    }

    /** Lists the event listeners. Response priorities are relative to Symfony's session save, which runs at -1000. */
    public static function getSubscribedEvents(): array
    {
        return [
            KernelEvents::REQUEST => [['onRequest', 4096], ['decryptCookies', 256]],
            CheckPassportEvent::class => ['requireDevice', 4096],
            AuthenticationSuccessEvent::class => ['refuseBlockedUser', -4096],
            // Symfony renews the id at 0.
            LoginSuccessEvent::class => [['onLogin', 256], ['afterRenewal', -1]],
            LoginFailureEvent::class => ['onFailure', 4096],
            LogoutEvent::class => ['onLogout', 256],
            TokenDeauthenticatedEvent::class => 'onUserChanged',
            KernelEvents::RESPONSE => [['beforeSave', -999], ['afterSave', -1001]],
        ];
    }

    /** Few requests load these. The `remember_me` handlers have the attributes with which a cookie is sent again. */
    public static function getSubscribedServices(): array
    {
        $services = [RememberMeHandlerInterface::class, RouterInterface::class, UserProviderInterface::class];
        return array_map(static fn (string $service): string => "?$service", $services);
    }

    /**
     * @internal Whether the values have the passive mark. An XML route or a container parameter gives it as a string.
     *
     * @param array<mixed> $values
     */
    public static function isMarked(array $values): bool
    {
        $mark = $values[self::PASSIVE] ?? false;
        return $mark && filter_var($mark, FILTER_VALIDATE_BOOL, FILTER_NULL_ON_FAILURE) !== false;
    }

    /** Records the request's start, because a lazy firewall checks the password before it starts the session. */
    public function onRequest(RequestEvent $event): void
    {
        if (PHP_SAPI === 'cli' && $event->isMainRequest()) {
            $this->store->requestStart = new RequestStart(hrtime(true));
        }
    }

    public function decryptCookies(RequestEvent $event): void
    {
        $request = $event->getRequest();
        foreach ($request->cookies as $name => $value) {
            if (!is_string($value) || !Cipher::hasFormat($value)) {
                continue;
            }
            $parts = $this->cipher->decrypt($value);
            if ($parts) {
                $request->cookies->set("$name", $parts[0]);
                $this->links($request)->received[$name] = new RememberCookie("$name", ...$parts);
                $this->links($request)->decrypted[] = "$name";
            } else {
                // The cookie has another secret. In Symfony 5.4, a token provider's handler would fail the request.
                $request->cookies->remove("$name");
            }
        }
    }

    /** Rejects a `remember_me` cookie whose device has ended, before Symfony uses it. */
    public function requireDevice(CheckPassportEvent $event): void
    {
        $source = $event->getAuthenticator();
        $source = $source instanceof TraceableAuthenticator ? $source->getAuthenticator() : $source;
        if ($source instanceof RememberMeAuthenticator) {
            $this->rememberMe()->check($source);
        }
    }

    /** Stores a `remember_me` login before the firewall accepts it, so that the server can reject it. */
    public function refuseBlockedUser(AuthenticationSuccessEvent $event): void
    {
        $token = $event->getAuthenticationToken();
        $request = $this->requests->getMainRequest();
        $key = $request?->attributes->get(Tokens::KEY);
        if (!$token instanceof RememberMeToken || !$key) {
            return;
        }
        $request->getSession()->set($key, serialize($token));
        $this->allowLogin();
        try {
            $this->rememberMe()->logIn();
        } catch (StoreException | AuthenticationException $e) {
            $request->getSession()->remove($key);
            throw $e instanceof StoreException ? $this->rememberMe()->refusalFor($e) : $e;
        }
    }

    public function onLogin(LoginSuccessEvent $event): void
    {
        $this->allowLogin();
        $isStateful = $this->requests->getMainRequest()?->attributes->has(Tokens::KEY);
        if ($isStateful && !$event->getAuthenticatedToken() instanceof RememberMeToken) {
            $this->rememberMe()->afterLogin($event);
        }
    }

    /** Lets later renewals take effect again, now that Symfony's own renewal after an automatic login is over. */
    public function afterRenewal(): void
    {
        $state = $this->store->requestState();
        if ($state !== null) {
            $state->idChange()->keepsId = false;
        }
    }

    /** Keeps Symfony from deleting a `remember_me` cookie that was only ignored. */
    public function onFailure(LoginFailureEvent $event): void
    {
        $isIgnored = $this->requests->getMainRequest()?->attributes->get(self::REMEMBER_ME)?->takeIgnored();
        if ($isIgnored) {
            $event->stopPropagation();
        }
    }

    public function onLogout(): void
    {
        $this->rememberMe()->afterLogout();
    }

    /** Tells the history why the firewall logs its user out: her password, her roles or her name have changed. */
    public function onUserChanged(TokenDeauthenticatedEvent $event): void
    {
        $session = $this->store->requestState()?->session;
        if ($session === null) {
            return;
        }
        $old = $event->getOriginalToken()->getUser();
        try {
            $hash = $this->services?->get(UserProviderInterface::class)->refreshUser($old)->getPassword();
            // Since Symfony 7.3, a user may serialize a checksum in place of the hash.
            $isNew = $hash !== null && !in_array($old->getPassword(), [null, $hash, hash('crc32c', $hash)], true);
        } catch (\Throwable) {
            // The application has several user providers, or the user is gone or has no password.
            $isNew = false;
        }
        $session->logoutDetail = $isNew ? Users::PASSWORD_CHANGED : 'user changed';
    }

    public function beforeSave(ResponseEvent $event): void
    {
        if (self::isMarked($event->getRequest()->attributes->all())) {
            $this->warnIfMarkIsIgnored($event);
        }
        $this->storeLoginAndLinkCookie($event);
    }

    public function afterSave(ResponseEvent $event): void
    {
        if ($event->isMainRequest()) {
            $this->store->requestStart = null;
            $event->getRequest()->attributes->get(self::REMEMBER_ME)?->withdrawOutdated($event->getResponse());
        }
    }

    /**
     * Stores a firewall's login or logout, with or without "remember me", just before Symfony would save the session.
     * A `remember_me` cookie can only be linked once its session is stored. An ordinary page is left to Symfony's save.
     */
    private function storeLoginAndLinkCookie(ResponseEvent $event): void
    {
        $request = $event->getRequest();
        $cookie = $request->attributes->get(ResponseListener::COOKIE_ATTR_NAME);
        // The firewall has set or deleted a cookie, or has had a login or logout.
        $hasActed = $cookie || $request->attributes->has(self::REMEMBER_ME);
        $hasLinkedCookie = $request->attributes->has(self::LINKS);
        if (!$event->isMainRequest() || (!$hasActed && !$hasLinkedCookie)) {
            return;
        }
        $this->removeLeftoverToken($request);
        $hasNewPassword = $this->hasNewPassword($request);
        if (!$hasActed && !$hasNewPassword && !$this->links($request)->hasMissedNewLinks()) {
            return;
        }
        $this->storeAndLink($request, $hasNewPassword);
        $links = $this->links($request);
        if ($cookie?->getValue()) {
            $this->addLink($event->getResponse(), $cookie, $links->sent);
        }
        foreach ($links->relinked as $relinked) {
            $this->addLink($event->getResponse(), $links->settings()->cookie($relinked, $request), $relinked);
        }
    }

    private function storeAndLink(Request $request, bool $hasNewPassword): void
    {
        $rememberMe = $this->rememberMe($request);
        try {
            $rememberMe->storeLoginAndLinks();
            if ($hasNewPassword) {
                $this->endCookieCopies();
            }
            $state = $this->store->requestState();
            if ($state?->open && $state->session->renewal()->mustEndCopies()) {
                // The id comes first, or a copy of the old one could fetch the new cookies.
                $state->save();
            }
            $rememberMe->finishCopies();
        } catch (StoreException $e) {
            $state = $this->store->requestState();
            if (!$state?->open) {
                throw $e;
            }
            // Defer the error to the save, which closes the session before it throws.
            $state->failure = $e;
        }
    }

    /** Symfony has no event for a password change, but by now the firewall has put the changed user in the session. */
    private function hasNewPassword(Request $request): bool
    {
        $state = $this->store->requestState();
        $key = $request->attributes->get(Tokens::KEY);
        if (!$state?->open || !$key) {
            return false;
        }
        return Tokens::hasNewPassword($key, $_SESSION[Bags::ATTRIBUTES][$key] ?? null, $state->stored);
    }

    private function endCookieCopies(): void
    {
        $request = $this->requests->getMainRequest();
        if ($request === null) {
            return;
        }
        $links = $this->links($request);
        if ($links->received || $links->sent || $links->settings()->names()) {
            $this->rememberMe($request)->endCopies($this->tokens->getToken()?->getUserIdentifier());
        }
    }

    /** Without a session cookie, the firewall does not expect a stored token, and so leaves it there at a logout. */
    private function removeLeftoverToken(Request $request): void
    {
        $key = $this->store->requestState()?->open ? $request->attributes->get(Tokens::KEY) : null;
        if ($key && !$request->hasPreviousSession() && $this->tokens->getToken() === null) {
            $request->getSession()->remove($key);
        }
    }

    /** Replaces Symfony's cookie in the response by its linked form. Removes it if it must not be sent. */
    private function addLink(Response $response, Cookie $cookie, ?RememberCookie $sent): void
    {
        if ($sent === null) {
            $response->headers->removeCookie($cookie->getName(), $cookie->getPath(), $cookie->getDomain());
        } elseif ($sent->isLinked()) {
            $issuer = $sent->issuer === '' ? [] : [$sent->issuer];
            $value = $this->cipher->encrypt($cookie->getValue(), $sent->owner, $sent->mark, $sent->secret, ...$issuer);
            $response->headers->setCookie($cookie->withValue($value));
        }
    }

    private function warnIfMarkIsIgnored(ResponseEvent $event): void
    {
        if (!$event->isMainRequest() && !$this->store->isPassive()) {
            $line = 'Cloakroom: the passive mark of a sub-request has no effect. Only the main request can be passive';
            $this->store->site->warnings()->log('sub-request-mark', $line);
        } elseif ($this->store->requestState()?->session->wasReadAsActivity) {
            $this->store->site->warnings()->latePassiveMark();
        }
    }

    private function hasPassiveRoute(): bool
    {
        $request = $this->requests->getMainRequest();
        $attributes = $request?->attributes->all() ?? [];
        $isUnrouted = $request !== null && !isset($attributes['_controller']) && !isset($attributes[self::PASSIVE]);
        if ($isUnrouted && $this->services?->has(RouterInterface::class)) {
            // A listener that precedes the router's is starting the session.
            $router = $this->services->get(RouterInterface::class);
            $router->getContext()->fromRequest($request);
            try {
                $attributes = $router instanceof RequestMatcherInterface
                    ? $router->matchRequest($request)
                    : $router->match($request->getPathInfo());
            } catch (RoutingException) {
                return false;
            }
        }
        return self::isMarked($attributes);
    }

    private function allowLogin(): void
    {
        $this->store->requestState()?->allowLogin();
        $this->store->requestState()?->session->login()->allow();
    }

    /**
     * Copies the current security token into the session. A lazy firewall may not have started the session yet, and
     * only writes a new token when the response is ready.
     */
    private function storeLogin(): void
    {
        $request = $this->requests->getMainRequest();
        if (!$request || $this->store->requestState()?->open === false) {
            return;
        }
        if ($request->hasPreviousSession() && $this->store->isPassive()) {
            // A route that only asks when the session ends may have no firewall.
            $request->getSession()->start();
        }
        $token = $this->tokens->getToken();
        $key = $request->attributes->get(Tokens::KEY);
        if ($token?->getUser() && $key) {
            $request->getSession()->set($key, serialize($token));
            $this->rememberMe()->storeLoginAndLinks();
        }
    }

    private function rememberMe(?Request $request = null): RememberMe
    {
        $request ??= $this->requests->getMainRequest() ?? new Request();
        if (!$request->attributes->has(self::REMEMBER_ME)) {
            $rememberMe = new RememberMe($this->store, $request, $this->links($request));
            $request->attributes->set(self::REMEMBER_ME, $rememberMe);
        }
        return $request->attributes->get(self::REMEMBER_ME);
    }

    private function links(Request $request): CookieLinks
    {
        if (!$request->attributes->has(self::LINKS)) {
            $request->attributes->set(self::LINKS, new CookieLinks($this->store, $request, $this->services));
        }
        return $request->attributes->get(self::LINKS);
    }
}
