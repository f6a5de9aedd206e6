'use strict';
const { login } = require('./lib/testing/login');
const { advance, reset, start } = require('./lib/testing/server');

module.exports = { advance, login, reset, start };
