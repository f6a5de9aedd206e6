<?php

declare(strict_types=1);

namespace Shop;

use Cloakroom\Device;
use Cloakroom\SessionHandler;
use Cloakroom\StoreException;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\ErrorHandler\Exception\FlattenException;
use Symfony\Component\HttpFoundation\JsonResponse;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpKernel\Event\RequestEvent;
use Symfony\Component\Security\Core\Authentication\Token\Storage\TokenStorageInterface;
use Symfony\Component\Security\Core\Authentication\Token\SwitchUserToken;
use Symfony\Component\Security\Http\Authentication\UserAuthenticatorInterface;

/** The paths of ../PROTOCOL.md, and the calls of api.py. */
final class Pages implements EventSubscriberInterface
{
    public function __construct(
        private TokenStorageInterface $tokens,
        private UserAuthenticatorInterface $firewall,
        private Login $login,
        private ?SessionHandler $store = null,
    ) {
    }

    public static function getSubscribedEvents(): array
    {
        return [RequestEvent::class => ['beforeRouting', 64]];
    }

    public function beforeRouting(RequestEvent $event): void
    {
        $request = $event->getRequest();
        $request->query->has('passive') && $request->attributes->set('_passive', true);
        $request->query->has('start_early') && $request->getSession()->start();
    }

    public function __invoke(Request $request, string $page): JsonResponse
    {
        [$session, $query, $answer] = [$request->getSession(), $request->query->all(), new \stdClass()];
        isset($query['mark_late']) && $session->start() && $request->attributes->set('_passive', true);
        $call = fn (array $call): mixed => $this->call($request, ...$call);
        $row = static fn (Device $each) =>
            ['handle' => $each->handle, 'current' => $each->current, 'acting_as' => $each->actingAs ?? null]
            + $each->meta;
        $reason = array_intersect_key($query, ['reason' => 0]);
        $me = ['user' => $call(['user']), 'flash' => $session->getFlashBag()->peek('notice')[0] ?? null];
        if (isset($query['gate'])) {
            stream_get_contents(stream_socket_client('tcp://127.0.0.1:' . (int) $query['gate']));
            isset($query['begin']) && $this->store->beginLogin();
        }
        ($query['others'] ?? '') === 'before' && $this->store->endOtherDevices();
        match ($page) {
            'me' => $answer = $me + $session->all()
                + array_fill_keys(['cart', 'lang', 'count', 'role', 'factor', 'sudo'], null),
            'calls' => $answer = array_map($call, json_decode($query['calls'], true)),
            'set' => $session->set($query['key'], $query['value']),
            'unset' => $session->remove($query['key']),
            'incr' => $this->store->increment('count'),
            'login' => isset($query['remember']) && $this->store->rememberFor((int) $query['remember']),
            'reset' => [$this->store->endAllDevices($query['user']), $call(['login', $query['user']])],
            'renew' => $session->migrate(true) && isset($query['key']) && $session->set($query['key'], $query['value']),
            'reauth' => [$this->store->reauth(), $session->set($query['key'], $query['value'])],
            'update-all' => isset($query['value'])
                ? $call(['update', [$query['key'] => $query['value']], [], $query['user']])
                : $call(['update', [], [$query['key']], $query['user']]),
            'logout' => array_map($call, [['invalidate'], ['leave']]),
            'leave' => array_map($call, [['leave'], ['flash', 'add', 'notice', 'bye']]),
            'devices' => $answer = array_map($row, $this->store->devices()),
            'listed' => $answer = $this->store->devices(),
            'ended' => $answer = $this->store->endedDevices(),
            'end' => $this->store->endDevice($query['handle'], ...$reason),
            'end-others' => $this->store->endOtherDevices(...$reason),
            'end-all' => $this->store->endAllDevices(...$reason),
            'ends' => $answer->seconds = $this->store->endsIn(),
            'impersonate' => $this->switchUser($request, $query['user']),
            'unimpersonate' => $this->tokens->getToken() instanceof SwitchUserToken
                && $this->switchUser($request, null),
            'why' => $answer = ['reason' => ($ended = $this->store->whyEnded())?->reason]
                + array_filter(['detail' => $ended->detail ?? null]),
        };
        ($query['others'] ?? '') === 'after' && $this->store->endOtherDevices();
        return new JsonResponse($answer);
    }

    public static function error(\Throwable $exception, Request $request): JsonResponse
    {
        if ($request->query->has('uncaught')) {
            return new JsonResponse(null, FlattenException::createFromThrowable($exception)->getStatusCode());
        }
        $isRefused = $exception instanceof StoreException && $exception->is('SESSLIMIT', 'BLOCKED', 'REVOKED');
        error_log((string) $exception);
        return new JsonResponse(null, $isRefused ? 409 : 500);
    }

    /** Does what `switch_user` does, but also replaces the id. */
    private function switchUser(Request $request, ?string $name): bool
    {
        $token = $this->tokens->getToken();
        $token = $token instanceof SwitchUserToken ? $token->getOriginalToken() : $token;
        if ($name !== null) {
            $user = $this->login->loadUserByIdentifier($name);
            $roles = [...$user->getRoles(), ...(Kernel::MAJOR_VERSION < 6 ? ['ROLE_PREVIOUS_ADMIN'] : [])];
            $token = new SwitchUserToken($user, 'main', $roles, $token);
        }
        $this->tokens->setToken($token);
        return $request->getSession()->migrate(true);
    }

    private function changePassword(object $user, string $password): void
    {
        $owner = get_parent_class($user) ?: $user; // the property is inherited in Symfony 5.4
        (new \ReflectionProperty($owner, 'password'))->setValue($user, $password);
    }

    private function call(Request $request, string $name, mixed ...$arguments): mixed
    {
        $session = $request->getSession();
        return match ($name) {
            'login' => $this->firewall
                ->authenticateUser($this->login->loadUserByIdentifier(...$arguments), $this->login, $request),
            'leave' => $this->tokens->setToken(null),
            'user' => $this->tokens->getToken()?->getUserIdentifier(),
            'id' => "<id>{$session->getId()}</id>",
            'order' => array_values(array_intersect(array_keys($session->all()), $arguments)),
            'flash' => $session->getFlashBag()->{array_shift($arguments)}(...$arguments),
            'update' => $this->store->updateAllDevices(...$arguments),
            'password' => $this->changePassword($this->tokens->getToken()->getUser(), ...$arguments),
            'fail' => throw new \RuntimeException('on purpose'),
            default => $session->$name(...$arguments),
        };
    }
}
