'use strict';
const { cloakroom } = require('./lib/explicit/fetch');

module.exports = cloakroom;
module.exports.cloakroom = cloakroom;
module.exports.default = cloakroom;
