/** This file reads kubeconfigs by the rules of kubectl, and refuses the settings that the sync does not support. */

import { readFileSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { z } from 'zod';
import { isLoopback } from '../../shared/base/loopback.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { formatList } from '../../shared/base/text/formats.ts';
import { decodeSavedText, placeIn } from '../../shared/base/text/saved-text.ts';
import { keepTypedDigits } from '../../shared/base/text/yaml-numbers.ts';
import { OriginError } from '../origin-error.ts';

export interface KubeCredentials {
  readonly token?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

/** The settings with which a credential plugin is run. */
export interface PluginSettings {
  /** This is an absolute path, or a name that is looked up in `PATH`. */
  readonly command: string;
  readonly args: readonly string[];
  /** These variables are added to those of the process. */
  readonly env: Readonly<Record<string, string>>;
  readonly apiVersion: string;
  readonly installHint?: string | undefined;
  /** The plugin gets this description of the cluster if the kubeconfig sets `provideClusterInfo`. */
  readonly cluster?: object | undefined;
}

export interface ClusterAccess {
  /** The URL of the API server has no slash at its end. It can have a path. */
  readonly server: string;
  /** The root certificates of Node.js are trusted if no CA is given. */
  readonly ca?: string | undefined;
  /** The server's certificate must have this name instead of the host of `server`. */
  readonly serverName?: string | undefined;
  /** Tells the user where these settings come from, such as `the context "prod" of /etc/kubeconfig`. */
  readonly description: string;
  /** Each call reads the files again, because tokens and certificates are rotated. */
  credentials(): KubeCredentials;
  /** If there is a plugin, the credentials come from it, and `credentials` returns none. */
  readonly plugin?: PluginSettings | undefined;
}

const text = z.string().nullish();
const entriesOf = <Shape extends z.ZodRawShape>(shape: Shape) =>
  z.array(z.object({ name: z.coerce.string(), ...shape })).nullish();

/** No argument or variable of a process can contain a null character. */
const processText = z.string().refine((value) => !value.includes('\0'));

const execSettings = z.object({
  command: processText.nullish(),
  args: z.array(processText).nullish(),
  env: z.array(z.object({ name: processText, value: processText.nullish() })).nullish(),
  apiVersion: text,
  installHint: text,
  interactiveMode: text,
  provideClusterInfo: z.boolean().nullish(),
});

const pluginVersions = ['client.authentication.k8s.io/v1', 'client.authentication.k8s.io/v1beta1'];

/** A cluster's extension with this name has settings for the plugin. */
const pluginExtension = 'client.authentication.k8s.io/exec';

const kubeconfig = z.object({
  'current-context': z.coerce.string().nullish(),
  contexts: entriesOf({ context: z.object({ cluster: text, user: text }).nullish() }),
  clusters: entriesOf({
    cluster: z
      .looseObject({
        server: text,
        'tls-server-name': text,
        'certificate-authority': text,
        'certificate-authority-data': text,
        extensions: entriesOf({ extension: z.unknown().optional() }),
      })
      .nullish(),
  }),
  users: entriesOf({
    user: z
      .looseObject({
        token: text,
        tokenFile: text,
        'client-certificate': text,
        'client-certificate-data': text,
        'client-key': text,
        'client-key-data': text,
        exec: execSettings.nullish(),
      })
      .nullish(),
  }),
});

type Kubeconfig = z.infer<typeof kubeconfig>;
type Context = NonNullable<NonNullable<Kubeconfig['contexts']>[number]['context']>;
type User = NonNullable<NonNullable<Kubeconfig['users']>[number]['user']>;

const useAccount =
  'run the sync in a pod, or use a token, a client certificate, a credential plugin or kubectl proxy (docs/kubernetes-sync.md#outside-the-cluster)';

/** Ignoring one of these settings would connect in another way, or as another user, than kubectl does. */
const unsupported: Readonly<Record<string, readonly [what: string, hint: string]>> = {
  'auth-provider': ['an authentication provider', useAccount],
  username: ['a user name and a password', useAccount],
  as: ['impersonation', useAccount],
  'proxy-url': ['a proxy', 'run the sync in a pod, or on a machine that reaches the API server directly'],
  'insecure-skip-tls-verify': [
    'an unverified connection',
    "replace this setting by certificate-authority, with the file of the cluster's CA",
  ],
};

export const invalid = (message: string, hint: string | null = null): OriginError =>
  new OriginError(message, 'misconfigured', hint);

/** @throws OriginError that names `what` and the file */
export function readSavedFile(file: string, what: string): string {
  try {
    return decodeSavedText(readFileSync(file));
  } catch (error) {
    throw invalid(
      `cannot read ${what} "${file}": ${errorText(error)}`,
      'check the path and the permissions of the file',
    );
  }
}

/** No error quotes the file, because it contains secrets. */
function parseFile(file: string): Kubeconfig {
  const content = readSavedFile(file, 'the kubeconfig');
  const hint = 'save a complete kubeconfig with: kubectl config view --minify --flatten';
  // Like kubectl, the sync reads only the first document of the file.
  const [document] = parseAllDocuments(content, { merge: true, uniqueKeys: false });
  const [error] = document?.errors ?? [];
  if (error) throw invalid(`the kubeconfig "${file}" is not valid YAML at ${placeIn(content, error.pos[0])}`, hint);
  // A plugin gets its extension as kubectl would pass it on.
  if (document) keepTypedDigits(document, 'extension');
  let value: unknown;
  try {
    value = document?.toJS();
  } catch {
    throw invalid(`the kubeconfig "${file}" is not valid YAML: it has an alias that cannot be resolved`, hint);
  }
  const parsed = kubeconfig.safeParse(value ?? {});
  if (parsed.success) return parsed.data;
  const path = parsed.error.issues[0]?.path.join('.');
  throw invalid(`"${file}" is not a kubeconfig${path ? `: ${path} has the wrong type` : ''}`, hint);
}

/**
 * Returns the access that a context describes.
 * @param files are merged: the first file that has a name or a `current-context` wins
 * @throws OriginError with the cause and the fix
 */
export function accessInKubeconfig(files: readonly string[], givenContext?: string): ClusterAccess {
  const configs = files.map((file) => ({ file, ...parseFile(file) }));
  const { context, description } = chooseContext(configs, givenContext);
  const clusterEntry = configs
    .flatMap(({ file, clusters }) => (clusters ?? []).map((entry) => ({ file, ...entry })))
    .find(({ name }) => name === context.cluster);
  const userEntry = configs
    .flatMap(({ file, users }) => (users ?? []).map((entry) => ({ file, ...entry })))
    .find(({ name }) => name === context.user);
  // kubectl sends no credentials without TLS either. `kubectl proxy` adds its own.
  const localProxy = localProxyOf(clusterEntry?.cluster?.server ?? '');
  if (localProxy) return { server: baseOf(localProxy), description, credentials: () => ({}) };
  if (!clusterEntry?.cluster || !userEntry?.user) {
    const kind = clusterEntry?.cluster ? 'user' : 'cluster';
    throw invalid(
      `${description} names the ${kind} "${context[kind] ?? ''}", which is not defined`,
      `add it under "${kind}s", or choose another context with --context`,
    );
  }
  const { cluster } = clusterEntry;
  const { user } = userEntry;
  for (const [key, [what, hint]] of Object.entries(unsupported)) {
    if (cluster[key] || user[key]) throw invalid(`${description} uses ${what} (${key}), which is not supported`, hint);
  }
  const access = {
    server: baseOf(parseServer(cluster.server ?? '', description)),
    ca: readPem(cluster, 'certificate-authority', clusterEntry.file),
    serverName: cluster['tls-server-name'] || undefined,
    description,
  };
  // Like kubectl, the sync prefers a token or a certificate to the plugin.
  if (user.exec && !(user.token || user.tokenFile || user['client-certificate'] || user['client-certificate-data'])) {
    const config = cluster.extensions?.find(({ name }) => name === pluginExtension)?.extension;
    return { ...access, credentials: () => ({}), plugin: parsePlugin(user.exec, userEntry.file, access, config) };
  }
  return { ...access, credentials: () => readCredentials(user, userEntry.file, description) };
}

/** Returns the context with the given name, or else the current context. */
function chooseContext(
  configs: readonly (Kubeconfig & { readonly file: string })[],
  givenName: string | undefined,
): { readonly context: Context; readonly description: string } {
  const where = `the kubeconfig "${configs.map(({ file }) => file).join('", "')}"`;
  const contexts = configs.flatMap(({ contexts }) => contexts ?? []);
  const contextName = givenName ?? configs.find((config) => config['current-context'])?.['current-context'];
  const context = contexts.find(({ name }) => name === contextName)?.context;
  if (context) return { context, description: `the context "${contextName}" of ${where}` };
  throw invalid(
    contextName ? `${where} has no context "${contextName}"` : `${where} has no current-context`,
    contexts.length > 0
      ? `choose one with --context: ${contexts.map(({ name }) => name).join(', ')}`
      : 'give a file that has a cluster, a user and a context with --kubeconfig',
  );
}

function parseServer(given: string, description: string): URL {
  const server = /^\w+:\/\//.test(given) ? given : `https://${given}`;
  const url = URL.parse(server);
  if (url && server.startsWith('https://')) return url;
  throw invalid(
    `${description} has no https URL as its server`,
    'set server to a URL such as https://10.0.0.1:6443, or to http://127.0.0.1:8001 for kubectl proxy',
  );
}

function readCredentials(user: User, configFile: string, description: string): KubeCredentials {
  const tokenFile = user.tokenFile && resolve(dirname(configFile), user.tokenFile);
  const token = tokenFile ? readSavedFile(tokenFile, 'the tokenFile') : user.token;
  const [cert, key] = ['client-certificate', 'client-key'].map((name) => readPem(user, name, configFile));
  if (cert ? key : token?.trim()) return { token: token?.trim(), cert, key };
  throw invalid(`${description} has neither a token nor a client certificate with its key`, useAccount);
}

function baseOf({ origin, pathname }: URL): string {
  return origin + pathname.replace(/\/+$/, '');
}

/** Returns the URL of a server on this machine that has no TLS, or `null` for any other server. */
function localProxyOf(server: string): URL | null {
  const url = URL.parse(server);
  return url?.protocol === 'http:' && isLoopback(url.hostname) ? url : null;
}

/** @param config the content of the cluster's extension for plugins */
function parsePlugin(
  { command, args, env, apiVersion, installHint, interactiveMode, provideClusterInfo }: z.infer<typeof execSettings>,
  configFile: string,
  { server, ca, serverName, description }: Omit<ClusterAccess, 'credentials'>,
  config: unknown,
): PluginSettings {
  const plugin = `the credential plugin of ${description}`;
  if (!command)
    throw invalid(`${plugin} has no command`, 'set exec.command to the program that prints the credentials');
  if (!apiVersion || !pluginVersions.includes(apiVersion)) {
    throw invalid(
      `${plugin} has ${apiVersion ? `the unsupported apiVersion "${apiVersion}"` : 'no apiVersion'}`,
      `set exec.apiVersion to ${formatList(pluginVersions, { word: 'or' })}`,
    );
  }
  if (interactiveMode === 'Always') {
    throw invalid(
      `${plugin} needs a terminal (interactiveMode: Always), but the sync runs unattended`,
      'use a plugin that needs no input, and set exec.interactiveMode to Never',
    );
  }
  const caData = ca && Buffer.from(ca).toString('base64');
  const cluster = { server, 'tls-server-name': serverName, 'certificate-authority-data': caData, config };
  return {
    command: basename(command) === command ? command : resolve(dirname(configFile), command),
    args: args ?? [],
    env: Object.fromEntries((env ?? []).map(({ name, value }) => [name, value ?? ''])),
    apiVersion,
    installHint: installHint ?? undefined,
    cluster: provideClusterInfo ? cluster : undefined,
  };
}

/** Returns the PEM text from the setting `NAME-data`, or from the file in `NAME`, which is relative to the kubeconfig. */
function readPem(settings: Readonly<Record<string, unknown>>, name: string, configFile: string): string | undefined {
  const [data, file] = [settings[`${name}-data`], settings[name]];
  if (!data && !file) return undefined;
  const pem = data
    ? Buffer.from(String(data), 'base64').toString()
    : readSavedFile(resolve(dirname(configFile), String(file)), `the ${name}`);
  if (pem.includes('-----BEGIN ')) return pem;
  throw invalid(
    `${name}${data ? '-data' : ''} in the kubeconfig "${configFile}" is not ${data ? 'PEM in base64' : 'a PEM file'}`,
    '"kubectl config view" hides this data; save the kubeconfig with: kubectl config view --minify --flatten',
  );
}
