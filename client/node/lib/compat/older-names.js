// Keeps the earlier names of renamed methods working.
'use strict';

/** The names of the device methods up to version 0.3.0. */
const DEVICE_METHODS = {
  endOtherDevices: 'endOthers', endAllDevices: 'endAll', whyEnded: 'why', endedDevices: 'ended',
};
/** The names in core/session.js up to version 0.6.0, whose tests call them. */
const CORE_METHODS = { logOut: 'destroy' };

/** @param {{prototype: any}} type @param {Record<string, string>} names older names, by new name */
function addOlderNames({ prototype }, names = DEVICE_METHODS) {
  for (const [name, older] of Object.entries(names)) {
    const method = Object.getOwnPropertyDescriptor(prototype, name);
    if (method) Object.defineProperty(prototype, older, method);
  }
}

module.exports = { CORE_METHODS, addOlderNames };
