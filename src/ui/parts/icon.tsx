import { type IconName, type IconShape, shapes } from './icon-shapes.ts';

export type { IconName };

interface IconProps {
  readonly name: IconName;
  /** Screen readers read this text. The default is the name of the icon. */
  readonly label?: string | undefined;
  /** The value false hides the icon from screen readers, for use beside a text that says the same. */
  readonly isNamed?: boolean;
}

export function Icon({ name, label = name, isNamed = true }: IconProps) {
  const { path, colour, ...shape }: IconShape = shapes[name];
  return (
    <svg
      class={`icon ${colour} ${shape.isFilled ? 'filled' : ''}`}
      viewBox="0 0 12 12"
      {...(isNamed ? { role: 'img', 'aria-label': label } : { 'aria-hidden': 'true' })}
    >
      <path d={path} />
    </svg>
  );
}
