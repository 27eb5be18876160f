import { defineConfig } from 'vite';

const sharedModules =
  /\/src\/ui\/(main|parts\/(copy|instance-id|on-demand|sources|frame\/page-title|lists\/natural-order)|access\/use-response)\.tsx?$/;

/** The page of a service needs all of these small modules, and they compress better together. */
const instanceModules =
  /\/src\/(shared\/model\/(endpoints|traffic|stored\/fields|drains\/min-up|drains\/minimum-texts)|ui\/(pages\/(problem-summary|cli-program)|parts\/(commands|lists\/(change|whole)-list)))\.tsx?$/;

/** The modules of the model only define things, so the bundler may drop those that the UI does not use. */
const treeshake = {
  moduleSideEffects: [{ test: /\/src\/shared\/model\//, sideEffects: false }],
  // This function derives lists from the table of fields, and the UI needs only one of them.
  manualPureFunctions: ['namesWhere'],
};

/** On a busy machine, the bundler would print a table of its timings during `npm start`. */
const checks = { bundlerTimings: false };

export default defineConfig({
  root: import.meta.dirname,
  // The paths are relative, so that a reverse proxy can serve the UI under any path.
  base: './',
  // This removes the parts of the client that only Node.js can run.
  define: { 'globalThis.process': 'undefined' },
  resolve: { alias: { 'eventsource-parser': `${import.meta.dirname}/live/no-event-streams.ts` } },
  build: {
    outDir: '../../dist/ui',
    emptyOutDir: true,
    target: 'es2022',
    // The Content Security Policy allows no data URLs for fonts and scripts.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    reportCompressedSize: true,
    rolldownOptions: {
      checks,
      treeshake,
      input: ['index.html', 'docs.css'].map((file) => `${import.meta.dirname}/${file}`),
      output: {
        // One file of everything that the first page needs anyway, and of the small parts that most pages share,
        // compresses better than a file for each part.
        codeSplitting: {
          groups: [
            { name: 'index', test: sharedModules, priority: 1 },
            { name: 'instances', test: instanceModules },
            { name: 'requests', test: /\/src\/ui\/access\/ask-member\.ts$/ },
          ],
        },
        // docs.css gets no hash in its name, because the page of the API reference links to it by that name.
        assetFileNames: ({ names }) => (names.includes('docs.css') ? 'docs.css' : 'assets/[name]-[hash][extname]'),
      },
    },
  },
  worker: { format: 'es', rolldownOptions: { checks, treeshake } },
});
