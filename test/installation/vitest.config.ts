import { defineConfig } from 'vitest/config';

/** `npm run installation`: the package as users install it, with the tools that they have. Needs the npm registry. */
export default defineConfig({
  test: {
    name: 'installation',
    include: ['test/installation/*.test.ts', 'test/installation/guides/*.test.ts'],
    globalSetup: 'test/installation/shared-folder.setup.ts',
    maxWorkers: 2,
    // Says of each tool whether it works, or why it wasn't tried.
    reporters: ['verbose'],
    testTimeout: 600_000,
    hookTimeout: 600_000,
    expect: { poll: { timeout: 120_000 } },
  },
});
