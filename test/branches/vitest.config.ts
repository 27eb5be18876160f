import { defineConfig } from 'vitest/config';

const registry =
  'src/{shared/{base,base/text,replicated/**,model/**,consul/**,search},state/{instance-encoding,registry/**},projections/{history,views}}/*.ts';

/** `npm run tool -- coverage`: which branches of Raft and of the registry's rules the tests that need no process take together. */
export default defineConfig({
  test: {
    include: [
      'test/{consensus/raft,shared/{base,replicated,model,consul},state/{instance-encoding,registry},projections/{history,views}}/**/*.test.ts',
      'test/branches/simulated-seeds.ts',
    ],
    exclude: ['test/shared/base/runtime/**', 'test/projections/history/archive/**'],
    // Measuring makes everything slower.
    testTimeout: 120_000,
    coverage: {
      enabled: true,
      provider: 'v8',
      include: ['src/consensus/raft/**', registry],
      exclude: ['src/shared/model/advice/advice-text.ts'],
      reporter: ['text', 'json'],
      reportsDirectory: 'coverage',
      thresholds: { 'src/consensus/raft/**': { branches: 98 }, [registry]: { branches: 98 } },
    },
  },
});
