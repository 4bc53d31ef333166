import { defineConfig } from 'vitest/config';

/** The example service and the module, from the tarball, with each major version. Needs the npm registry. */
export default defineConfig({
  test: {
    name: 'nestjs',
    include: ['test/installation/nestjs/*.test.ts'],
    globalSetup: 'test/installation/nestjs/projects.setup.ts',
    // One test bounds real time.
    maxWorkers: 1,
    reporters: ['verbose'],
    testTimeout: 600_000,
    hookTimeout: 600_000,
    expect: { poll: { timeout: 120_000 } },
  },
});
