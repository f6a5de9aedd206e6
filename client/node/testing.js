'use strict';
const { login } = require('./lib/testing/login');
const { NextBrowser } = require('./lib/testing/next-browser');
const { advance, reset, start } = require('./lib/testing/server');

module.exports = { NextBrowser, advance, login, reset, start };
