<?php

declare(strict_types=1);

$config = ['people' => ['exampleauth:UserPass', 'ana:only for tests' => ['uid' => ['ana']]]];
