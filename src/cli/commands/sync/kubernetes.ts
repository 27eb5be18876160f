import { watchExpiry } from '../../../client/calls/expiry-warnings.ts';
import { port } from '../../../server/config/option-schemas.ts';
import { type AccessFlags, findCluster, originOf } from '../../../sync/kubernetes/cluster-access.ts';
import { KubernetesApi } from '../../../sync/kubernetes/kubernetes-api.ts';
import { kubernetesOrigin } from '../../../sync/kubernetes/kubernetes-origin.ts';
import { instancesOfSource } from '../../../sync/kubernetes/lost-namespaces.ts';
import { labels } from '../../../sync/kubernetes/objects.ts';
import { collect, once, parseDurationMs, withoutCommas } from '../../options/flag-values.ts';
import { addSyncOptions, runSync, type SyncFlags } from '../../sync/run-sync.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';

interface KubernetesFlags extends SyncFlags, AccessFlags {
  readonly namespace?: readonly string[];
  readonly importNamespace?: readonly string[];
}

export function addKubernetesSync(sync: CommandWithHelp, io: CommandIo): void {
  const command = sync
    .command('kubernetes')
    .summary('sync labelled Services with a Kubernetes cluster, in both directions')
    .description(
      `Keeps the endpoints of each Service with the label ${labels.export}=NAME in the registry, as instances of the ` +
        `service NAME. With --import-namespace, it also writes the instances of NAME into the EndpointSlices of each ` +
        `Service with the label ${labels.import}=NAME.`,
    )
    .option('--namespace <NAME>', 'export only from this namespace; can be repeated (default: all namespaces)', collect)
    .option('--import-namespace <NAME>', 'import into this namespace; can be repeated (default: no import)', collect)
    .option('--kubeconfig <FILE>', "kubeconfig (default: KUBECONFIG, ~/.kube/config, or the pod's account)", once)
    .option('--context <NAME>', 'context of the kubeconfig (default: its current context)', once)
    .option(
      '--probe-port <PORT>',
      'serve /livez and /readyz on this port of all addresses (default: no port)',
      parsePort,
    );
  addSyncOptions(command)
    .addExamples(`
  Export the labelled Services of all namespaces:
  $ chora-manifest sync kubernetes --source prod-a

  Export from one namespace, and import into it:
  $ chora-manifest sync kubernetes --source prod-a --namespace shop --import-namespace shop
`)
    .action((flags: KubernetesFlags) => syncKubernetes(flags, io));
}

async function syncKubernetes(flags: KubernetesFlags, io: CommandIo): Promise<void> {
  const { source } = flags;
  const exportFrom = parseNamespaces(flags.namespace, '--namespace');
  const importInto = parseNamespaces(flags.importNamespace, '--import-namespace');
  const access = findCluster(flags);
  using api = new KubernetesApi(access);
  await runSync(flags, io, 'kubernetes', ({ client, log, signal }) => {
    log.info({ server: access.server }, `connecting to Kubernetes with ${access.description}`);
    const certificates = () => ({ ca: access.ca, cert: access.credentials().cert });
    watchExpiry(certificates, access.description, (text) => log.warn(text), signal);
    // The signal closes the view.
    const view = importInto.length > 0 ? client.follow({}, { signal, exceptSource: source }) : undefined;
    return kubernetesOrigin({
      api,
      source,
      exportFrom,
      identity: originOf(access),
      readSource: (signal) => instancesOfSource(client.calls, source, signal),
      removeAfterMs: parseDurationMs(flags.removeAfter, '--remove-after', Infinity),
      imports: view && { api, view, namespaces: importInto },
    });
  });
}

function parsePort(text: string): number {
  const { data } = port.safeParse(text);
  if (data !== undefined) return data;
  throw usageError(`--probe-port must be a port number from 1 to 65535, not "${text}"`);
}

/** Kubernetes lists nothing for an impossible name, so such a name would remove instances without an error. */
function parseNamespaces(given: readonly string[] | undefined, flag: string): string[] {
  const names = [...new Set(withoutCommas(given, flag))];
  const wrong = names.find((name) => !/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(name));
  if (wrong === undefined) return names;
  throw usageError(
    `${flag} must be the name of a namespace, with lowercase letters, digits and hyphens, not "${wrong}"`,
  );
}
