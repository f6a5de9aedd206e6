'use strict';
const { cloakroom } = require('./lib/next/adapter');

module.exports = cloakroom;
module.exports.cloakroom = cloakroom;
module.exports.default = cloakroom;
