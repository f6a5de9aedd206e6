// Rules about response headers that the adapters of all frameworks share.
'use strict';
const { CloakroomError } = require('./link');

/** Whether an error page must not inherit this header from the response that it replaces.
 * @param {string} name in lower case */
const isPageHeader = (name) => (
  /^(content-(?!security)|(etag|last-modified|location|cache-control|expires|set-cookie)$)/
    .test(name));

/** @param {string} subject */
const noCookie = (subject) => new CloakroomError(`NOCOOKIE ${subject} needs a new cookie, so it `
  + 'must be made in a request, before the headers are sent');

module.exports = { isPageHeader, noCookie };
