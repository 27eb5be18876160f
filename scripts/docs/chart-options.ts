/** This file generates the rules with which the Helm chart checks `members.env`, from the table of options. */
import { fileURLToPath } from 'node:url';
import { serviceLinkName } from '../../src/server/config/given-options.ts';
import { optionalEnvironment } from '../../src/server/config/option-schemas.ts';
import {
  configVariable,
  type OptionSpec,
  optionTable,
  variableOf,
  variablesOfOthers,
} from '../../src/server/config/option-table.ts';
import { environmentProblem, furtherForms, spellings } from '../../src/shared/replicated/environment-names.ts';

export const chartOptionsFile: string = fileURLToPath(
  new URL('../../deploy/chora-manifest/member-options.yaml', import.meta.url),
);

/** A rule may accept a value that a member refuses, but never the reverse. */
interface Rule {
  /** A regular expression in the syntax of Go. */
  readonly pattern?: string;
  /** The limits apply to a number without a unit. */
  readonly range?: readonly [number, number];
  readonly message?: string;
}

const duration = '([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+';

/** A schema accepts these earlier names of choices, but its message omits them. */
const earlierChoices = ['level'];

/** Most schemas are functions, so the rule is read from the message with which the schema refuses a value. */
function ruleOf({ schema }: OptionSpec): Rule {
  const accepts = (text: string) => schema.safeParse(text).success;
  const message = schema.safeParse('?').error?.issues[0]?.message ?? '';
  if (message === 'must be true or false') return { pattern: '^(?i:true|false|yes|no|1|0)$', message };
  if (schema === optionalEnvironment) {
    return { pattern: `^(?i:${spellings.join('|')}|${furtherForms})$`, message: environmentProblem(undefined) };
  }
  const [, choices] = /^must be one of (.+)$/.exec(message) ?? [];
  if (choices)
    return { pattern: `^(${[...choices.split(', '), ...earlierChoices].filter(accepts).join('|')})$`, message };
  const [, kind, minimum, maximum] =
    /^must be a (whole |port )?number .*?from ([\d.]+) to ([\d.]+)/.exec(message) ?? [];
  if (maximum === undefined) return {};
  const forms = [kind ? '[0-9]+' : '[0-9]+([.][0-9]+)?', ...(message.includes('with a unit') ? [duration] : [])];
  return { pattern: `^(${forms.join('|')})$`, range: [Number(minimum), Number(maximum)], message };
}

export function chartOptions(): string {
  const lines = [
    ...optionTable.map((spec) => `${variableOf(spec.name)}: ${JSON.stringify(ruleOf(spec))}`),
    ...[configVariable, ...variablesOfOthers].map((variable) => `${variable}: {}`),
  ];
  return `# "npm run docs" generates this file from the table of options. templates/checks.yaml checks members.env with it.
ignored: ${JSON.stringify(serviceLinkName.source)}
variables:
${lines.map((line) => `  ${line}\n`).join('')}`;
}
