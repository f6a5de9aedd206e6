<?php

declare(strict_types=1);

namespace Shop;

use Cloakroom\SessionHandler;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\Security\Core\Authentication\Token\TokenInterface;
use Symfony\Component\Security\Core\Exception\AuthenticationException;
use Symfony\Component\Security\Core\User\InMemoryUser;
use Symfony\Component\Security\Core\User\UserInterface;
use Symfony\Component\Security\Core\User\UserProviderInterface;
use Symfony\Component\Security\Http\Authenticator\AbstractAuthenticator;
use Symfony\Component\Security\Http\Authenticator\Passport\Badge\RememberMeBadge;
use Symfony\Component\Security\Http\Authenticator\Passport\Badge\UserBadge;
use Symfony\Component\Security\Http\Authenticator\Passport\Credentials\PasswordCredentials;
use Symfony\Component\Security\Http\Authenticator\Passport\Passport;
use Symfony\Component\Security\Http\Authenticator\Passport\SelfValidatingPassport;

/** Knows every name, and checks a password only if the request has one. */
final class Login extends AbstractAuthenticator implements UserProviderInterface
{
    public function __construct(private ?SessionHandler $store = null)
    {
    }

    public function supports(Request $request): ?bool
    {
        return $request->attributes->get('page') === 'login';
    }

    public function authenticate(Request $request): Passport
    {
        if ($request->query->has('early')) {
            stream_get_contents(stream_socket_client('tcp://127.0.0.1:' . $request->query->getInt('early')));
            $request->query->has('begin') && $this->store->beginLogin();
        }
        $user = new UserBadge($request->query->get('user'));
        $badges = $request->query->has('no_badge') ? [] : [new RememberMeBadge()];
        if ($request->query->has('password')) {
            return new Passport($user, new PasswordCredentials($request->query->get('password')), $badges);
        }
        return new SelfValidatingPassport($user, $badges);
    }

    public function onAuthenticationSuccess(Request $request, TokenInterface $token, string $firewallName): ?Response
    {
        return null;
    }

    public function onAuthenticationFailure(Request $request, AuthenticationException $exception): ?Response
    {
        return $request->query->has('password') ? new Response('{}', 401) : throw $exception;
    }

    public function loadUserByIdentifier(string $identifier): UserInterface
    {
        return new InMemoryUser($identifier, getenv('PASSWORD') ?: null, ['ROLE_ALLOWED_TO_SWITCH']);
    }

    /** Symfony 5.4 requires it. */
    public function loadUserByUsername(string $username): UserInterface
    {
        return $this->loadUserByIdentifier($username);
    }

    public function refreshUser(UserInterface $user): UserInterface
    {
        return getenv('RELOADS_USERS') ? $this->loadUserByIdentifier($user->getUserIdentifier()) : $user;
    }

    public function supportsClass(string $class): bool
    {
        return true;
    }
}
