/** The keepers of a folder or namespace, and what this node keeps. Neither shows anything in a network without keepers. */
import type { JSX } from "preact";
import { humanBytes } from "../../../../cli/format.ts";
import type { JoinedFolder } from "../../../files/folders/schema.ts";
import { keeperCompletionOf, keeperText } from "../../../files/folders/summary-text.ts";
import type { SealedCopy } from "../../../files/keepers/schema.ts";
import { copyText, quotaText } from "../../../files/keepers/text.ts";
import type { Network } from "./network.ts";
import { List, Row, Section, ShortList } from "./parts.tsx";

type Props = { readonly copies: readonly SealedCopy[]; readonly folder?: JoinedFolder };

export function Keepers({ copies, folder }: Props): JSX.Element | null {
  if (copies.length === 0) return null;
  return (
    <Section title="Keepers">
      <List empty="">
        {copies.map((copy) => {
          const percent = folder ? keeperCompletionOf(folder, copy) : null;
          const detail = (
            <>
              <span class={`status ${toneOf(copy)}`}>
                {folder ? keeperText(folder, copy) : copyText(copy)}
              </span>
              {copy.fix !== null && <div>To fix this {copy.fix}</div>}
            </>
          );
          return (
            <Row key={copy.peer} title={copy.keeper} detail={detail}>
              {percent !== null && <progress aria-label={copy.keeper} value={percent} max={100} />}
            </Row>
          );
        })}
      </List>
    </Section>
  );
}

function toneOf({ problem, state }: SealedCopy): string {
  if (problem !== null) return "suspect";
  return state === "offline" || state === "unknown" ? "left" : "alive";
}

export function KeptCopies({ network }: { readonly network: Network }): JSX.Element | null {
  const summary = network.kept.get("");
  if (summary === undefined) return null;
  return (
    <Section title="Sealed copies on this node" actions={quotaText(summary)}>
      <ShortList empty="">
        {summary.kept.map(({ name, bytes }, at) => (
          <Row key={at} title={name} detail={humanBytes(bytes)} />
        ))}
      </ShortList>
    </Section>
  );
}
