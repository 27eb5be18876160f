import { floorOf, mostTimesFloor } from '../goals.ts';
import type { Goal } from '../scenario.ts';

/** One line for each goal, with two columns for each version of Node.js. The head is first. */
export function goalCells(goals: readonly Goal[], missed: (text: string) => string): string[][] {
  const systems = [...new Set(goals.map(({ system }) => system))];
  const cell = (found: Pick<Goal, 'measured' | 'met'> | null | undefined) =>
    !found ? '' : found.met ? `${found.measured}, met` : `${found.measured}, ${missed('not met')}`;
  const lines = [...new Map(goals.map(({ text, wanted }) => [text, wanted]))].map(([text, wanted]) => {
    const each = systems.map((system) => goals.find((goal) => goal.text === text && goal.system === system));
    return [text, wanted, ...each.map(cell), ...each.map((goal) => cell(goal && floorOf(goal)))];
  });
  const floors = systems.map((system) => `bare socket ÷ ${system} (at most ${mostTimesFloor})`);
  return [['goal', 'wanted', ...systems, ...floors], ...lines];
}
