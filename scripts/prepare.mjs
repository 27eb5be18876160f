/** Builds the package when npm installs it from a git URL or a folder. For these, npm runs `prepare` and not `prepack`. */

import { execSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, realpathSync, unlinkSync, writeFileSync } from 'node:fs';
import { join, sep } from 'node:path';

const project = realpathSync('.');
const {
  npm_config_local_prefix: caller,
  npm_config_global_prefix: globalPrefix,
  npm_config_cache: cache,
} = process.env;
const realPathOf = (path) => (path && existsSync(path) ? realpathSync(path) : null);

/** Ignores the options of the calling npm that would install somewhere else, or not at all. */
function install(command, directory) {
  const options = '--global=false --location=project --dry-run=false --ignore-scripts --no-audit --no-fund';
  execSync(`npm ${command} ${options} --prefix .`, { cwd: directory, stdio: 'inherit' });
}

/**
 * `npm install --global GIT-URL` passes `--global` on to the npm that should install the build tools. That one replaces the
 * target folder, with the dependencies in it, by a link to the temporary clone. This puts the folder back.
 */
function repairGlobalFolder() {
  if (!globalPrefix || !project.startsWith(`${realPathOf(cache)}${sep}`)) return;
  const { name, dependencies } = JSON.parse(readFileSync('package.json', 'utf8'));
  const target = join(globalPrefix, process.platform === 'win32' ? '' : 'lib', 'node_modules', name);
  if (realPathOf(target) !== project) return;
  unlinkSync(target);
  mkdirSync(target);
  writeFileSync(join(target, 'package.json'), JSON.stringify({ dependencies }));
  install('install --no-package-lock', target);
}

// Commands in the project itself, such as `npm ci --omit=dev`, do not build: `npm start`, `npm test` and `npm pack` do.
if (realPathOf(caller) !== project) {
  if (!existsSync('node_modules/typescript')) install('ci --include=dev', project);
  execSync('npm run --silent --global=false --location=project --prefix . build', { stdio: 'inherit' });
  repairGlobalFolder();
}
