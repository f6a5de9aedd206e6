'use strict';
// The rules of the Node.js package. tsc knows the names of a browser, and finds undefined ones.
module.exports = [...require('../../node/eslint.config.js'), { rules: { 'no-undef': 'off' } }];
