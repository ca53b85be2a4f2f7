import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

type Props = { readonly draw: (width: number) => ComponentChildren };

/** The panel of a map. It draws the map again whenever its width changes. */
export function MapFrame({ draw }: Props): JSX.Element {
  const frame = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    if (frame.current === null) return undefined;
    const observer = new ResizeObserver(([entry]) => setWidth(entry?.contentRect.width ?? 0));
    observer.observe(frame.current);
    setWidth(frame.current.clientWidth);
    return () => observer.disconnect();
  }, []);
  return (
    <div ref={frame} class="map panel">
      {width > 0 && draw(width)}
    </div>
  );
}
