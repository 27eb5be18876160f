import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, posix, relative, resolve, sep } from 'node:path';
import { build, type Plugin, type Rolldown } from 'vite';

/** Packages with native code. */
const external = ['level'];

/** Lets `import.meta.url` name the module's own file, which is at `path` from the bundle. */
function withOwnUrl(code: string, path: string, urlOfBundle: string): string {
  return code.replaceAll('import.meta.url', `new URL(${JSON.stringify(path.replaceAll(sep, '/'))}, ${urlOfBundle})`);
}

/** Modules read files next to themselves, such as protobuf files. They still find them, wherever the package is installed. */
function keepPlaces(directory: string): Plugin {
  return {
    name: 'keep-places',
    transform(code, id) {
      const [, name, file] = /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)\/(.*)/.exec(id) ?? [];
      if (name === undefined || file === undefined) {
        return withOwnUrl(code, relative(directory, id), "require('node:url').pathToFileURL(__filename)");
      }
      const folder = JSON.stringify(posix.dirname(file));
      return code.replaceAll(/\b__dirname\b/g, `folderInPackage(${JSON.stringify(name)}, ${folder})`);
    },
  };
}

/** Fastify loads its schema compilers, which have 0.5 MB of source, only if it gets no others. `server.ts` gives it both. */
export const withoutSchemaCompilers: Plugin = {
  name: 'without-schema-compilers',
  transform: {
    filter: { id: /\/fastify\/lib\/schema-controller\.js$/ },
    handler: (code) => code.replaceAll(/require\('@fastify\/[\w-]+-compiler'\)/g, 'undefined'),
  },
};

const isInPackage = (id: string) => id.includes('/node_modules/');
const folderInPackage = `function folderInPackage(name, folder) {
  const places = require.resolve.paths(name).map((modules) => require('node:path').join(modules, name, folder));
  return places.find((place) => require('node:fs').existsSync(place)) ?? places[0];
}`;

/** V8 keeps the source of each file in memory, with two bytes for each character if one of them is outside Latin-1. */
const inAscii = (code: string): string =>
  code.replaceAll(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

/**
 * Writes the program and its packages into a few files, because loading hundreds of modules is most of its start.
 * A command loads only the files that it needs.
 * It is CommonJS, whose compiled code `run-compiled.ts` caches. It is not minified, so that stack traces name functions.
 * @returns the path of the first file
 */
export async function bundle(root: string, entry: string, plugins: Plugin[] = []): Promise<string> {
  const directory = resolve(root, 'dist/bundle');
  const format = {
    format: 'cjs',
    dynamicImportInCjs: false,
    minifyInternalExports: false,
    // The name of an arbitrary module in a shared file would mislead in stack traces.
    chunkFileNames: (chunk) => (chunk.isDynamicEntry ? '[name].cjs' : 'shared.cjs'),
  } satisfies Rolldown.OutputOptions;
  const { output } = (await build({
    configFile: false,
    root,
    logLevel: 'warn',
    plugins: [keepPlaces(directory), ...plugins],
    ssr: { noExternal: true, external },
    build: {
      ssr: entry,
      target: 'node26',
      write: false,
      rolldownOptions: {
        checks: { bundlerTimings: false },
        // A comment before each module names its source, for those who follow a stack trace.
        experimental: { attachDebugInfo: 'simple' },
        output: {
          ...format,
          intro: ({ moduleIds }) => (moduleIds.some(isInPackage) ? folderInPackage : ''),
          comments: { jsdoc: false },
          entryFileNames: 'program.cjs',
        },
      },
    },
  })) as Rolldown.RolldownOutput;
  mkdirSync(directory, { recursive: true });
  for (const part of output) {
    // A program that starts during a build must not read half of a file.
    const temporary = join(directory, `${process.pid}.tmp`);
    writeFileSync(temporary, part.type === 'chunk' ? inAscii(part.code.replace(/^#!.*/, '')) : part.source);
    renameSync(temporary, join(directory, part.fileName));
  }
  const current = new Set(['cache', ...output.map(({ fileName }) => fileName)]);
  for (const name of readdirSync(directory)) {
    if (!current.has(name) && !name.endsWith('.tmp')) rmSync(join(directory, name));
  }
  return join(directory, 'program.cjs');
}

/**
 * Writes a module into the ES module `bundle.js` beside it, with the packages that are not among the `dependencies`.
 * It also contains `pino`, whose many files are slow to load.
 * It shares the module of the errors with the client, so that `instanceof RegistryError` holds for its errors.
 */
export async function bundleModule(root: string, entry: string, plugins: Plugin[]): Promise<void> {
  const directory = resolve(root, dirname(entry));
  const errors = posix.relative(posix.dirname(entry), 'dist/shared/replicated/errors.js');
  const { dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const ownModules: Plugin = {
    name: 'own-modules',
    enforce: 'pre',
    resolveId: {
      filter: { id: /\/errors\.js$/ },
      handler: (source, importer = '') =>
        resolve(importer, '..', source) === resolve(directory, errors) ? { id: errors, external: true } : null,
    },
    transform: {
      filter: { code: 'import.meta.url' },
      handler: (code, id) =>
        isInPackage(id) || id.startsWith('\0') ? null : withOwnUrl(code, relative(directory, id), 'import.meta.url'),
    },
  };
  await build({
    configFile: false,
    root,
    logLevel: 'warn',
    plugins: [ownModules, ...plugins],
    ssr: { noExternal: true, external: Object.keys(dependencies).filter((name) => name !== 'pino') },
    build: {
      ssr: entry,
      target: 'node26',
      outDir: directory,
      emptyOutDir: false,
      rolldownOptions: {
        checks: { bundlerTimings: false },
        makeAbsoluteExternalsRelative: false,
        experimental: { attachDebugInfo: 'simple' },
        output: { codeSplitting: false, comments: { jsdoc: false }, entryFileNames: 'bundle.js' },
      },
    },
  });
}
