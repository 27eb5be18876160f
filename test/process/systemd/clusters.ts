/** Each of these functions turns four systems with the package into three secured members and a host with an agent. */

import type { System } from './systems.ts';

export interface Machines {
  readonly members: readonly [System, System, System];
  /** The host may register the services `pg` and `web`. */
  readonly host: System;
}

/** Runs five commands, of which three are copied from the output of the other two. */
export async function withSetup({ members: [first, second, third], host }: Machines): Promise<void> {
  const printedBy = async (command: string, count: number) => {
    const output = await first.run(command);
    const lines = output.match(/^ *chora-manifest setup \S+ m[jn]t_.*/gm) ?? [];
    if (lines.length !== count) throw new Error(`${command} should print ${count} commands:\n${output}`);
    return lines;
  };
  const [forSecond = '', forThird = ''] = await printedBy(`chora-manifest setup --host ${first.address}`, 2);
  await second.run(forSecond);
  await third.run(forThird);
  const [forHost = ''] = await printedBy(`chora-manifest nodes invite ${host.name} --write pg,web`, 1);
  await host.run(forHost);
}

/** Writes the files as a configuration management would. The first two members start without a cluster. */
export async function byHand({ members, host }: Machines): Promise<void> {
  const [first] = members;
  const secret = await first.run('chora-manifest secret --file secret >/dev/null 2>&1; cat secret');
  for (const member of members) {
    const options = {
      'node-id': member.name,
      host: member.address,
      peers: members.map(({ name, address }) => `${name}=${address}:8503`).join(),
      'data-dir': '/var/lib/manifest',
      'cluster-secret-file': '/etc/manifest/cluster-secret',
      secure: true,
    };
    await member.run(`install -d -m 750 -g manifest /etc/manifest; cd /etc/manifest; umask 077
      echo '${secret.trim()}' > cluster-secret; echo '${JSON.stringify(options)}' > manifest.json; chown manifest *
      systemctl enable --now manifest`);
  }
  const print = (command: string) =>
    first.run(`chora-manifest ${command} --config /etc/manifest/manifest.json 2>/dev/null`);
  const [ca, token] = [await print('ca'), await print(`token create ${host.name} --write pg,web,manifest-agent`)];
  const variables = [
    `MANIFEST_URL=${members.map(({ address }) => `https://${address}:8500`)}`,
    'MANIFEST_CA_FILE=/etc/consul.d/manifest-ca.pem',
    'AGENT_OPTIONS="--token-file /etc/consul.d/manifest.token"',
  ];
  await host.run(`mkdir /etc/consul.d; cd /etc/consul.d; umask 077
    echo '${ca}' > manifest-ca.pem; echo '${token}' > manifest.token; chown consul *
    echo '${variables.join('\n')}' >> /etc/default/chora-manifest-agent
    systemctl enable --now chora-manifest-agent`);
}
