// `next dev` runs with the other settings that matter to the adapter, which saves a second build.
export default {
  ...(process.env.NODE_ENV === 'development'
    ? { basePath: '/shop', trailingSlash: true }
    : { cacheComponents: true, partialPrefetching: true }),
  agentRules: false,
  turbopack: { root: import.meta.dirname },
  // agentUpgrade would look for new versions on the network.
  experimental: { agentUpgrade: false, cpus: 1, turbopackMinify: false },
};
