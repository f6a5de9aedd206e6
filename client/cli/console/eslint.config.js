'use strict';
// Uses the Node.js package's rules, except no-undef: tsc knows the browser globals and checks that.
module.exports = [...require('../../node/eslint.config.js'), { rules: { 'no-undef': 'off' } }];
