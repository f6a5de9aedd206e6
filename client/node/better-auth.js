'use strict';
const { cloakroom } = require('./lib/better-auth/plugin');

module.exports = cloakroom;
module.exports.cloakroom = cloakroom;
module.exports.default = cloakroom;
