<?php
// `php tls_client.php PORT CA CERT KEY`: stores a value over TLS with phpredis, and prints it.
[, $port, $ca, $cert, $key] = $argv;
$redis = new Redis();
$redis->connect('tls://127.0.0.1', (int) $port, 10, null, 0, 10,
    ['stream' => ['cafile' => $ca, 'local_cert' => $cert, 'local_pk' => $key]]);
$redis->set('of', 'phpredis');
echo $redis->get('of'), "\n";
