import type { JSX } from "preact";
import { ArrowShape } from "./lines.tsx";
import type { DrawnLink, LinkKind } from "./links.ts";
import type { ArrowKind } from "./overlay.ts";

const linkTitles: Readonly<Record<LinkKind, string>> = {
  mesh: "gossip mesh",
  connection: "other connection",
  impaired: "link fault",
  cut: "cut",
  "one-way": "blocked in this direction",
};
const arrowTitles: Readonly<Record<ArrowKind, string>> = {
  gossip: "sent by gossip",
  "anti-entropy": "sent by anti-entropy",
  asked: "asked",
  unanswered: "no answer",
  named: "referred to",
  found: "connected",
};

type Props = { readonly links: readonly DrawnLink[]; readonly arrows: readonly ArrowKind[] };

/** Explains the kinds of these links, and these kinds of arrows. */
export function Legend({ links, arrows }: Props): JSX.Element {
  const drawn = new Set<string>(links.map(({ kind }) => kind));
  return (
    <ul class="legend" aria-label="Legend">
      {Object.entries(linkTitles)
        .filter(([kind]) => drawn.has(kind))
        .map(([kind, title]) => (
          <li key={kind}>
            <svg viewBox="0 -6 34 12" aria-hidden="true">
              <g class={`link ${kind}`}>
                {kind === "one-way" ? sampleArrow() : <path d="M0 0H34" />}
              </g>
            </svg>
            {title}
          </li>
        ))}
      {arrows.map((kind) => (
        <li key={kind}>
          <svg viewBox="0 -6 34 12" aria-hidden="true">
            <g class={`arrow ${kind}`}>{sampleArrow()}</g>
          </svg>
          {arrowTitles[kind]}
        </li>
      ))}
    </ul>
  );
}

function sampleArrow(): JSX.Element {
  return <ArrowShape control={{ x: 12, y: 0 }} end={{ x: 34, y: 0 }} gap={1} />;
}
