<?php

declare(strict_types=1);

namespace Shop;

use Cloakroom\SessionHandler;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\HttpFoundation\JsonResponse;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\RequestStack;
use Symfony\Component\Security\Core\Authentication\Token\Storage\TokenStorageInterface;
use Symfony\Component\Security\Core\Exception\AccessDeniedException;
use Symfony\Component\Security\Csrf\CsrfToken;
use Symfony\Component\Security\Csrf\CsrfTokenManagerInterface;
use Symfony\Component\Security\Http\Authentication\UserAuthenticatorInterface;
use Symfony\Component\Security\Http\Authenticator\AuthenticatorInterface;
use Symfony\Component\Security\Http\Authenticator\Passport\Badge\CsrfTokenBadge;
use Symfony\Component\Security\Http\Authenticator\Passport\Credentials\PasswordCredentials;
use Symfony\Component\Security\Http\Event\CheckPassportEvent;
use Symfony\Component\Security\Http\Event\LoginSuccessEvent;
use Symfony\Component\Security\Http\Event\LogoutEvent;

/** The pages of Accounts, and the gates of those that the firewall handles. */
final class AccountPages implements EventSubscriberInterface
{
    public function __construct(
        private RequestStack $requests,
        private TokenStorageInterface $tokens,
        private UserAuthenticatorInterface $firewall,
        private AuthenticatorInterface $form,
        private Users $users,
        private CsrfTokenManagerInterface $csrf,
        private ?SessionHandler $store = null,
    ) {
    }

    public static function getSubscribedEvents(): array
    {
        return [
            CheckPassportEvent::class => [['requireCsrfToken', 4096], ['afterPasswordCheck', -4096]],
            LoginSuccessEvent::class => ['afterLogin', -4096],
            LogoutEvent::class => ['waitAtGate', 4096],
        ];
    }

    public function __invoke(Request $request, string $page): JsonResponse
    {
        [$name, $password] = [$request->request->get('username'), $request->request->get('password')];
        $now = (int) $request->headers->get('X-Time');
        if (in_array($page, ['signup', 'rehash', 'update'], true)) {
            $page !== 'update' ? $this->users->save($name, $password)
                : $this->store->updateAllDevices(['profile' => ['since' => $now]], [], $name);
            return new JsonResponse(['user' => $name]);
        }
        $csrfToken = $request->request->get('csrf');
        if ($csrfToken !== null && !$this->csrf->isTokenValid(new CsrfToken('form', $csrfToken))) {
            return new JsonResponse(null, 422);
        }
        $session = $request->getSession();
        if ($page !== 'reset') {
            $token = $this->tokens->getToken();
            $token || in_array($page, ['view', 'form', 'save'], true) || throw new AccessDeniedException();
            $profile = $session->get('profile', ['since' => $now]);
        }
        $this->waitAtGate();
        if ($page === 'reset' && $this->store && method_exists($this->store, 'beginLogin')) {
            $this->store->beginLogin();
        }
        match ($page) {
            'view', 'form', 'private' => null,
            'save' => $session->set('profile', ['seen' => $now] + $profile),
            'renew' => $session->migrate(true),
            'factor' => [
                $this->store ? $this->store->reauth() : $session->migrate(true),
                $session->set('factor', true),
            ],
            'password' => [
                $this->users->change($token->getUser(), $password),
                $this->store?->reauth(),
                $this->store?->endOtherDevices(),
            ],
            'reset', 'relogin' => $this->firewall
                ->authenticateUser($this->users->loadUserByIdentifier($name), $this->form, $request),
            'end-others' => $this->store?->endOtherDevices(),
            'end-all' => $this->store?->endAllDevices(),
        };
        return $this->show($request);
    }

    public function waitAtGate(): void
    {
        $port = $this->requests->getMainRequest()->headers->get('X-Gate');
        stream_get_contents(stream_socket_client("tcp://127.0.0.1:$port"));
    }

    /** Does what `enable_csrf` does, for the logins that have a token. */
    public function requireCsrfToken(CheckPassportEvent $event): void
    {
        $token = $this->requests->getMainRequest()->request->get('csrf');
        if ($token !== null && $event->getPassport()->hasBadge(PasswordCredentials::class)) {
            $event->getPassport()->addBadge(new CsrfTokenBadge('form', $token));
        }
    }

    public function afterPasswordCheck(CheckPassportEvent $event): void
    {
        $event->getPassport()->hasBadge(PasswordCredentials::class) && $this->waitAtGate();
    }

    /** Replaces the redirect after a login by the form. */
    public function afterLogin(LoginSuccessEvent $event): void
    {
        $event->getResponse() && $event->setResponse($this->show($event->getRequest()));
    }

    public function error(\Throwable $exception): JsonResponse
    {
        error_log((string) $exception);
        return new JsonResponse(null, 409);
    }

    private function show(Request $request): JsonResponse
    {
        $session = $request->getSession();
        return new JsonResponse(['user' => $this->tokens->getToken()?->getUserIdentifier()]
            + ['factor' => $session->get('factor'), 'profile' => $session->get('profile')]
            + ($request->getPathInfo() === '/form' ? ['csrf' => $this->csrf->getToken('form')->getValue()] : []));
    }
}
