import type { JSX } from "preact";
import { clockTime } from "../../../../cli/format.ts";
import type { LogLine, MemberView } from "../messages.ts";
import { memberName } from "./names.ts";

type Props = {
  readonly lines: readonly LogLine[];
  readonly members: ReadonlyMap<string, MemberView>;
};

/** The latest records of the daemon's log, the newest first. */
export function LogPanel({ lines, members }: Props): JSX.Element {
  return (
    <section aria-labelledby="log">
      <h2 id="log">Log of this node</h2>
      <div class="panel scroll log" role="region" aria-labelledby="log" tabIndex={0}>
        <ol>
          {lines.toReversed().map(({ time, level, component, message, fields }, index) => (
            <li key={lines.length - index} class={level}>
              <time>{clockTime(time)}</time>
              <span class="level">{level}</span>
              <span>
                {component}: {message} <small>{fieldsText(fields, members)}</small>
              </span>
            </li>
          ))}
        </ol>
      </div>
    </section>
  );
}

/** Members are shown by name. */
function fieldsText(fields: LogLine["fields"], members: Props["members"]): string {
  return Object.entries(fields)
    .map(([name, value]) => {
      const member = members.get(String(value));
      return `${name}=${member === undefined ? String(value) : memberName(member)}`;
    })
    .join(" ");
}
