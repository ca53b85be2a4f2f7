/** What `coterie usage` shows. Counting reads all stores, so it happens only when the view opens or the user asks. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { humanBytes } from "../../../../cli/format.ts";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import { usageLimits } from "../../usage/limits.ts";
import type { Group } from "../../usage/schema.ts";
import {
  groupTitle,
  partTitle,
  placeNames,
  quotaText,
  totalText,
  withoutIdleQuotas,
} from "../../usage/text.ts";
import { client } from "./client.ts";
import { Button, Failure, List, Loaded, Row, Section } from "./parts.tsx";

export function UsageView(): JSX.Element {
  const [count, setCount] = useState(0);
  return <Report key={count} countAgain={() => setCount(count + 1)} />;
}

function Report({ countAgain }: { readonly countAgain: () => void }): JSX.Element {
  const { timeoutMs } = usageLimits;
  const result = useRequest((signal) => client.request("GET /v1/usage", { signal, timeoutMs }), []);
  const [showsAll, setShowsAll] = useState(false);
  const groups = result.reply?.groups ?? [];
  const actions = (
    <>
      <Button
        text={`${showsAll ? "Hide" : "Show"} idle quotas`}
        act={() => setShowsAll(!showsAll)}
      />
      <Button text="Count again" act={countAgain} />
    </>
  );
  return (
    <>
      <Section title="Disk space" actions={actions}>
        <Loaded result={result} waiting="Counting...">
          {(usage) => (
            <div class="panel">
              <p>{totalText(usage)}</p>
              <small>The data directory is {usage.dataDir}</small>
              {usage.uncounted.map((problem) => (
                <Failure key={problem} problem={`could not count ${problem}`} />
              ))}
            </div>
          )}
        </Loaded>
      </Section>
      {(showsAll ? groups : withoutIdleQuotas(groups)).map(groupSection)}
    </>
  );
}

function groupSection(group: Group, index: number): JSX.Element {
  const parts = group.parts.map((part) => (
    <Row key={part.name} title={partTitle(part)} detail={part.advice}>
      <small>{placeNames[part.place]}</small>
      <span class="number size">{humanBytes(part.bytes)}</span>
    </Row>
  ));
  const quotas = group.quotas.map((quota) => (
    <Row key={quota.name} title={quota.name} detail={quotaText(quota)}>
      <progress aria-label={quota.name} value={quota.usedBytes} max={quota.limitBytes} />
    </Row>
  ));
  return (
    <Section key={index} title={groupTitle(group)}>
      <List empty="">{[...parts, ...quotas]}</List>
    </Section>
  );
}
