'use strict';
const { cloakroom } = require('./lib/explicit/hono');

module.exports = cloakroom;
module.exports.cloakroom = cloakroom;
module.exports.default = cloakroom;
