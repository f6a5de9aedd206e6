<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Illuminate\Contracts\Session\Session;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Date;
use Symfony\Component\HttpFoundation\Response;

/** @internal Laravel sets the cookie and then saves. Here the save decides whether there is a cookie, and its id. */
final class StartSession extends \Illuminate\Session\Middleware\StartSession
{
    protected function storeCurrentUrl(Request $request, $session): void
    {
        if (!$session instanceof Store || ($this->manager->getSessionConfig()['cloakroom']['previous_url'] ?? false)) {
            parent::storeCurrentUrl($request, $session);
        }
    }

    protected function addCookieToResponse(Response $response, Session $session): void
    {
        if (!$session instanceof Store) {
            parent::addCookieToResponse($response, $session);
            return;
        }
        try {
            $session->save();
        } catch (\Throwable $e) {
            // The page of the error is another response. It must bring a new id to the browser, too.
            if ($session->needsCookie()) {
                parent::addCookieToResponse($carrier = new Response(), $session);
                cookie()->queue($carrier->headers->getCookies()[0]);
            }
            throw $e;
        }
        if ($session->needsCookie()) {
            parent::addCookieToResponse($response, $session);
        }
    }

    protected function saveSession($request): void
    {
        if (!$this->manager->driver() instanceof Store) {
            parent::saveSession($request);
        }
    }

    protected function getCookieExpirationDate(): \DateTimeInterface|int
    {
        $session = $this->manager->driver();
        $seconds = $session instanceof Store ? $session->rememberedFor() : null;
        return $seconds === null ? parent::getCookieExpirationDate() : Date::now()->addSeconds($seconds);
    }
}
