<?php

declare(strict_types=1);

// A web server that keeps the application between requests, and resets what Octane resets.

$server = stream_socket_server('tcp://127.0.0.1:' . getenv('PORT'));
while ($client = stream_socket_accept($server, -1)) {
    $head = (string) stream_get_line($client, 1 << 16, "\r\n\r\n");
    if (preg_match('/^GET (\S+)/', $head, $target)) {
        parse_str(preg_match('/^Cookie: ([^\r]*)/m', $head, $line) ? str_replace('; ', '&', $line[1]) : '', $cookies);
        $app->instance('request', $request = Illuminate\Http\Request::create($target[1], cookies: $cookies));
        session()->flush();
        session()->regenerate();
        auth()->forgetGuards();
        cookie()->flushQueuedCookies();
        fwrite($client, (string) $response = $kernel->handle($request));
        $kernel->terminate($request, $response);
    }
    fclose($client);
}
