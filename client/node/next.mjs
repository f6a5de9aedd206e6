// The entry for `import`. Vitest's `vi.mock('next/headers')` replaces imports, but not `require`.
import * as requestApi from 'next/headers.js';
import adapter from './lib/next/adapter.js';

export const cloakroom = (options) => adapter.cloakroom(options, requestApi);
export default cloakroom;
