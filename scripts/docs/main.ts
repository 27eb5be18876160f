import { fileURLToPath } from 'node:url';
import { runnerImport } from 'vite';

// `npm run docs`. It loads the commands, whose `using` declarations run-typescript.mjs cannot translate.
await runnerImport(fileURLToPath(new URL('write.ts', import.meta.url)), { oxc: { target: 'es2023' } });
