'use strict';
const { cloakroom } = require('./lib/explicit/fastify');

module.exports = cloakroom;
module.exports.cloakroom = cloakroom;
module.exports.default = cloakroom;
