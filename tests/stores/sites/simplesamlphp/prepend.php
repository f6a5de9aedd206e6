<?php

declare(strict_types=1);

require __DIR__ . '/../store.php';
useStore();

// In place of the start page: a page that SimpleSAMLphp protects, through its API for applications.
if (isset($_GET['page'])) {
    require glob('/usr/share/simplesamlphp/{src,lib}/_autoload.php', GLOB_BRACE)[0];
    $auth = new SimpleSAML\Auth\Simple('people');
    match ($_GET['page']) {
        'private' => $auth->requireAuth(),
        'logout' => $auth->logout('/?page=public'),
        'public' => null,
    };
    exit($auth->isAuthenticated() ? "Hello {$auth->getAttributes()['uid'][0]}" : 'Hello stranger');
}
