<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Cloakroom\Internal\RequestStart;
use Cloakroom\SessionHandler;
use Cloakroom\StoreException;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\RequestStack;
use Symfony\Component\HttpKernel\Event\RequestEvent;
use Symfony\Component\HttpKernel\Event\ResponseEvent;
use Symfony\Component\HttpKernel\KernelEvents;
use Symfony\Component\Security\Core\Authentication\Token\RememberMeToken;
use Symfony\Component\Security\Core\Authentication\Token\Storage\TokenStorageInterface;
use Symfony\Component\Security\Core\Authentication\Token\TokenInterface;
use Symfony\Component\Security\Core\Event\AuthenticationSuccessEvent;
use Symfony\Component\Security\Core\Exception\AuthenticationException;
use Symfony\Component\Security\Http\Authenticator\Debug\TraceableAuthenticator;
use Symfony\Component\Security\Http\Authenticator\RememberMeAuthenticator;
use Symfony\Component\Security\Http\Event\CheckPassportEvent;
use Symfony\Component\Security\Http\Event\LoginSuccessEvent;
use Symfony\Component\Security\Http\RememberMe\RememberMeDetails;
use Symfony\Component\Security\Http\RememberMe\ResponseListener;

/** Reports firewall logins to the handler, and invalidates a `remember_me` cookie when its device is logged out. */
final class SecurityListener implements EventSubscriberInterface
{
    /** The name of the request attribute that records which session each incoming `remember_me` cookie belongs to. */
    private const RECEIVED = '_cloakroom_received';
    /** The name of the request attribute that links the `remember_me` cookie being used or set to its session. */
    private const TIE = '_cloakroom_tie';

    private readonly Cipher $cipher;

    /** @param string $secret encrypts the cookie, so that nobody can remove its link to the device */
    public function __construct(
        private readonly SessionHandler $store,
        private readonly RequestStack $requests,
        private readonly TokenStorageInterface $tokens,
        #[\SensitiveParameter] string $secret,
    ) {
        $this->cipher = new Cipher($secret);
        $store->beforeDeviceCall = $this->storeLogin(...);
    }

    /** Lists the event listeners. Response priorities are relative to Symfony's session save, which runs at -1000. */
    public static function getSubscribedEvents(): array
    {
        return [
            KernelEvents::REQUEST => [['onRequest', 4096], ['decryptCookies', 256]],
            CheckPassportEvent::class => ['requireDevice', 4096],
            AuthenticationSuccessEvent::class => ['refuseBlockedUser', -4096],
            LoginSuccessEvent::class => ['onLogin', 256],
            KernelEvents::RESPONSE => [['beforeSave', -999], ['afterSave', -1001]],
        ];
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
        [$request, $ties] = [$event->getRequest(), []];
        foreach ($request->cookies as $name => $value) {
            if (is_string($value) && ($parts = $this->cipher->decrypt($value))) {
                $request->cookies->set("$name", array_shift($parts));
                $ties[$name] = new Tie("$name", ...$parts);
            }
        }
        $ties && $request->attributes->set(self::RECEIVED, $ties);
    }

    public function requireDevice(CheckPassportEvent $event): void
    {
        $source = $event->getAuthenticator();
        $source = $source instanceof TraceableAuthenticator ? $source->getAuthenticator() : $source;
        if (!$source instanceof RememberMeAuthenticator) {
            return;
        }
        $name = (new \ReflectionProperty(RememberMeAuthenticator::class, 'cookieName'))->getValue($source);
        $attributes = $this->requests->getMainRequest()->attributes;
        if ($tie = $attributes->get(self::RECEIVED)[$name] ?? null) {
            $tie->handles($this->store) || throw new AuthenticationException('The device has been logged out.');
            $attributes->set(self::TIE, $tie);
        }
    }

    /**
     * Rejects a `remember_me` login by a blocked user. A cookie that is linked to a session needs no check, because
     * blocking ends that session. For any other cookie, the login is saved before the firewall accepts it, so that the
     * server can reject it. During a migration, an unlinked cookie's login is backdated to the migration's start, so
     * that later revocations apply to it.
     */
    public function refuseBlockedUser(AuthenticationSuccessEvent $event): void
    {
        [$token, $request] = [$event->getAuthenticationToken(), $this->requests->getMainRequest()];
        if (!$token instanceof RememberMeToken || !($key = $request?->attributes->get('_security_firewall_run'))) {
            return;
        }
        $tie = $request->attributes->get(self::TIE);
        if ($tie?->owner === $token->getUserIdentifier()) {
            return;
        }
        $this->onLogin();
        $request->getSession()->start();
        $session = $this->store->visit()?->session;
        $session && $session->login()->authAt = $tie ? null : $session->site->oldKeys?->takeover->since;
        try {
            $this->storeToken($request, $key, $token);
        } catch (StoreException $e) {
            $request->getSession()->remove($key);
            throw match ($e->reason) {
                'BLOCKED' => new AuthenticationException('The user is blocked.', 0, $e),
                'REVOKED' => new AuthenticationException('The device has been logged out.', 0, $e),
                default => $e,
            };
        } finally {
            $session && $session->login()->authAt = null;
        }
    }

    public function onLogin(): void
    {
        $this->store->visit()?->allowLogin();
        $this->store->visit()?->session->login()->allow();
    }

    public function beforeSave(ResponseEvent $event): void
    {
        if (!$event->isMainRequest()) {
            return;
        }
        $attributes = $event->getRequest()->attributes;
        try {
            $this->outlast($this->prepareTie($event->getRequest()));
        } catch (StoreException $e) {
            // Defer the error to the save, which then stores no login.
            $this->store->visit()->failure = $e;
        }
        $cookie = $attributes->get(ResponseListener::COOKIE_ATTR_NAME);
        if ($cookie?->getValue() && ($tie = $attributes->get(self::TIE))) {
            $value = $this->cipher->encrypt($cookie->getValue(), $tie->newOwner ?? $tie->owner, $tie->mark);
            $event->getResponse()->headers->setCookie($cookie->withValue($value));
        }
    }

    public function afterSave(ResponseEvent $event): void
    {
        if ($event->isMainRequest()) {
            $this->store->requestStart = null;
            $this->storeTie($event->getRequest());
        }
    }

    /**
     * Copies the current security token into the session. A lazy firewall may not have started the session yet, and
     * only writes a new token when the response is ready.
     */
    private function storeLogin(): void
    {
        $request = $this->requests->getMainRequest();
        if (!$request || $this->store->visit()?->open === false) {
            return;
        }
        [$token, $key] = [$this->tokens->getToken(), $request->attributes->get('_security_firewall_run')];
        if ($token?->getUser() && $key) {
            $this->storeToken($request, $key, $token);
        }
    }

    private function storeToken(Request $request, string $key, TokenInterface $token): void
    {
        $request->getSession()->set($key, serialize($token));
        $cookie = $this->prepareTie($request);
        $this->store->visit()?->saveLogin();
        $this->outlast($cookie);
        $this->storeTie($request);
    }

    /** Returns the `remember_me` cookie that the request used or set, if it must be linked to the session. */
    private function prepareTie(Request $request): ?RememberMeDetails
    {
        [$visit, $tie] = [$this->store->visit(), $request->attributes->get(self::TIE)];
        $cookie = $request->attributes->get(ResponseListener::COOKIE_ATTR_NAME);
        // With a token provider, a "remember me" login does not always set the cookie again.
        $value = $cookie ? $cookie->getValue() : ($tie ? $request->cookies->get($tie->cookieName) : null);
        if (!$value || !$visit?->open || ($owner = $visit->user()) === '') {
            return null;
        }
        $request->attributes->set(self::TIE, $tie ??= Tie::make($cookie->getName()));
        $tie->prepare($this->store, $visit->session, $owner);
        return RememberMeDetails::fromRawCookie($value);
    }

    /** Extends the session to last as long as the `remember_me` cookie. */
    private function outlast(?RememberMeDetails $cookie): void
    {
        $session = $this->store->visit()?->session;
        if ($cookie && ($seconds = $cookie->getExpires() - time()) > $session->lifetime()) {
            $session->chooseLifetime($seconds);
            $_SESSION[Bags::REMEMBERED] = true;
        }
    }

    private function storeTie(Request $request): void
    {
        $visit = $this->store->visit();
        $visit && $request->attributes->get(self::TIE)?->store($visit->session);
    }
}
