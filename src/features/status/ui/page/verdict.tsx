import type { JSX } from "preact";
import { plural } from "../../../../cli/format.ts";
import { Headline } from "../../../../pages/shared/headline.tsx";
import type { Connection } from "../../../../pages/shared/use-updates.ts";
import { isFaultMode, withFaultNote } from "../../health/fault-mode.ts";
import { shownProblems, splitHeadline } from "../../health/shown-problems.ts";
import type { HealthView, NodeView } from "../messages.ts";
import { ProblemActions } from "./problem-actions.tsx";

type Props = {
  readonly node: NodeView | undefined;
  readonly health: HealthView | undefined;
  readonly connection: Connection;
};

const problemsShownMax = 3;

/** The state of the network in one sentence, and what to do about its problems. */
export function Verdict({ node, health, connection }: Props): JSX.Element {
  const place = node === undefined ? "Coterie" : `Network ${node.network}, as seen by ${node.name}`;
  return (
    <Headline
      place={withFaultNote(place, health?.problems.some(isFaultMode) === true)}
      tone={toneOf(health)}
      text={health?.summary ?? ""}
      connection={connection}
      command="coterie ui"
    >
      {health?.copyLines.map((line) => (
        <p key={line} class="copies">
          {line}
        </p>
      ))}
      {health !== undefined && <Problems {...health} isOwn />}
    </Headline>
  );
}

function toneOf(health: HealthView | undefined): "good" | "warn" | "bad" | "unknown" {
  if (health === undefined) return "unknown";
  if (!health.healthy) return "bad";
  return shownProblems(health.problems).length + health.copyLines.length === 0 ? "good" : "warn";
}

/** Each problem with its fix. Those beyond the first few are folded away. */
export function Problems(
  verdict: Parameters<typeof splitHeadline>[0] & { readonly isOwn?: boolean },
): JSX.Element {
  const { headline, others } = splitHeadline(verdict);
  const items = others.map(({ code, severity, message, fix }) => (
    <li key={`${code} ${message}`}>
      <span class={severity} title={code}>
        {severity}:
      </span>{" "}
      {message}
      <small>{fix}</small>
      {verdict.isOwn && <ProblemActions {...{ code, severity, message, fix }} />}
    </li>
  ));
  const rest = items.splice(problemsShownMax);
  return (
    <div class="problems">
      {headline !== undefined && <p title={headline.code}>{headline.fix}</p>}
      {items.length > 0 && <ul>{items}</ul>}
      {rest.length > 0 && (
        <details>
          <summary>{plural(rest.length, "more problem")}</summary>
          <ul>{rest}</ul>
        </details>
      )}
    </div>
  );
}
