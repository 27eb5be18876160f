import { runInProcessGroup } from '../../base/runtime/process-group.ts';
import type { Environment } from '../../client/calls/environment.ts';
import { Prober } from '../../probes/prober.ts';
import type { Probe, Result } from './check-runner.ts';
import type { OwnedCheck } from './definitions.ts';

/** Returns the function that probes real targets and runs real scripts. */
export function systemProbe(environment: Environment): Probe {
  // As in Consul, a check may reach any network. The prober still refuses the addresses of cloud metadata services.
  const prober = new Prober(['0.0.0.0/0', '::/0']);
  return async (check, signal) => {
    if (check.args) return runScript(check, environment, signal);
    // Programs that listen on all addresses often name that address in their check, which then means this machine.
    const target = check.options.target.replace(/(?<=^|^https?:\/\/)0\.0\.0\.0(?=[:/]|$)/, '127.0.0.1');
    const result = await prober.probe(
      { ...check.options, target },
      { address: '127.0.0.1', isLocal: true },
      { showsResponse: check.isFromFile },
    );
    // No other machine can take over a check that this one cannot probe, so the check fails.
    return result && { status: result.status === 'unknown' ? 'critical' : result.status, output: result.output };
  };
}

async function runScript(check: OwnedCheck, environment: Environment, stopped: AbortSignal): Promise<Result> {
  const { args = [], options } = check;
  const ending = new AbortController();
  const kill = () => ending.abort();
  const cancel = environment.after(options.timeout * 1_000, kill);
  stopped.addEventListener('abort', kill);
  const { exitCode, problem, output } = await runInProcessGroup(args, { signal: ending.signal });
  cancel();
  stopped.removeEventListener('abort', kill);
  if (ending.signal.aborted) {
    return { status: 'critical', output: `Timed out (${options.timeout}s) running check\n\n${output}`.trimEnd() };
  }
  const status = exitCode === 0 ? 'passing' : exitCode === 1 ? 'warning' : 'critical';
  return { status, output: problem ? `The script failed, because ${problem}.\n${output}`.trimEnd() : output };
}
