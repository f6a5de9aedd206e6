// The application's clock, plus the time by which a test has advanced its server. Cookies age on
// this clock, so that they are extended in a test as they would be after that much real time.
'use strict';
const timers = require('node:timers');
const { singleton } = require('./singleton');

/**
 * Jest and bundlers load this file many times, but all copies get the same module from Node.
 * @type {{advancedMs: number}}
 */
const testClock = singleton(timers, 'cloakroom-session test clock', () => ({ advancedMs: 0 }));

/** The time in Unix milliseconds. Outside of tests it equals `Date.now()`. */
const advancedNow = () => Date.now() + testClock.advancedMs;

module.exports = { advancedNow, testClock };
