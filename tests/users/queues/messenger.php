<?php

// usage: messenger.php PORT worker|client: Symfony Messenger with its Redis transport.
// ../queues_test.py has the protocol.

declare(strict_types=1);

use Symfony\Component\Messenger\Bridge\Redis\Transport\Connection;
use Symfony\Component\Messenger\Bridge\Redis\Transport\RedisTransport;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\TransportException;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Worker;

require 'Symfony/Component/Messenger/Bridge/Redis/autoload.php';

[, $port, $role] = $argv;
$open = fn () => new RedisTransport(
    Connection::fromDsn("redis://127.0.0.1:$port/jobs", ['delete_after_ack' => true])
);
$results = new Redis();
$results->connect('127.0.0.1', (int) $port);

$square = function (stdClass $job) use ($results): void {
    if ($job->gate) {
        fread(stream_socket_client("tcp://127.0.0.1:$job->gate"), 1);
    }
    $results->set($job->id, $job->number ** 2);
};
$bus = new MessageBus([new HandleMessageMiddleware(new HandlersLocator(['*' => [$square]]))]);

// A worker ends at any error of its transport. This loop stands in for the process manager.
while ($role === 'worker') {
    try {
        (new Worker([$open()], $bus))->run(['sleep' => 20_000]);
    } catch (TransportException $error) {
        echo 'Error: ', $error->getMessage(), "\n";
    }
}

$transport = $open();
while ($line = fgets(STDIN)) {
    $call = json_decode($line);
    if ($call[0] === 'add') {
        $job = (object) ['id' => uniqid('jobs{jobs}', true), 'number' => $call[1], 'gate' => $call[2]];
        // Delayed messages pass through a sorted set.
        $transport->send(new Envelope($job, $job->number % 2 ? [new DelayStamp(1)] : []));
        echo json_encode($job->id), "\n";
    } else {
        while (($result = $results->get($call[1])) === false) {
            usleep(10_000);
        }
        echo $result, "\n";
    }
}
