import type { ComponentChildren, ComponentType } from 'preact';
import { useEffect, useState } from 'preact/hooks';

/**
 * Returns a component that loads its code when it is first shown, which keeps rare parts out of the page's first load.
 * @param placeholder is shown until the code has arrived
 */
export function onDemand<Props extends object>(
  load: () => Promise<ComponentType<Props>>,
  placeholder: ComponentChildren = null,
  failure = 'This part could not be loaded. Reload the page.',
) {
  let Loaded: ComponentType<Props> | undefined;
  const loading = async () => {
    Loaded ??= await load();
  };
  // The code is preloaded for the same reason as that of the pages: see `app.tsx`.
  setTimeout(() => loading().catch(() => undefined), 10_000);
  return (props: Props) => {
    const [outcome, setOutcome] = useState<'loaded' | 'failed'>();
    useEffect(
      () =>
        void loading().then(
          () => setOutcome('loaded'),
          () => setOutcome('failed'),
        ),
      [],
    );
    if (Loaded) return <Loaded {...props} />;
    return outcome === 'failed' ? <p role="alert">{failure}</p> : placeholder;
  };
}
