'use strict';
const { cloakroom } = require('./lib/explicit/hono');
const { checkVersion } = require('./lib/versions');

checkVersion('hono');

module.exports = cloakroom;
module.exports.cloakroom = cloakroom;
module.exports.default = cloakroom;
