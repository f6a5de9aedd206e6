<?php
// Writes numbers to 64 keys through phpredis, and prints each acknowledged number. See
// cluster_test.py.
[, $mode, $key] = $argv;
$ports = array_slice($argv, 3);
$client = null;
for ($number = 1; ; ++$number) {
    try {
        if ($client === null && $mode === 'aware') {
            $seeds = array_map(fn ($port) => "127.0.0.1:$port", $ports);
            $client = new RedisCluster(null, $seeds, 1, 5);
        } elseif ($client === null) {
            $client = new Redis();
            $client->connect('127.0.0.1', (int) $ports[0], 1);
        }
        if ($client->set("$key:" . $number % 64, $number) !== true) {
            echo 'error ', $client->getLastError(), "\n";
            $client->clearLastError();
            continue;
        }
        // WAIT only covers the writes of its own connection.
        if ($mode !== 'aware' && $client->wait(1, 1000) === 0) continue;
        echo $number, "\n";
    } catch (RedisException | RedisClusterException $exception) {
        echo 'error ', $exception->getMessage(), "\n";
        $client = null;
        usleep(10000);
    }
}
