import type { JSX } from "preact";
import { ArrowShape } from "./lines.tsx";
import type { LinkKind } from "./links.ts";
import type { ArrowKind } from "./overlay.ts";

const linkTitles: Readonly<Record<LinkKind, string>> = {
  mesh: "gossip mesh",
  connection: "other connection",
  cut: "cut",
};
const arrowTitles: Readonly<Record<ArrowKind, string>> = {
  gossip: "sent by gossip",
  "anti-entropy": "sent by anti-entropy",
  asked: "asked",
  unanswered: "no answer",
  named: "referred to",
};

/** Explains the links, and these kinds of arrows. */
export function Legend({ arrows }: { readonly arrows: readonly ArrowKind[] }): JSX.Element {
  return (
    <ul class="legend" aria-label="Legend">
      {Object.entries(linkTitles).map(([kind, title]) => (
        <li key={kind}>
          <svg viewBox="0 -6 34 12" aria-hidden="true">
            <path class={`link ${kind}`} d="M0 0H34" />
          </svg>
          {title}
        </li>
      ))}
      {arrows.map((kind) => (
        <li key={kind}>
          <svg viewBox="0 -6 34 12" aria-hidden="true">
            <g class={`arrow ${kind}`}>
              <ArrowShape control={{ x: 12, y: 0 }} end={{ x: 34, y: 0 }} gap={1} />
            </g>
          </svg>
          {arrowTitles[kind]}
        </li>
      ))}
    </ul>
  );
}
