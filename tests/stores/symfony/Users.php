<?php

declare(strict_types=1);

namespace Shop;

use Symfony\Component\Security\Core\User\InMemoryUser;
use Symfony\Component\Security\Core\User\UserInterface;
use Symfony\Component\Security\Core\User\UserProviderInterface;

/** Keeps the hash of each user's password in a file. */
final class Users implements UserProviderInterface
{
    public function save(string $name, string $password): string
    {
        file_put_contents(getenv('USERS') . "/$name", $hash = password_hash($password, PASSWORD_BCRYPT, ['cost' => 4]));
        return $hash;
    }

    /** Also changes the object, as the setter of an entity does. Otherwise the firewall would log its user out. */
    public function change(InMemoryUser $user, string $password): void
    {
        $hash = $this->save($user->getUserIdentifier(), $password);
        $owner = get_parent_class($user) ?: $user; // the property is inherited in Symfony 5.4
        (new \ReflectionProperty($owner, 'password'))->setValue($user, $hash);
    }

    public function loadUserByIdentifier(string $identifier): UserInterface
    {
        return new InMemoryUser($identifier, file_get_contents(getenv('USERS') . "/$identifier"), ['ROLE_USER']);
    }

    /** Symfony 5.4 requires it. */
    public function loadUserByUsername(string $username): UserInterface
    {
        return $this->loadUserByIdentifier($username);
    }

    public function refreshUser(UserInterface $user): UserInterface
    {
        return $this->loadUserByIdentifier($user->getUserIdentifier());
    }

    public function supportsClass(string $class): bool
    {
        return true;
    }
}
