'use strict';
const { CloakroomError } = require('./lib/link');
const { CloakroomStore } = require('./lib/express/store');
const { Friends, Ids, Users } = require('./lib/tables');

module.exports = { CloakroomError, CloakroomStore, Friends, Ids, Users };
