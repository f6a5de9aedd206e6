'use strict';
const { PublicSessions: Sessions } = require('./lib/explicit/sessions');
const { CloakroomError } = require('./lib/link');

module.exports = { CloakroomError, Sessions };
