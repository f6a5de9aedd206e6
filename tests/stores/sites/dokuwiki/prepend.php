<?php

declare(strict_types=1);

// An empty wiki with one user. Debian's preload.php accepts another folder for the configuration.
define('DOKU_CONF', getenv('SCRATCH') . '/');
if (!file_exists(DOKU_CONF . 'local.php')) {
    foreach (explode(' ', 'pages attic media media_attic media_meta meta cache index locks tmp log') as $folder) {
        mkdir(DOKU_CONF . $folder);
    }
    $settings = var_export(['savedir' => DOKU_CONF, 'useacl' => 1, 'updatecheck' => 0, 'dnslookups' => 0], true);
    file_put_contents(DOKU_CONF . 'local.php', "<?php \$conf = $settings + \$conf;");
    file_put_contents(DOKU_CONF . 'acl.auth.php', "* @ALL 1\n* @user 8\n");
    file_put_contents(DOKU_CONF . 'users.auth.php', 'ana:' . md5('only for tests') . ":Ana:ana@example.org:user\n");
}

require __DIR__ . '/../store.php';
useStore(user: static fn (array $data) => $data[DOKU_COOKIE]['auth']['user'] ?? null);
