import { inOneGo } from '../../../shared/base/slices.ts';
import { findOnlyPreview, omittingPreviews } from '../../../shared/model/preview-graph.ts';
import { nameQuestion } from '../../../shared/replicated/validation/meant-name.ts';
import { environmentOfReport, hiddenEnvironmentsNote } from '../../options/command-environment.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { once } from '../../options/flag-values.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, exitCodes } from '../../terminal/exit-codes.ts';
import { partOf, renderDot, renderMermaid, renderTree } from '../../terminal/graph-views.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type OutputFormat, printable, renderData } from '../../terminal/output.ts';

interface GraphFlags extends ConnectionFlags {
  readonly dependents?: boolean;
  readonly environment?: string;
}

const formats: readonly OutputFormat[] = ['tree', 'dot', 'json', 'mermaid', 'yaml'];

export function addGraphCommand(program: CommandWithHelp, io: CommandIo): void {
  addConnectionOptions(program.command('graph'), formats)
    .argument('[NAME]', 'show only this service and its direct and indirect dependencies')
    .description('Shows which services depend on each other, with their health, missing services and cycles.')
    .option('--dependents', 'show the services that depend on NAME instead')
    .option(
      '--environment <NAME>',
      'show only the services of this environment, with their verdicts there (default: MANIFEST_ENVIRONMENT)',
      once,
    )
    .addExamples(`
  $ chora-manifest graph
  $ chora-manifest graph billing

  Which services are affected if billing stops?
  $ chora-manifest graph billing --dependents

  As an image (with Graphviz), and the order in which to start the services:
  $ chora-manifest graph -o dot | dot -Tsvg > services.svg
  $ chora-manifest graph -o json | jq -r '.startup_order[] | join(" ")'
`)
    .action((name: string | undefined, flags: GraphFlags) => showGraph(name ?? null, flags, io));
}

async function showGraph(name: string | null, flags: GraphFlags, io: CommandIo): Promise<void> {
  const environment = environmentOfReport(flags.environment);
  const client = await clientFor(flags);
  const received = await client.dependencies({ environment });
  if (environment && flags.environment === undefined) {
    // The graph stays useful without the note.
    const overview = await client.overview({ environment, consistency: 'stale' }).catch(() => null);
    io.writeError(hiddenEnvironmentsNote(overview, 'services'));
  }
  // Scripts get all environments, as from the API, while a picture omits the previews.
  const isWhole = environment === undefined && (flags.output === 'json' || flags.output === 'yaml');
  const preview = isWhole || environment || name === null ? undefined : findOnlyPreview(received, name)?.environment;
  if (preview) io.writeError(`note: ${name} runs only in previews, so this is the graph of ${printable(preview)}.\n`);
  const shown = environment ?? preview;
  const own = preview ? await client.dependencies({ environment: preview }) : received;
  const whole = isWhole ? own : inOneGo(omittingPreviews(own));
  const direction = flags.dependents ? 'dependents' : 'dependencies';
  const graph = name === null ? whole : partOf(whole, name, direction);
  if (name !== null && graph.services.length === 0 && graph.missing.length === 0) {
    const question = nameQuestion(name);
    const where = environment === undefined ? '' : ` in ${environment}`;
    throw new CommandError(
      `service "${name}" is not registered${where}, and no service depends on it${question && `.${question}`}`,
      exitCodes.notFound,
    );
  }
  const data = await renderData(graph, flags.output);
  if (data !== null) io.write(data);
  else if (flags.output === 'dot') io.write(renderDot(graph, shown));
  else if (flags.output === 'mermaid') io.write(renderMermaid(graph, shown));
  else if (graph.services.length > 0 || name !== null) io.write(renderTree(graph, name, direction, io.colour, shown));
}
