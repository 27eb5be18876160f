import type { Goal } from '../scenario.ts';
import { escaped, mark, round, style, tickText } from './svg.ts';

const width = 900;
const area = { left: 290, right: 740, top: 104 } as const;
const rowHeight = 28;
const columnWidth = 70;
export const title = 'Requests per second: Manifest, etcd and the limits of the machine';

/** Positions in the looks of `svg.ts`. */
const looks = { own: [0, 2], etcd: 1, disk: 3, floor: 4 } as const;

/** One line for each goal, with a mark for each system on a logarithmic axis. @param diskPerSecond synced writes */
export function overview(allGoals: readonly Goal[], diskPerSecond: number | null): string {
  const goals = allGoals.flatMap((goal) => (goal.perSecond ? [{ ...goal, ...goal.perSecond }] : []));
  const systems = [...new Set(goals.map(({ system }) => system))];
  const texts = [...new Set(goals.map(({ text }) => text))];
  const values = goals.flatMap(({ own, etcd, floor }) => [own, etcd ?? own, floor, diskPerSecond ?? own]);
  const least = Math.floor(Math.log10(Math.min(...values)));
  const most = Math.floor(Math.log10(Math.max(...values))) + 1;
  const xAt = (value: number) =>
    round(area.left + ((Math.log10(value) - least) / (most - least)) * (area.right - area.left));
  const bottom = area.top + texts.length * rowHeight;
  const columnAt = (system: string) => area.right + columnWidth * (systems.indexOf(system) + 1);
  const ownLook = (system: string) => looks.own[systems.indexOf(system)] ?? 0;
  const dot = (look: number, x: number, y: number) => `<g class="line-${look}">${mark(look, x, y)}</g>`;
  const text = (x: number, y: number, content: string, anchor = 'end') =>
    `<text x="${x}" y="${y + 4}" text-anchor="${anchor}">${escaped(content)}</text>`;

  const legend: (readonly [number, string])[] = [
    ...systems.map((system) => [ownLook(system), system.replace(/^m/, 'M')] as const),
    [looks.etcd, 'etcd'],
    [looks.floor, 'bare socket, same bytes'],
    ...(diskPerSecond === null ? [] : [[looks.disk, 'synced writes of the disk'] as const]),
  ];
  let legendX = 24;
  const parts = legend.map(([look, name]) => {
    const x = legendX;
    legendX += 40 + 7 * name.length;
    return dot(look, x, 54) + text(x + 12, 54, name, 'start');
  });
  for (let power = least; power <= most; power++) {
    const x = xAt(10 ** power);
    parts.push(`<line class="grid" x1="${x}" x2="${x}" y1="${area.top}" y2="${bottom}"/>`);
    parts.push(text(x, bottom + 14, tickText(10 ** power), 'middle'));
  }
  parts.push(
    text((area.left + area.right) / 2, bottom + 36, 'requests per second, logarithmic: right is faster', 'middle'),
  );
  parts.push(text(columnAt(systems.at(-1) ?? ''), area.top - 26, 'speed relative to etcd'));
  parts.push(...systems.map((system) => text(columnAt(system), area.top - 8, system.split(', ').at(-1) ?? '')));
  for (const [i, name] of texts.entries()) {
    const y = area.top + (i + 0.5) * rowHeight;
    const line = goals.filter((goal) => goal.text === name);
    const [first] = line;
    if (!first) continue;
    parts.push(
      text(area.left - 14, y, name),
      `<line class="grid" x1="${area.left}" x2="${area.right}" y1="${y}" y2="${y}"/>`,
    );
    parts.push(dot(looks.floor, xAt(first.floor), y));
    if (first.waitsForDisk && diskPerSecond !== null) parts.push(dot(looks.disk, xAt(diskPerSecond), y));
    if (first.etcd !== null) parts.push(dot(looks.etcd, xAt(first.etcd), y));
    for (const [position, { system, own, etcd }] of line.entries()) {
      // Above and below the line, so that similar results do not hide each other.
      parts.push(dot(ownLook(system), xAt(own), y + (line.length > 1 ? 10 * position - 5 : 0)));
      if (etcd !== null) parts.push(text(columnAt(system), y, `${(own / etcd).toFixed(2)} ×`));
    }
  }
  const height = bottom + 54;
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" role="img" aria-label="${title}">
<style>${style()}</style>
<rect class="page" width="${width}" height="${height}"/>
<text class="title" x="18" y="26">${title}</text>
${parts.join('\n')}
</svg>
`;
}
