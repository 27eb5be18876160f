/** Builds the package when npm installs it from a git URL or a folder. For these, npm runs `prepare` and not `prepack`. */

import { execSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join, sep } from 'node:path';

const { env } = process;
const realPathOf = (path) => (path && fs.existsSync(path) ? fs.realpathSync(path) : null);
const project = realPathOf('.');
const { name, dependencies } = JSON.parse(fs.readFileSync('package.json', 'utf8'));

/** Overrides the options of the calling npm that would work somewhere else. */
function npm(command, directory = project) {
  const options = '--global=false --location=project --prefix . --dry-run=false --no-audit --no-fund';
  execSync(`npm ${command} ${options}`, { cwd: directory, stdio: ['ignore', process.stderr, process.stderr] });
}

/*
 * `npm install --global GIT-URL` passes `--global` on to a second npm, which should install the build tools in a temporary clone.
 * Instead, that one replaces the target folder by a link to the clone, while the first one unpacks the dependencies into it.
 */
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';
const isGlobalFromGit = isGlobal && project.startsWith(`${realPathOf(env.npm_config_cache)}${sep}`);
const globalPackages = join(
  env.npm_config_global_prefix ?? '',
  process.platform === 'win32' ? '' : 'lib',
  'node_modules',
);
const target = join(globalPackages, name);

function removeLink() {
  fs.unlinkSync(target);
  const setAside = fs.readdirSync(globalPackages).find((each) => new RegExp(`^\\.${name}-\\w{8}$`).test(each));
  if (setAside) fs.renameSync(join(globalPackages, setAside), target);
  else fs.mkdirSync(target);
}

/** Files that were unpacked while the link existed are missing. Nothing is deleted, because the first npm may still write. */
function completeDependencies() {
  const folder = fs.mkdtempSync(join(project, 'dependencies-'));
  fs.writeFileSync(join(folder, 'package.json'), JSON.stringify({ dependencies }));
  npm('install --ignore-scripts --no-package-lock --no-bin-links', folder);
  fs.cpSync(join(folder, 'node_modules'), join(target, 'node_modules'), { recursive: true });
}

if (isGlobalFromGit && realPathOf(target) === project) removeLink();
// Commands in the project itself, such as `npm ci --omit=dev`, do not build: `npm start`, `npm test` and `npm pack` do.
if (realPathOf(env.npm_config_local_prefix) !== project) {
  if (!fs.existsSync('node_modules/typescript')) npm('ci --include=dev --ignore-scripts');
  npm('run --silent build');
  if (isGlobalFromGit) completeDependencies();
}
