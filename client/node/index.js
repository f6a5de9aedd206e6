'use strict';
const { DropInStore } = require('./lib/drop-in/store');
const { CloakroomError } = require('./lib/link');
const { Friends, Ids, Users } = require('./lib/tables');

// express-session is an optional peer dependency that only CloakroomStore requires.
let CloakroomStore;
try {
  ({ CloakroomStore } = require('./lib/express/store'));
} catch (error) {
  if (error.code !== 'MODULE_NOT_FOUND') throw error;
  CloakroomStore = function () { throw error; };
}

module.exports = { CloakroomError, CloakroomStore, DropInStore, Friends, Ids, Users };
