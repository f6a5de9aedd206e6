// The names of the device methods up to version 0.3.0.
'use strict';

const OLDER_NAMES = {
  endOtherDevices: 'endOthers', endAllDevices: 'endAll', whyEnded: 'why', endedDevices: 'ended',
};

/** @param {{prototype: any}} type */
function addOlderNames({ prototype }) {
  for (const [name, older] of Object.entries(OLDER_NAMES)) {
    const method = Object.getOwnPropertyDescriptor(prototype, name);
    if (method) Object.defineProperty(prototype, older, method);
  }
}

module.exports = { addOlderNames };
