<?php

declare(strict_types=1);

$config = [
    'baseurlpath' => 'http://127.0.0.1:' . getenv('PORT') . '/',
    'tempdir' => getenv('SCRATCH'),
    'cachedir' => getenv('SCRATCH'),
    'metadatadir' => getenv('SCRATCH'),
    'secretsalt' => 'only for tests',
    'timezone' => 'UTC',
    'logging.handler' => 'errorlog',
    'admin.checkforupdates' => false,
    'module.enable' => ['exampleauth' => true, 'core' => true, 'saml' => true],
    'store.type' => 'phpsession',
    'session.cookie.secure' => false,
    'session.phpsession.cookiename' => 'SimpleSAML',
    'enable.saml20-idp' => false,
];
