<?php

declare(strict_types=1);

// An empty wiki with one user. Debian's preload.php accepts another folder for the configuration.
define('DOKU_CONF', getenv('SCRATCH') . '/');
if (!file_exists(DOKU_CONF . 'local.php')) {
    foreach (explode(' ', 'pages attic media media_attic media_meta meta cache index locks tmp log') as $folder) {
        mkdir(DOKU_CONF . $folder);
    }
    $settings = var_export(['savedir' => DOKU_CONF, 'useacl' => 1, 'updatecheck' => 0, 'dnslookups' => 0], true);
    // An edit checks the login cookie again, as happens every 15 minutes. Its key is derived from session_id().
    $recheck = 'if (isset($_POST["wikitext"])) $conf["auth_security_timeout"] = -1;';
    file_put_contents(DOKU_CONF . 'local.php', "<?php \$conf = $settings + \$conf; $recheck");
    file_put_contents(DOKU_CONF . 'acl.auth.php', "* @ALL 1\n* @user 8\n");
    file_put_contents(DOKU_CONF . 'users.auth.php', 'ana:' . md5('only for tests') . ":Ana:ana@example.org:user\n");
}

require __DIR__ . '/../store.php';
if (isset($_POST['u'], $_POST['p'])) {
    unset($_COOKIE['DokuWiki']);
}
useStore(user: static fn (array $data) => $data[DOKU_COOKIE]['auth']['user'] ?? null);
